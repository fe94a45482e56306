package debezium_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

// TestOptions has one option, or a few that belong together, on top of a configuration without faults.
func TestOptions(t *testing.T) {
	t.Parallel()
	const r = "transforms.outbox."
	run(t, []example{
		{name: "defaults", flags: []string{"slot.name", "debezium", "publication.name", "dbz_publication", "publication.autocreate.mode", "all_tables", "snapshot.mode", "initial", "extended.headers.enabled", "true", "table.include.list", "public.outbox"}},
		{name: "never", options: []string{"snapshot.mode", "never"}, flags: []string{"snapshot.mode", "no_data"}},
		{name: "exported", options: []string{"snapshot.mode", "exported"}, flags: []string{"snapshot.mode", "initial"}},
		{name: "snapshot of some rows", options: []string{"snapshot.select.statement.overrides", "public.outbox", "snapshot.select.statement.overrides.public.outbox", "SELECT * FROM public.outbox WHERE id > 5"}, flags: []string{"snapshot.where", "id > 5"}},
		{name: "snapshot of the first rows", options: []string{"snapshot.select.statement.overrides.public.outbox", "SELECT * FROM public.outbox ORDER BY id LIMIT 5"}, says: "!only SELECT *"},
		{name: "override without a snapshot", options: []string{"snapshot.mode", "no_data", "snapshot.select.statement.overrides.public.outbox", "SELECT 1"}},
		{name: "snapshot of some tables", options: []string{"snapshot.include.collection.list", "x"}, says: "!covers all outbox tables"},
		{name: "some tables without a snapshot", options: []string{"snapshot.include.collection.list", "x", "snapshot.mode", "never"}},

		{name: "other plug-in", options: []string{"plugin.name", "wal2json"}, says: "!only supports pgoutput"},
		{name: "drop on stop", options: []string{"slot.drop.on.stop", "true"}, says: "~the relay keeps its slot"},
		{name: "partition root", options: []string{"publish.via.partition.root", "true"}},
		{name: "flushed by others", options: []string{"lsn.flush.mode", "manual"}, says: "~any other process that advances the slot"},
		{name: "flushed by the driver", options: []string{"lsn.flush.mode", "connector_and_driver"}},

		{name: "signal table", options: []string{"signal.data.collection", "public.Signal", "table.include.list", `public.outbox, public\.signal,a\,b`}, flags: []string{"table.include.list", `public.outbox,a\,b`}, says: "…"},
		{name: "column list with all columns", options: []string{"column.include.list", `public\.outbox\.(id|aggregateid|aggregatetype|payload)`}},
		{name: "column left out", options: []string{"column.exclude.list", `public\.outbox\.x.*`}, flags: []string{"column.exclude.list", `public\.outbox\.x.*`}},
		{name: "mask", options: []string{"column.mask.with.5.chars", "x"}, says: "!changes the columns"},
		{name: "Java classes that make values", options: []string{"converters", "isbn"}, says: "!Java classes"},
		{name: "transaction metadata", options: []string{"provide.transaction.metadata", "true"}, says: "!additional records"},
		{name: "no transaction metadata", options: []string{"provide.transaction.metadata", "false"}},
		{name: "names of columns", options: []string{"field.name.adjustment.mode", "avro"}, flags: []string{"column.name.adjustment.mode", "avro"}},
		{name: "names of fields", options: []string{r + "field.name.adjustment.mode", "avro"}, flags: []string{"field.name.adjustment.mode", "avro"}},

		{name: "skipped updates", options: []string{"skipped.operations", "t, u", r + "table.op.invalid.behavior", "fatal"}, flags: []string{"table.op.invalid.behavior", "(unset)"}, says: "~filters out updates"},
		{name: "updates", options: []string{"skipped.operations", "d,t", r + "table.op.invalid.behavior", "fatal"}, flags: []string{"table.op.invalid.behavior", "fatal"}, says: "~no effect if the existing publication omits updates"},
		{name: "skipped inserts", options: []string{"skipped.operations", "c"}, says: "!it skips inserts"},
		{name: "placement", options: []string{r + "table.fields.additional.placement", " a:header, b : envelope:c,d:partition"}, flags: []string{"table.fields.additional.placement", " a:header, b : envelope:c,d:partition"}},
		{name: "tracing", options: []string{r + "tracing.operation.name", "x"}, says: "~if -tracing.span.context.field"},
		{name: "tasks", options: []string{"tasks.max", "4"}, says: "~runs one task"},
		{name: "tolerance", options: []string{"errors.tolerance", "all", "errors.deadletterqueue.topic.name", "dlq"}, flags: []string{"errors.tolerance", "all", "errors.deadletterqueue.topic.name", "dlq"}, says: "~sends them to errors.deadletterqueue.topic.name"},
		{name: "dead letters in full", options: []string{"errors.tolerance", "all", "errors.deadletterqueue.topic.name", "dlq", "errors.deadletterqueue.topic.replication.factor", "3", "errors.deadletterqueue.context.headers.enable", "true", "errors.log.enable", "true", "errors.log.include.messages", "false"},
			flags: []string{"errors.deadletterqueue.topic.replication.factor", "3", "errors.deadletterqueue.context.headers.enable", "true", "errors.log.enable", "true", "errors.log.include.messages", "false"}, says: "~sends them to errors.deadletterqueue.topic.name"},
		{name: "dead letters in full, of nothing", options: []string{"errors.deadletterqueue.topic.name", "dlq", "errors.deadletterqueue.topic.replication.factor", "3", "errors.deadletterqueue.context.headers.enable", "true"},
			flags: []string{"errors.deadletterqueue.topic.replication.factor", "(unset)", "errors.deadletterqueue.context.headers.enable", "(unset)"}, says: "?dead-letter topics for sink connectors"},
		{name: "no repeats", options: []string{"errors.retry.timeout", "0", "errors.retry.delay.max.ms", "60000"}},
		{name: "repeats for a while", options: []string{"errors.retry.timeout", "600000"}, says: "~indefinitely"},
		{name: "tolerance without a topic", options: []string{"errors.tolerance", "all"}, flags: []string{"errors.tolerance", "all"}, says: "~the relay sends them to"},
		{name: "dead letters of nothing", options: []string{"errors.deadletterqueue.topic.name", "dlq"}, flags: []string{"errors.deadletterqueue.topic.name", "(unset)"}, says: "?dead-letter topics for sink connectors"},
		{name: "exactly once", options: []string{"exactly.once.support", "required"}, says: "~exactly-once delivery is enabled"},

		{name: "PEM", options: []string{"producer.override.security.protocol", "SSL", "producer.override.ssl.truststore.location", "/ca.pem", "producer.override.ssl.truststore.type", "PEM", "producer.override.ssl.endpoint.identification.algorithm", ""},
			flags: []string{"security.protocol", "SSL", "ssl.truststore.location", "/ca.pem", "ssl.endpoint.identification.algorithm", "none"}},
		{name: "JKS", options: []string{"producer.override.ssl.truststore.location", "/ca.jks"}, flags: []string{"ssl.truststore.location", "/ca.jks"}},
		{name: "password of SASL", options: []string{"producer.override.sasl.jaas.config", `org.apache.kafka.common.security.scram.ScramLoginModule required username="al\"ice" password='p;w';`}, flags: []string{"sasl.username", `al"ice`, "sasl.password", "p;w"}},
		{name: "password of SASL in a variable", options: []string{"producer.override.sasl.jaas.config", `x.PlainLoginModule required username="${U}" password="hunter2";`}, flags: []string{"sasl.username", "(lacks)", "sasl.password", "(lacks)"}},
		{name: "client of OAUTHBEARER", options: []string{"producer.override.sasl.jaas.config", `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId="me" clientSecret="p;w" scope="a b";`,
			"producer.override.sasl.oauthbearer.token.endpoint.url", "https://idp/token"},
			flags: []string{"sasl.oauthbearer.client.credentials.client.id", "me", "sasl.oauthbearer.client.credentials.client.secret", "p;w", "sasl.oauthbearer.scope", "a b", "sasl.oauthbearer.token.endpoint.url", "https://idp/token"}},
		{name: "identity of AWS", options: []string{"producer.override.sasl.jaas.config", "software.amazon.msk.auth.iam.IAMLoginModule required;", "producer.override.sasl.mechanism", "AWS_MSK_IAM",
			"producer.override.sasl.client.callback.handler.class", "software.amazon.msk.auth.iam.IAMClientCallbackHandler"}, flags: []string{"sasl.mechanism", "AWS_MSK_IAM", "sasl.username", "(unset)"}},
		{name: "identity of AWS by an option", options: []string{"producer.override.sasl.jaas.config", `software.amazon.msk.auth.iam.IAMLoginModule required awsProfileName="x";`}, says: "!AWS_PROFILE"},
		{name: "Kerberos", options: []string{"producer.override.sasl.jaas.config", "com.sun.security.auth.module.Krb5LoginModule required;"}, says: "!PlainLoginModule"},
		{name: "partitioner", options: []string{"producer.override.partitioner.class", "org.apache.kafka.clients.producer.RoundRobinPartitioner"}, says: "!default partitioner"},
		{name: "interceptor", options: []string{"producer.override.interceptor.classes", "x"}, says: "!may change records"},
	})
}

func TestOldNames(t *testing.T) {
	t.Parallel()
	const r = "transforms.outbox."
	old := func(options ...string) string { return with(append(options, "topic.prefix", "(none)")...) }
	for _, test := range []struct{ name, config, flag, want string }{ // want begins with ! for a refusal
		{"server name", old("database.server.name", "srv"), "topic.prefix", "srv"},
		{"server name beside the prefix", with("database.server.name", "srv"), "topic.prefix", "app"},
		{"whitelist", with("table.whitelist", "a.b", "table.include.list", "(none)"), "table.include.list", "a.b"},
		{"whitelist beside the list", with("table.whitelist", "a.b"), "table.include.list", "public.outbox"},
		{"blacklists", with("table.blacklist", "a.b", "schema.blacklist", "c"), "schema.exclude.list", "c"},
		{"payload, 1.x", old("database.server.name", "s", r+"table.field.payload", "body"), "table.field.event.payload", "body"},
		{"payload, 2.x", with(r+"table.field.payload", "body"), "table.field.event.payload", `!ignore table.field.payload and use table.field.event.payload="payload"`},
		{"payload, 2.x, as the default", with(r+"table.field.payload", "payload"), "table.field.event.payload", "payload"},
		{"payload beside the new name", with(r+"table.field.payload", "body", r+"table.field.event.payload", "data"), "table.field.event.payload", "data"},
		{"payload id, 1.x", old("database.server.name", "s", r+"table.field.event.payload.id", "order_id"), "table.field.event.key", "order_id"},
		{"payload id, 2.x", with(r+"table.field.event.payload.id", "order_id"), "table.field.event.key", `!1.9 and earlier used "order_id"`},
		{"payload id beside the key", with(r+"table.field.payload.id", "order_id", r+"table.field.event.key", "k"), "table.field.event.key", "k"},
		{"missing", with(r+"table.fields.additional.error.on.missing", "false"), "table.field.additional.missing", "ignore"},
		{"not missing", with(r+"table.fields.additional.error.on.missing", "true"), "table.field.additional.missing", "error"},
		{"updates", with(r+"debezium.op.invalid.behavior", "error"), "table.op.invalid.behavior", "error"},
		{"expansion", with(r+"debezium.expand.json.payload", "true"), "table.expand.json.payload", "true"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			res := debezium.Import(files(test.config))
			if strings.HasPrefix(test.want, "!") {
				(&example{says: test.want}).check(t, res)
			} else if got := value(res, test.flag); got != test.want || !strings.Contains(strings.Join(res.Notices, " "), "the old name of") {
				t.Errorf("-%s: got %q, want %q and a notice in %q", test.flag, got, test.want, res.Notices)
			}
		})
	}
}

// TestTrim has what the real connector 3.6.1 did with blanks: Kafka's options are trimmed, Debezium's are not.
func TestTrim(t *testing.T) {
	t.Parallel()
	const r = "transforms.outbox."
	insert := []string{"transforms", "outbox,i,r", "transforms.i.type", transforms + "InsertHeader", "transforms.i.header", " src ", "transforms.i.value.literal", "\norders ",
		"transforms.r.type", transforms + "RegexRouter", "transforms.r.regex", " (real)\\.(.*) ", "transforms.r.replacement", "one.$2 "}
	tests := []struct {
		name    string
		options []string
		flags   []string
	}{
		{"rule of the topics", []string{r + "route.topic.regex", "(?<routedByValue>.*) ", r + "route.topic.replacement", " real.${routedByValue} "},
			[]string{"route.topic.regex", "(?<routedByValue>.*)", "route.topic.replacement", "real.${routedByValue}"}},
		{"no-break space is no blank to Java", []string{r + "route.topic.regex", "(?<routedByValue>.*)\u00a0"}, []string{"route.topic.regex", "(?<routedByValue>.*)\u00a0"}},
		{"columns", []string{r + "table.field.event.key", " aggregateid ", r + "route.by.field", "type "}, []string{"table.field.event.key", " aggregateid ", "route.by.field", "type "}},
		{"transforms", insert, []string{"transforms.after", `[{"header":"src","type":"InsertHeader","value.literal":"orders"},{"regex":"(real)\\.(.*)","replacement":"one.$2","type":"RegexRouter"}]`}},
		{"producer", []string{"producer.override.client.id", " me ", "producer.override.sasl.mechanism", " PLAIN "}, []string{"client.id", "me", "sasl.mechanism", "PLAIN"}},
		{"connection", []string{"database.user", " u ", "slot.name", " s"}, []string{"database.user", " u ", "slot.name", " s"}},
		{"predicate", []string{"transforms", "outbox,d", "transforms.d.type", "DropHeaders", "transforms.d.headers", "id", "transforms.d.predicate", " p ",
			"predicates", " p ", "predicates.p.type", "TopicNameMatches", "predicates.p.pattern", " a|b "}, []string{"transforms.after", `[{"headers":"id","if.topic":"a|b","type":"DropHeaders"}]`}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			(&example{flags: test.flags}).check(t, debezium.Import(files(with(test.options...))))
		})
	}
}

// What a stronger source gives counts, and settles what would be refused about it.
func TestGiven(t *testing.T) {
	t.Parallel()
	const topic = "transforms.outbox.route.topic."
	beats := []string{"table.include.list", "public.outbox.*,public.beat", "predicates", "p", "predicates.p.type", "TopicNameMatches", "predicates.p.pattern", `app\.public\.beat`,
		"transforms", "f,outbox", "transforms.f.type", "org.apache.kafka.connect.transforms.Filter", "transforms.f.predicate", "p"}
	tests := []struct {
		name    string
		options []string
		given   map[string]string
		before  string // the refusal without it, or what lacks
	}{
		{"a placeholder", []string{"database.hostname", "${NONE}"}, map[string]string{"database.hostname": "h"}, "NONE is not set"},
		{"a placeholder, by the whole connection", []string{"database.hostname", "${NONE}"}, map[string]string{"database.url": "h"}, "NONE is not set"},
		{"a password", []string{"database.password", "${NONE}"}, map[string]string{"database.password.file": "f"}, "NONE is not set"},
		{"a topic", []string{topic + "regex", "(.*)", topic + "replacement", "${env:NONE}.$1"}, map[string]string{"route.topic.replacement": "a.$1"}, "NONE is not set"},
		{"dead letters", []string{"errors.tolerance", "all"}, map[string]string{"errors.deadletterqueue.topic.name": "dead"}, "requires a dead-letter topic"},
		{"no dead letters", []string{"errors.tolerance", "all"}, map[string]string{"errors.tolerance": "none"}, "requires a dead-letter topic"},
		{"the plug-in", []string{"plugin.name", "wal2json"}, map[string]string{"slot.name": "mine"}, "only supports pgoutput"},
		{"tables instead of patterns", beats, map[string]string{"table.include.list": "public.outbox"}, "the patterns in table.include.list"},
		{"transforms", []string{"transforms", "outbox,x", "transforms.x.type", "com.example.X"}, map[string]string{"transforms.after": ""}, "is not supported"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			in := files(with(tt.options...))
			if got := faults(debezium.Import(in)); len(got) != 1 || !strings.Contains(got[0], tt.before) {
				t.Errorf("without: %q, want one with %q", got, tt.before)
			}
			in.Given = func(name string) (string, bool) { value, ok := tt.given[name]; return value, ok }
			res := debezium.Import(in)
			if got := faults(res); len(got) > 0 {
				t.Errorf("with %v: %q", tt.given, got)
			}
			for name := range tt.given {
				if got := value(res, name); got != "(unset)" {
					t.Errorf("-%s is set to %q", name, got)
				}
			}
		})
	}
}

// faults are all that keeps the relay from running.
func faults(res debezium.Result) (out []string) {
	for _, r := range res.Refusals {
		out = append(out, r.Error())
	}
	for _, f := range res.Flags {
		if f.Lacks != nil {
			out = append(out, f.Lacks.Error())
		}
	}
	return out
}
