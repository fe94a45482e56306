package judge

// StaleKeys returns the keys whose last record is not their newest committed event. A consumer that
// keeps the latest state is wrong for them.
func StaleKeys(committed []Committed, records []Record) []string {
	newest, last := map[topicKey]Committed{}, map[topicKey]string{}
	for _, c := range committed {
		if k := (topicKey{c.Topic, c.Key}); c.Seq >= newest[k].Seq {
			newest[k] = c
		}
	}
	for _, r := range byPosition(records) {
		last[topicKey{r.Topic, r.Key}] = r.ID
	}
	var stale []string
	for k, c := range newest {
		if last[k] != c.ID {
			stale = append(stale, k.key)
		}
	}
	return stale
}
