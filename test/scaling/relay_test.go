package scaling_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	defaultName = "outbox_relay"
	secondName  = "second"
	anyTenant   = `.*\.outbox`

	tableList       = "table.include.list"
	slotName        = "slot.name"
	publicationName = "publication.name"
	transactionalID = "transactional.id"
)

// relay is one deployment: its options, and its process once it has started.
type relay struct {
	fleet   *fleet
	db      *database
	options map[string]string
	process *proctest.Relay
}

// firstRelay has the default names.
func (f *fleet) firstRelay(db *database, tables string) *relay {
	r := &relay{fleet: f, db: db, options: map[string]string{
		"database.url":              strings.Replace(db.DSN, "postgres@", defaultName+"@", 1),
		"bootstrap.servers":         f.brokers,
		"route.topic.replacement":   f.prefix + "outbox.event.${routedByValue}",
		"web.listen-address":        "127.0.0.1:0",
		"lease.duration":            "5s",
		"pruner.web.listen-address": "127.0.0.1:0",
		"pruner.retention":          "0s",
		"pruner.pause":              "1ms",
		slotName:                    defaultName,
		publicationName:             defaultName,
		tableList:                   tables,
	}}
	if f.polls {
		r.options["mode"] = "polling"
	} else {
		r.options["slot.recover"] = strconv.FormatBool(f.recovers())
	}
	if f.exactlyOnce {
		r.options[transactionalID] = f.prefix + "shop-outbox"
	}
	return r
}

// another copies the relay's options, and changes those that the page lists.
func (r *relay) another(name string, db *database, tables string) *relay {
	f := r.fleet
	other := &relay{fleet: f, db: db, options: maps.Clone(r.options)}
	other.options[tableList] = tables
	_, address, _ := strings.Cut(db.DSN, "@")
	changes := secondOptions.text(f.t, "db-2.internal:5432/shop?sslmode=verify-full", address, "second-outbox", f.prefix+name, secondName, name)
	for line := range strings.FieldsSeq(changes) {
		option, value, _ := strings.Cut(line, "=")
		other.options[option] = value
	}
	if !f.exactlyOnce {
		delete(other.options, transactionalID)
	}
	return other
}

func (r *relay) name() string { return r.options[slotName] }

func (r *relay) role() string {
	role, _, _ := strings.Cut(strings.TrimPrefix(r.options["database.url"], "postgres://"), "@")
	return role
}

func (r *relay) writeConfig(path string) {
	var text strings.Builder
	for option, value := range r.options {
		fmt.Fprintf(&text, "%s=%s\n", option, value)
	}
	must(r.fleet.t, os.WriteFile(path, []byte(text.String()), 0o600))
}

func (r *relay) setUp() (output string) {
	r.fleet.t.Helper()
	return r.terminal().run(`OUTBOX_RELAY_SETUP_URL="$ADMIN_URL" outbox-relay -config outbox.conf -setup`)
}

// start returns when the relay is ready in its configured mode, and has any checkpoints.
func (r *relay) start() {
	t := r.fleet.t
	t.Helper()
	config := filepath.Join(t.TempDir(), "outbox.conf")
	r.writeConfig(config)
	r.process = proctest.Launch(t, procs.Config{Args: []string{"-config", config}}).Streaming(t)
	if !r.fleet.polls {
		r.process.AwaitSlot(t)
	}
	if r.options["slot.recover"] == "true" {
		r.db.await(`SELECT bool_and(mode = 'replication' AND checkpoint_at IS NOT NULL AND NOT fresh)
			FROM outbox_relay WHERE name = '` + r.name() + `'`)
	}
	r.process.AwaitReady(t)
}

// stop shuts the relay down if it is running.
func (r *relay) stop() {
	r.fleet.t.Helper()
	if r.process != nil {
		r.process.Stop(r.fleet.t)
		r.process = nil
		r.db.await(`SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE usename = '` + r.role() + `')`)
	}
}

// drain returns the WAL position that the manual's commands leave in the shell variable LSN.
func (r *relay) drain() (lsn string) {
	t := r.fleet.t
	t.Helper()
	output := r.terminal().run(drainSlot.text(t, defaultName, r.name()) + `echo "LSN=$LSN"`)
	_, lsn, _ = strings.Cut(output, "LSN=")
	return strings.TrimSpace(lsn)
}

// requireNoRecovery fails if the running process has started a slot recovery.
func (r *relay) requireNoRecovery() {
	t := r.fleet.t
	t.Helper()
	for line := range strings.Lines(r.process.Get(t, "/metrics")) {
		if strings.HasPrefix(line, "outbox_relay_slot_recoveries_total") && !strings.HasSuffix(line, " 0\n") {
			t.Errorf("relay %s reports %s", r.name(), line)
		}
	}
}
