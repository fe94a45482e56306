package main

// scalingRatio compares the medians of mostRelays with those of one relay.
type scalingRatio struct {
	Workload string
	Total    string
	Postgres string
	Capacity string
}

// ScalingRatios summarizes each workload of the scaling section.
func (r report) ScalingRatios() (all []scalingRatio) {
	for _, b := range r.Boards {
		if b.Section != scaling {
			continue
		}
		ratio := func(m metric) string {
			return cell(times, only(b.figure(relaysName(mostRelays), m)/b.figure(relaysName(1), m)))
		}
		all = append(all, scalingRatio{Workload: b.Title, Total: ratio(combinedCPU), Postgres: ratio(serverCPU), Capacity: ratio(capacity)})
	}
	return all
}
