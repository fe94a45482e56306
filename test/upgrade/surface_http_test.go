package upgrade_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// httpScenarios bring a program into a state and return it. /status omits the fields that do not apply to its state.
var httpScenarios = map[string]func(*testing.T, *deployment, programs) *proctest.Relay{
	"streaming": func(t *testing.T, d *deployment, version programs) *proctest.Relay {
		d.setUpStreaming(t, version)
		relay := d.relay(t, version, "-web.pprof").Streaming(t)
		d.writeEvents(t)
		return relay
	},
	"outage": func(t *testing.T, d *deployment, version programs) *proctest.Relay {
		d.setUpStreaming(t, version)
		d.brokerDown.Store(true)
		relay := d.relay(t, version).Streaming(t)
		d.writeEvents(t)
		return relay
	},
	"snapshot": func(t *testing.T, d *deployment, version programs) *proctest.Relay {
		d.setUpStreaming(t, version)
		d.brokerDown.Store(true)
		d.writeEvents(t)
		d.Exec(t, `ANALYZE outbox`) // for rows_expected
		return d.relay(t, version, "-snapshot.mode=initial").Listening(t)
	},
	"standby": func(t *testing.T, d *deployment, version programs) *proctest.Relay {
		d.setUpStreaming(t, version)
		d.relay(t, version).Streaming(t)
		return d.relay(t, version).Listening(t)
	},
	"polling": func(t *testing.T, d *deployment, version programs) *proctest.Relay {
		d.setUpPolling(t, version)
		relay := d.relay(t, version, "-mode=polling").Streaming(t)
		d.writeEvents(t)
		return relay
	},
	"recovery": func(t *testing.T, d *deployment, version programs) *proctest.Relay {
		d.setUpRecovery(t, version)
		relay := d.relay(t, version, "-slot.recover").Streaming(t)
		d.writeEvents(t)
		d.awaitCheckpoint(t)
		d.dropSlot(t)
		return relay
	},
	"pruner": func(t *testing.T, d *deployment, version programs) *proctest.Relay {
		d.setUpStreaming(t, version)
		d.relay(t, version).Streaming(t)
		pruner := d.pruner(t, version, "-web.pprof")
		pruner.Addr, _ = procs.LineField(pruner.Await(t, 0, "outbox-pruner started").Text, "listen")
		return pruner
	},
}

// problemField matches what the releases wrongly reported for a healthy standby. The outage covers these fields.
var problemField = regexp.MustCompile(`^status\.(kafka\.problem|warnings\.lines)`)

func TestReleasedRoutesAndStatusFields(t *testing.T) {
	t.Parallel()
	for name, start := range httpScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ofRelease := func(version release.Version) []string {
				program := start(t, newDeployment(t), released(t, version))
				<-time.After(8 * time.Second) // Recording cannot know which fields to wait for; this spans a sample of the slot.
				fields := statusFields(t, program)
				if name == "standby" {
					fields = slices.DeleteFunc(fields, problemField.MatchString)
				}
				return append(servedRoutes(t, program), fields...)
			}
			checkSurface(t, "http-"+name, ofRelease, func(expected []string) []string {
				return awaitEntries(t, start(t, newDeployment(t), current(t)), expected)
			})
		})
	}
}

// awaitEntries collects routes and fields until all expected ones were seen, or time is up.
func awaitEntries(t *testing.T, program *proctest.Relay, expected []string) []string {
	t.Helper()
	seen := servedRoutes(t, program)
	err := wait.Poll(wait.Context(t, 45*time.Second), 100*time.Millisecond, func(context.Context) error {
		seen = sortedSet(append(seen, statusFields(t, program)...))
		if absent := missing(expected, seen); len(absent) > 0 {
			return fmt.Errorf("%d entries are missing", len(absent))
		}
		return nil
	})
	if err != nil {
		t.Log(err)
	}
	return seen
}

func servedRoutes(t *testing.T, program *proctest.Relay) (routes []string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: proctest.Patience}
	for _, path := range []string{
		"/", "/livez", "/readyz", "/availablez", "/metrics", "/status", "/status/events", "/debug/pprof/", "/debug/pprof/symbol",
	} {
		response, err := client.Get("http://" + program.Addr + path)
		if err == nil {
			err = response.Body.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		if response.StatusCode != http.StatusNotFound {
			routes = append(routes, "GET "+path)
		}
	}
	return routes
}

func statusFields(t *testing.T, program *proctest.Relay) []string {
	t.Helper()
	var status any
	if err := json.Unmarshal([]byte(program.Get(t, "/status")), &status); err != nil {
		t.Fatal(err)
	}
	return jsonPaths("status", status)
}

// jsonPaths lists the path and type of every value that is not null.
func jsonPaths(path string, value any) (paths []string) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for key, member := range value {
			paths = append(paths, jsonPaths(path+"."+key, member)...)
		}
	case []any:
		for _, element := range value {
			paths = append(paths, jsonPaths(path+"[]", element)...)
		}
	default:
		paths = append(paths, fmt.Sprintf("%s %T", path, value))
	}
	return paths
}
