package neighbors_test

import (
	"testing"
)

func TestPrunerWarnsAboutATableThatIsNotRelayed(t *testing.T) {
	t.Parallel()
	const (
		alone      = `outbox-pruner -database.url "$ADMIN_URL" -slot.name $db -web.listen-address 127.0.0.1:0`
		shared     = pruner + ` -database.url "$ADMIN_URL"`
		wide       = ` -table.include.list 'public\..*outbox.*'`
		byFile     = `public\.mail_outbox does not seem to be relayed, because the relay's options`
		byProgress = `public\.mail_outbox does not seem to be relayed, because public\.outbox_relay has rows only for other tables`
	)
	for name, tt := range map[string]struct {
		options []string
		setup   string // further flags
		command string
		want    string // "" for no warning
	}{
		"the relay has the default table": {command: shared + wide, want: byFile},
		"the relay has a list":            {options: []string{"table.include.list=public.outbox"}, command: shared + wide, want: byFile},
		"the file has the pruner's list":  {options: []string{`pruner.table.include.list=public.*outbox`}, command: shared, want: byFile},
		"the relay has positions": {
			options: []string{"slot.recover=true"}, command: alone + " -table.include.list public.mail_outbox", want: byProgress,
		},
		"both have the same tables":        {options: []string{"table.include.list=public.outbox,public.second"}, command: shared},
		"the relay has its list as a flag": {setup: " -table.include.list public.outbox,public.second", command: shared + " -table.include.list public.second"},
		"the pruner has no shared file":    {command: alone},
		"the pruner has only a partition": {
			options: []string{"table.include.list=public.outbox,public.parted"}, command: shared + " -table.include.list public.part",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newPlainService(t, []string{
				createOutbox, createMail, `CREATE TABLE second` + outboxColumns,
				`CREATE TABLE parted` + outboxColumns + ` PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT`,
				`CREATE PUBLICATION outbox_relay FOR ALL TABLES WITH (publish_via_partition_root = true)`, createSlot("$db"),
			}, tt.options...)
			s.run(setup+tt.setup, 0)
			s.startRelay()
			for _, mode := range []string{" -check", " -once -confirm.timeout 0s"} {
				out := s.run(tt.command+mode+" || true", 0) // the exit code depends on the relay's progress, and on the version of PostgreSQL
				requireLines(t, out, `pruner\.table|pruning table`)
				requireNoLine(t, out, `public\.(outbox|second|part) does not seem to be relayed`)
				if tt.want != "" {
					requireLines(t, out, tt.want)
				}
			}
		})
	}
}
