package registry_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/test/compat/records"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const topicPrefix = "outbox.event."

// shop is a deployment with an outbox.conf, whose registry can be replaced by another at the same address.
type shop struct {
	stand
	t        *testing.T
	dir      string
	topic    string // unique, because several shops share a registry
	registry atomic.Pointer[string]
}

func newShop(t *testing.T, registry string, options ...string) *shop {
	t.Helper()
	s := &shop{t: t, dir: t.TempDir()}
	s.registry.Store(&registry)
	front := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(request *httputil.ProxyRequest) {
		request.SetURL(&url.URL{Scheme: "http", Host: *s.registry.Load()})
	}})
	t.Cleanup(front.Close)
	bootstrap, cluster := kafkatest.NewFake(t, 1, nil)
	s.stand = stand{db: pgtest.NewDB(t), brokers: cluster.ListenAddrs(), schemas: registryClient(t, front.Listener.Addr().String())}
	s.topic = topicPrefix + s.db.Name
	options = append(options, "database.url="+s.db.DSN, "slot.name="+s.db.Name, "bootstrap.servers="+bootstrap,
		"topic.creation.enable=true", "topic.creation.default.partitions=1",
		"errors.tolerance=all", "errors.deadletterqueue.topic.name=dead", "web.listen-address=127.0.0.1:0",
		"table.expand.json.payload=true", "value.converter=avro", "value.converter.schema.registry.url=REGISTRY")
	text := strings.ReplaceAll(strings.Join(options, "\n"), "REGISTRY", front.URL+confluent)
	if err := os.WriteFile(filepath.Join(s.dir, "outbox.conf"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s.run(0, "-setup")
	return s
}

func (s *shop) start(args ...string) {
	s.t.Helper()
	s.startProgram(proctest.Build(s.t, procs.RelayPackage), args...)
}

func (s *shop) startProgram(path string, args ...string) {
	s.t.Helper()
	args = append([]string{"-config", filepath.Join(s.dir, "outbox.conf")}, args...)
	s.relay = proctest.Launch(s.t, procs.Config{Path: path, Args: args}).Streaming(s.t)
}

func (s *shop) write(payloads ...string) {
	s.t.Helper()
	for _, payload := range payloads {
		s.db.Exec(s.t, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ($1, 'k', 'Changed', $2)`,
			strings.TrimPrefix(s.topic, topicPrefix), payload)
	}
}

func (s *shop) awaitRecords(topic string, count int) {
	s.t.Helper()
	wait.Until(s.t, patience, "records arrive in "+topic, func(context.Context) error {
		if found := len(s.read(topic)); found < count {
			return fmt.Errorf("%d of %d", found, count)
		}
		return nil
	})
}

func (s *shop) read(topic string) []records.Record {
	s.t.Helper()
	found, err := records.Read(s.t.Context(), s.brokers, func(name string) bool { return name == topic }, records.Window{})
	if err != nil {
		s.t.Fatal(err)
	}
	return found
}

// register adds a version of a record with these fields to the subject of the values.
func (s *shop) register(fields string) {
	s.t.Helper()
	text := `{"type":"record","name":"Order","fields":[` + fields + `]}`
	if _, err := s.schemas.RegisterSchema(s.t.Context(), s.topic+"-value", sr.Schema{Schema: text}, -1, -1); err != nil {
		s.t.Fatal(err)
	}
}

// allowAnySchema sets the global level, because Apicurio 2 cannot set NONE for one subject.
func (s *shop) allowAnySchema() {
	s.t.Helper()
	set := func(level sr.CompatibilityLevel) {
		if err := s.schemas.SetCompatibility(context.WithoutCancel(s.t.Context()), sr.SetCompatibility{Level: level})[0].Err; err != nil {
			s.t.Fatal(err)
		}
	}
	set(sr.CompatNone)
	s.t.Cleanup(func() { set(sr.CompatBackward) })
}

// run requires an exit code, and returns the standard output.
func (s *shop) run(code int, args ...string) string {
	s.t.Helper()
	program := proctest.Build(s.t, procs.RelayPackage)
	cmd := exec.CommandContext(wait.Context(s.t, patience), program, append([]string{"-config", "outbox.conf"}, args...)...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = s.dir, &stderr
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != code {
		s.t.Fatalf("%q: %v, want exit code %d\n%s%s", args, err, code, out, &stderr)
	}
	return string(out)
}

type counts struct {
	Matching     int
	Missing      int
	Different    int
	Undecidable  int
	DeadLettered int `json:"dead_lettered"`
}

// audit also requires that a resend is advised only for missing or different events.
func (s *shop) audit(code int, want counts) {
	s.t.Helper()
	var report struct {
		Total  counts
		Resend []json.RawMessage
	}
	out := s.run(code, "-verify", "true", "-verify.format", "json")
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		s.t.Fatal(err)
	}
	if report.Total != want || (len(report.Resend) > 0) != (want.Missing+want.Different > 0) {
		s.t.Errorf("want %+v:\n%s", want, out)
	}
}
