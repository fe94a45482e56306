package agreement_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

const (
	numberedOutbox = plainOutbox + "; " + identity
	recovery       = "slot.recover=true"
	newName        = "slot.name=$db_new"
	ownPublication = "publication.name=own"
	positionIsID   = "table.field.position=id"
	otherColumn    = "does not fit column"
	snapshotWarns  = "A snapshot resends the rows"
)

// mistake leads to advice that can skip, delete or replay events.
type mistake struct {
	name    string
	sql     string
	options []string
	// commit makes the mistake. Afterwards, the operator starts the relay and follows its errors.
	commit func(*follower)
	// replays is the phrase with which a message announces that old events will be sent.
	replays string
}

// followAll requires that every waiting event arrives, and that no history is replayed unannounced.
func followAll(t *testing.T, mistakes []mistake) {
	var group errgroup.Group
	group.SetLimit(6)
	for _, m := range mistakes {
		group.Go(func() error {
			t.Run(m.name, func(t *testing.T) {
				f := newFollower(t, m.sql, m.options)
				m.commit(f)
				f.start()
				f.requireOnlyWaitingEvents(m.replays)
			})
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
}

func TestAdviceAfterARename(t *testing.T) {
	rename := func(f *follower) {
		f.leaveEventsWaiting()
		f.configure(newName)
	}
	heedWarning := func(f *follower) {
		rename(f)
		f.configure(ownPublication)
		out := f.requireSetup(0)
		f.takeFirstRemedy(out)
		f.takeFirstRemedy(out) // pasting it twice must not delete the checkpoint
	}
	byRecipe := func(f *follower) {
		rename(f)
		for range 2 {
			f.followPage("recipes.md", "Renaming a relay", "old=outbox_relay", "old=$db", "new=shop_relay", "new=$db_new")
		}
		f.requireSetup(0)
		f.require(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '$db')`)
	}
	followAll(t, []mistake{
		{name: "slot of another database", sql: numberedOutbox, commit: func(f *follower) {
			f.requireSetup(0)
			pgtest.CreateDB(f.t, f.db.Server).Exec(f.t, f.names.Replace(createSlot))
			f.stopRelay(f.start())
			f.writeSome()
			f.configure(newName)
		}},
		{name: "before the first start", sql: numberedOutbox, commit: func(f *follower) {
			f.requireSetup(0)
			f.writeSome()
			f.configure(newName)
		}},
		{name: "streaming", sql: numberedOutbox, commit: rename},
		{name: "explicit recovery", sql: plainOutbox, options: []string{recovery}, commit: rename},
		{name: "polling", sql: plainOutbox, options: []string{polling}, commit: rename},
		{name: "no position", sql: plainOutbox, commit: rename},
		{name: "no position and no slot", sql: plainOutbox, replays: snapshotWarns, commit: func(f *follower) {
			rename(f)
			f.exec(dropSlot)
		}},
		{name: "both names", sql: numberedOutbox, commit: func(f *follower) {
			rename(f)
			f.configure(ownPublication)
		}},
		{name: "check first", sql: numberedOutbox, commit: func(f *follower) {
			rename(f)
			prediction := f.check("outbox-relay", f.args...)
			f.repair(prediction.errors())
		}},
		{name: "setup first", sql: numberedOutbox, commit: func(f *follower) {
			rename(f)
			f.takeFirstRemedy(f.requireRejection())
			f.requireSetup(0)
		}},
		{name: "setup with both names", sql: numberedOutbox, commit: heedWarning},
		{name: "setup for polling", sql: plainOutbox, options: []string{polling}, commit: heedWarning},
		{name: "pruner first", sql: numberedOutbox, commit: func(f *follower) {
			rename(f)
			f.find(f.prune().cause, "no rows are deleted")
		}},
		{name: "waiting rows were deleted", sql: numberedOutbox, commit: func(f *follower) {
			rename(f)
			f.paste(`DELETE FROM outbox WHERE position > (SELECT done FROM outbox_relay)`)
			f.find(f.requireFailure(), `(?s)deleted.*follow the link instead.*UPDATE.*recipes.md#renaming-a-relay`)
			f.followPage("recipes.md", "Renaming a relay", "old=outbox_relay", "old=$db", "new=shop_relay", "new=$db_new")
		}},
		{name: "recipe", sql: numberedOutbox, commit: byRecipe},
		{name: "recipe for polling", sql: plainOutbox, options: []string{polling}, commit: byRecipe},
		{name: "recipe without a position", sql: plainOutbox, commit: byRecipe},
	})
}

func TestAdviceForASecondRelay(t *testing.T) {
	followAll(t, []mistake{
		{name: "shared publication", sql: numberedOutbox, commit: func(f *follower) {
			first := f.runRelay()
			f.configure(newName)
			for _, message := range []string{f.requireRejection(), f.requireFailure()} {
				f.find(message, "-publication.name")
				f.forbid(message, "UPDATE")
				f.forbid(message, "-slot.create")
			}
			f.configure(ownPublication)
			f.forbid(f.requireSetup(0), "renamed")
			f.stopRelay(first)
			f.writeSome()
		}},
		{name: "shared publication of a stopped relay", sql: numberedOutbox, commit: func(f *follower) {
			f.stopRelay(f.runRelay())
			f.configure(newName)
			f.find(f.requireRejection(), "second relay .* must not .*-publication.name")
			f.configure(ownPublication)
			f.requireSetup(0)
			f.writeSome()
		}},
		{name: "shared publication and a slot of its own", sql: numberedOutbox, commit: func(f *follower) {
			f.stopRelay(f.runRelay())
			f.configure(newName)
			f.paste(`SELECT pg_create_logical_replication_slot('$db_new', 'pgoutput')`)
			f.requireSetup(0)
			f.writeSome()
		}},
		{name: "shared publication before the first event", commit: func(f *follower) {
			f.requireSetup(0)
			f.configure(newName)
			f.requireSetup(0)
			f.writeSome()
		}},
		{name: "shared publication and slot.create", sql: numberedOutbox, commit: func(f *follower) {
			f.stopRelay(f.runRelay())
			f.configure(newName, "slot.create=true")
			f.find(f.requireSetup(0), "before its start are not sent")
		}},
		{name: "shared publication in a migration", sql: numberedOutbox, commit: func(f *follower) {
			f.stopRelay(f.runRelay())
			f.configure(newName)
			refusal, _ := f.relayCommand("-print-ddl=migration")
			f.find(refusal, "second relay .* must not .*-publication.name")
			f.configure("slot.create=true") // to get the migration that another database would print
			migrate(f.world)
			f.configure("slot.create=false")
			f.writeSome()
			f.paste(printed.Choice(f.t, f.requireFailure(), "second relay"))
		}},
		{name: "shared name", sql: numberedOutbox, options: []string{polling}, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.configure("table.include.list=billing.outbox")
			f.forbid(f.requireRejection(), "DELETE")
			f.configure("table.include.list=public.outbox")
		}},
	})
}

func TestAdviceAboutThePositionColumn(t *testing.T) {
	heedWarning := func(f *follower) {
		out, _ := f.setup("$owner")
		f.takeFirstRemedy(f.find(out, otherColumn+".*"))
	}
	var mistakes []mistake
	for name, commit := range map[string]func(*follower){
		"first setup": func(f *follower) {
			f.forbid(f.requireSetup(0), "table.field.position")
			f.writeSome()
			f.forbid(f.requireSetup(0), otherColumn)
		},
		"changed before the first start": func(f *follower) {
			f.requireSetup(0)
			f.writeSome()
			f.configure(positionIsID)
			heedWarning(f)
		},
		"changed later": func(f *follower) {
			f.leaveEventsWaiting()
			f.configure(positionIsID)
			f.find(f.check("outbox-relay", f.args...).output, otherColumn)
			heedWarning(f)
		},
		"changed without a setup": func(f *follower) {
			f.requireSetup(0)
			f.writeSome()
			f.configure(positionIsID)
		},
		"changed to a column that a migration has added": func(f *follower) {
			f.configure(positionIsID)
			f.leaveEventsWaiting()
			f.paste(identity + " (START 100)")
			f.configure("table.field.position=position")
			heedWarning(f)
		},
		"dropped": func(f *follower) {
			f.leaveEventsWaiting()
			f.paste(`ALTER TABLE outbox DROP position`)
			f.configure(positionIsID)
			out, _ := f.setup("$owner")
			f.find(out, "design/setup.md#changing-the-position-column")
			f.followPage("design/setup.md", "Changing the position column", "relay=outbox_relay", "relay=$db", "last=500", fmt.Sprint("last=", f.past))
			f.requireSetup(0)
			f.start().Stop(f.t)
			f.forbid(f.requireSetup(0), otherColumn)
		},
		"chosen from the start": func(f *follower) {
			f.paste(identity)
			f.configure(positionIsID)
			f.leaveEventsWaiting()
			f.requireSetup(0)
			f.forbid(f.printed.String(), otherColumn)
		},
		"changed to a new column": func(f *follower) {
			f.configure(positionIsID)
			f.leaveEventsWaiting()
			f.configure("table.field.position=position")
			steps := f.requireRejection()
			f.paste(f.find(steps, `DELETE FROM .*;`))
			f.requireSetup(0)
			if out, code := f.relayCommand("-resend", "id > "+f.find(steps, `is above (\d+)`), "-resend.confirm"); code != 0 {
				f.t.Fatal(out)
			}
		},
	} {
		for _, mode := range []string{polling, recovery} {
			mistakes = append(mistakes, mistake{name: name + " with " + mode, sql: serialIDOutbox, options: []string{mode}, commit: commit})
		}
	}
	mistakes = append(mistakes, mistake{name: "dropped during a backlog", sql: serialIDOutbox, options: []string{polling}, commit: func(f *follower) {
		f.leaveEventsWaiting()
		f.storeBacklog()
		f.paste(`ALTER TABLE outbox DROP position`)
		f.configure(positionIsID)
		out, _ := f.setup("$owner")
		f.find(out, otherColumn)
		f.followPage("design/setup.md", "Changing the position column", "relay=outbox_relay", "relay=$db", "last=500", fmt.Sprint("last=", f.past))
	}})
	followAll(t, mistakes)
}

func TestAdviceSparesAHealthyRelay(t *testing.T) {
	followAll(t, []mistake{
		{name: "backlog in a pruned table that has lost a column", sql: numberedOutbox, options: []string{polling}, commit: func(f *follower) {
			f.paste(`ALTER TABLE outbox ADD sent_at timestamptz; ALTER TABLE outbox DROP sent_at`)
			f.stopRelay(f.runRelay())
			f.paste(`DELETE FROM outbox`)
			f.writeSome()
			f.storeBacklog()
			f.forbid(f.check("outbox-relay", f.args...).output, otherColumn)
		}},
		{name: "switch from polling", sql: plainOutbox, options: []string{polling}, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.configure("mode=replication")
			f.forbid(f.requireSetup(0), "is missing")
		}},
	})
}

func TestAdviceAboutSlots(t *testing.T) {
	const connector = plainOutbox + `; CREATE PUBLICATION dbz_publication FOR TABLE outbox`
	const itsPublication = "publication.name=dbz_publication"
	interruptSnapshot := func(f *follower) {
		f.leaveEventsWaiting()
		f.exec(`SELECT pg_copy_logical_replication_slot('$db', '$db_snapshot')`)
	}
	followAll(t, []mistake{
		{name: "lost", sql: plainOutbox, replays: snapshotWarns, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.exec(dropSlot)
		}},
		{name: "lost, and options that do not fit", sql: plainOutbox, replays: snapshotWarns, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.exec(dropSlot, `ALTER TABLE outbox RENAME aggregateid TO aggregate_id`)
			f.forbid(f.find(f.check("outbox-relay", f.args...).output, `"repair": "outbox-relay .*aggregate_id.*`), "-slot.create")
			f.exec(`ALTER TABLE outbox RENAME aggregate_id TO aggregateid`)
		}},
		{name: "advanced", sql: plainOutbox, replays: snapshotWarns, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.exec(advanceSlot)
			f.find(f.requireFailure(), `(?s)when_needed.*accept the slot`)
		}},
		{name: "first start with an existing publication", sql: numberedOutbox + "; " + publication, commit: func(f *follower) {
			f.requireSetup(2)
			f.writeSome()
			f.paste(printed.Choice(f.t, f.requireFailure(), "First start"))
		}},
		{name: "takeover without the slot's name", sql: connector, options: []string{itsPublication, newName}, commit: func(f *follower) {
			f.exec(createSlot)
			f.writeSome()
			f.configure("slot.name=" + f.find(f.requireRejection(), `reader of slot (\w+)`))
			f.requireSetup(0)
		}},
		{name: "takeover without the publication's name", sql: connector, commit: func(f *follower) {
			f.exec(createSlot)
			f.writeSome()
			f.forbid(f.requireRejection(), "pg_drop_replication_slot")
			f.configure(itsPublication)
			f.requireSetup(0)
		}},
		{name: "dropped publication", sql: plainOutbox, replays: snapshotWarns, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.paste(`DROP PUBLICATION outbox_relay`)
			f.writeSome()
			f.find(f.requireRejection(), "design/setup.md#a-slot-without-its-publication")
			f.followPage("design/setup.md", "A slot without its publication", "'outbox_relay'", "'$db'")
			f.takeFirstRemedy(f.requireSetup(2))
		}},
		{name: "left over after a switch to polling", sql: numberedOutbox, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.configure(polling)
			f.forbid(f.check("outbox-relay", f.args...).output, "pg_drop_replication_slot")
			running := f.start()
			f.await(`SELECT mode = 'polling' FROM outbox_relay`)
			running.Stop(f.t)
			f.awaitIdleSlot()
			f.writeSome()
			f.paste(f.find(f.check("outbox-relay", f.args...).output, `SELECT pg_drop_replication_slot\(.*?\)`))
		}},
		{name: "unfinished snapshot", sql: plainOutbox, replays: "sends its rows again", commit: func(f *follower) {
			interruptSnapshot(f)
			f.past = 0
		}},
		{name: "abandoned snapshot", sql: plainOutbox, commit: func(f *follower) {
			interruptSnapshot(f)
			usual := slices.Clone(f.args)
			f.args = append(f.args, "-snapshot.mode", "initial", "-snapshot.where", "false")
			f.start().Stop(f.t)
			f.args = usual
		}},
	})
}

func TestAdviceToDeleteProgress(t *testing.T) {
	retire := func(unsent string) func(*follower) {
		return func(f *follower) {
			f.leaveEventsWaiting()
			f.paste(unsent + `; CREATE TABLE other (LIKE outbox INCLUDING ALL)`)
			prediction := f.check("outbox-relay", append(slices.Clone(f.args), "-table.include.list", "public.other")...)
			at := slices.IndexFunc(prediction.Checks, func(c finding) bool { return strings.HasPrefix(c.Repair, "DELETE") })
			if at < 0 || len(prediction.Checks[at].Repair) > 300 {
				f.t.Fatal("there is no DELETE that an operator could review")
			}
			f.paste(prediction.Checks[at].Repair)
			f.require(`SELECT EXISTS (SELECT FROM outbox_relay)`)
		}
	}
	followAll(t, []mistake{
		{name: "polled table", sql: numberedOutbox, options: []string{polling}, commit: retire("")},
		{name: "streamed table", sql: numberedOutbox, commit: retire("")},
		{name: "rows in a gap", sql: numberedOutbox, options: []string{polling},
			commit: retire(`UPDATE outbox_relay SET gap_lo = ARRAY[done + 1], gap_hi = ARRAY[done + 3], done = done + 3`)},
		{name: "retired relay", sql: numberedOutbox, options: []string{polling}, commit: func(f *follower) {
			f.configure(newName)
			f.requireSetup(0)
			f.configure("slot.name=$db")
			f.leaveEventsWaiting()
			out, _ := f.run("", "outbox-pruner", "-config", configFile, "-check")
			f.find(out, "pruner.md#several-relays-on-one-outbox")
			f.paste(strings.Replace(f.codeBlock("pruner.md", "Several relays on one outbox", "sql"), "analytics", "$db_new", 1))
			f.require(`SELECT count(*) = 1 FROM outbox_relay`)
			f.prune("-confirm.timeout=1s")
		}},
	})
}

func TestAdviceToUpdateProgress(t *testing.T) {
	followAll(t, []mistake{
		{name: "sequence set back", sql: numberedOutbox, options: []string{polling}, replays: "including duplicates", commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.paste(`ALTER TABLE outbox ALTER position RESTART`)
			f.writeSome()
			prediction := f.check("outbox-relay", f.args...)
			f.repair(prediction.errors())
		}},
		{name: "mixed modes", sql: numberedOutbox + `; CREATE TABLE other (LIKE outbox INCLUDING ALL)`,
			options: []string{"table.include.list=public.outbox,public.other"}, commit: func(f *follower) {
				f.leaveEventsWaiting()
				f.paste(`UPDATE outbox_relay SET mode = 'polling' WHERE outbox = 'other'::regclass`)
				f.takeFirstRemedy(f.find(f.requireFailure(), `(?s)different modes.*`))
			}},
		{name: "invalid state of the pruner", sql: numberedOutbox, options: []string{polling}, commit: func(f *follower) {
			f.leaveEventsWaiting()
			f.paste(`INSERT INTO outbox_pruner (name, state) VALUES ('public.outbox', '[]')`)
			f.takeFirstRemedy(f.prune().cause)
			f.forbid(f.prune("-confirm.timeout=1s").cause, "is invalid")
		}},
	})
}

func TestAdviceAboutEvents(t *testing.T) {
	skip := func(f *follower) {
		f.leaveEventsWaiting()
		f.paste(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
			VALUES ('order', '1', 'Placed', '8'), ('no topic', '1', 'Placed', '0'), ('order', '1', 'Placed', '9')`)
		f.written += 2
		running := f.launch()
		running.MustEnd(f.t, 3)
		f.takeFirstRemedy(f.find(loggedErrors(running.Stderr()), `(?s)To skip this event.*`))
	}
	audit := func(f *follower) {
		f.requireSetup(0)
		f.start().Stop(f.t)
		f.awaitIdleSlot()
		f.writeSome()
		f.exec(dropSlot)
		f.configure("slot.create=true")
		running := f.start()
		f.await(`SELECT confirmed_flush_lsn >= '` + pgtest.Lines(f.t, f.db, `SELECT pg_current_wal_lsn()::text`)[0] + `'
			FROM pg_replication_slots WHERE slot_name = '$db'`)
		running.Stop(f.t)
		report, _ := f.relayCommand("-verify", "true")
		f.printed.WriteString(report)
		if out, code := f.run("", "bash", "-c", printed.Commands(f.t, report, printed.Shell)+" -resend.confirm"); code != 0 {
			f.t.Fatal(out)
		}
	}
	followAll(t, []mistake{
		{name: "skip while streaming", sql: numberedOutbox, commit: skip},
		{name: "skip while polling", sql: numberedOutbox, options: []string{polling}, commit: skip},
		{name: "audit after slot.create", sql: plainOutbox, replays: "It sends 8 rows", commit: audit},
	})
}

func TestAdviceCanBePasted(t *testing.T) {
	followAll(t, []mistake{
		{name: "change of owner", commit: func(f *follower) {
			f.paste(`CREATE ROLE $other`)
			f.exec(`CREATE TABLE orders (); ALTER TABLE orders OWNER TO $other`)
			f.paste(f.find(f.requireSetup(0), `BEGIN;.*OWNER TO.*`))
			f.require(`SELECT bool_and(tableowner = '$other') FROM pg_tables WHERE schemaname = 'public'`)
			f.writeSome()
			f.requireSetup(0)
		}},
		{name: "removal of the pruner", options: []string{"pruner.database.user=$other"}, commit: func(f *follower) {
			f.paste(`CREATE ROLE $other LOGIN`)
			f.requireSetup(0)
			f.paste(strings.ReplaceAll(f.codeBlock("pruner.md", "A separate role", "sql"), " outbox_pruner", " $other"))
			f.require(`SELECT to_regrole('$other') IS NULL`)
		}},
		{name: "repairs of -check", commit: func(f *follower) {
			f.requireSetup(0)
			f.writeSome()
			f.paste(`ALTER SEQUENCE outbox_position_seq CACHE 20`)
			out, _ := f.relayCommand("-check")
			f.find(out, `superuser.*repair: ALTER SYSTEM [^;]*; SELECT pg_reload_conf\(\);\n`)
			f.paste(f.find(out, `repair: (.*CACHE 1.*;)\n`))
		}},
	})
}
