package debezium

import (
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
	"github.com/outbox-relay/outbox-relay/router"
)

// Options returns the table of all options, scope by scope.
func Options() []Option {
	return slices.Concat(
		scoped(Connector, slices.Concat(databaseOptions(), rowOptions(), unneededByConnector())),
		scoped(Connect, connectOptions()),
		scoped(Router, routerOptions()),
		scoped(Converter, slices.Concat(avroOptions(), converterOptions())),
		scoped(Transform, transformOptions()),
		scoped(Producer, producerOptions()),
		scoped(Worker, workerOptions()),
		scoped(Server, serverOptions()))
}

// scoped puts the options of one table into its scope.
func scoped(scope Scope, options []Option) []Option {
	for i := range options {
		options[i].Scope = scope
	}
	return options
}

// taken are options that the relay has under the same name.
func taken(names ...string) []Option { return of(Honored, names) }

// unneeded are options that are passed over without a word: they are about what the relay does not have, or does by itself.
func unneeded(names ...string) []Option { return of(Irrelevant, names) }

func of(status Status, names []string) []Option {
	var out []Option
	for _, name := range names {
		out = append(out, Option{Name: name, Status: status})
	}
	return out
}

func refused(name, reason string, harmless ...string) Option {
	return Option{Name: name, Status: Refused, Reason: reason, Harmless: harmless}
}

func told(name, reason string, harmless ...string) Option {
	return Option{Name: name, Status: Irrelevant, Reason: reason, Harmless: harmless}
}

func old(name, now, until string) Option { return Option{Name: name, NewName: now, Reason: until} }

// Reasons that several options share.
const (
	noSignal   = "signals (ad hoc snapshots) are not supported; use -resend"
	newColumns = "it changes the columns that the router sees"
	newSchemas = "it adds parameters to the schemas of columns"
	notRelayed = "it makes Debezium send additional records; the relay only sends outbox events"
	otherTopic = "it changes the topics that predicates see"
	confirms   = "the relay always confirms the position that Kafka has acknowledged; stop any other process that advances the slot"
	neverSkips = "a row that cannot be read stops the relay; it is never skipped"
)

// databaseOptions are about the connection, the slot and the publication.
func databaseOptions() []Option {
	return slices.Concat(taken("database.hostname", "database.port", "database.user", "database.dbname", "database.sslmode", "database.sslrootcert",
		"database.sslcert", "database.sslkey", "database.sslpassword", "slot.failover"), []Option{
		{Name: "database.password", read: (*importer).readPassword},
		{Name: "database.connection.factory.class", Flag: "database.auth", Reason: "PostgresAwsIamConnectionFactory only", read: (*importer).readConnectionFactory},
		told("database.iam*", "the relay signs its tokens for database.hostname and database.port, in the region of that name or else AWS_REGION"),
		refused("database.sslfactory", "Java classes are not supported; use database.sslmode and database.sslrootcert", postgres.HarmlessSSLFactories...),
		{Name: "plugin.name", Flag: noFlag, Default: "decoderbufs", Reason: "only a pgoutput slot can be taken over; others need [a new slot](migrating-from-debezium.md#a-connector-that-uses-decoderbufs)", read: (*importer).readPlugin},
		{Name: "slot.name", Default: "debezium"},
		told("slot.drop.on.stop", "the relay keeps its slot unless "+repair.Option("slot.drop.on.stop")+" is set as a relay option. "+
			"Debezium drops its slot when the connector stops or is reconfigured, so leave the connector unchanged, "+
			"and create a new slot while it still runs; see docs/migrating-from-debezium.md#a-connector-that-uses-decoderbufs", "false"),
		refused("slot.stream.params", "it changes the output of the slot"),
		{Name: "publication.name", Default: "dbz_publication"},
		{Name: "publication.autocreate.mode", Default: "all_tables"},
		told("lsn.flush.mode", confirms, "connector", "connector_and_driver"),
		told("flush.lsn.source", confirms, "true"),
		{Name: "heartbeat.interval.ms", read: (*importer).readHeartbeatOption},
		{Name: "heartbeat.action.query", Reason: "not run if it writes an outbox table", read: (*importer).readHeartbeatOption},
		{Name: "topic.heartbeat.prefix", read: (*importer).readHeartbeatOption},
		{Name: "topic.heartbeat.name", Flag: "heartbeat.topic", read: (*importer).readHeartbeatOption},
		{Name: "heartbeat.topics.prefix", NewName: "topic.heartbeat.prefix", Reason: "until 1.9", read: (*importer).readOldHeartbeatPrefix},
		old("slot.drop_on_stop", "slot.drop.on.stop", "until 1.9"),
	})
}

// rowOptions choose tables, rows and columns, and say what becomes of them.
func rowOptions() []Option {
	const decoding = "only with DecodeLogicalDecodingMessageContent before the router"
	return slices.Concat(taken("schema.include.list", "schema.exclude.list", "table.exclude.list", "column.exclude.list", "decimal.handling.mode",
		"time.precision.mode", "binary.handling.mode", "hstore.handling.mode", "interval.handling.mode", "money.fraction.digits",
		"include.unknown.datatypes", "unavailable.value.placeholder", "schema.name.adjustment.mode", "topic.prefix"), []Option{
		{Name: "table.include.list", Default: ".*", Reason: "excluding the signal table, and the heartbeat table if a transform or predicate filters it out", read: (*importer).readTables},
		refused("column.truncate.to.*", newColumns),
		refused("column.mask.*", newColumns),
		refused("column.propagate.source.type", newSchemas),
		refused("datatype.propagate.source.type", newSchemas),
		refused("converters", "custom column converters are Java classes"),
		refused("post.processors", "post processors are Java classes that change rows"),
		{Name: "skipped.operations", Flag: noFlag, Default: "t", Reason: "with u, table.op.invalid.behavior has no effect", read: (*importer).readSkipped},
		{Name: "snapshot.mode", Default: "initial", words: map[string]string{"never": "no_data", "exported": "initial"}},
		{Name: "snapshot.select.statement.overrides.*", Status: Refused, read: (*importer).readOverride,
			Reason: "only SELECT * with WHERE and ORDER BY is supported, as snapshot.where and snapshot.order.by; it has no effect with snapshot.mode=no_data"},
		{Name: "snapshot.include.collection.list", Status: Refused, read: (*importer).readSnapshotRows,
			Reason: "the relay's snapshot covers all outbox tables; it has no effect with snapshot.mode=no_data"},
		{Name: "snapshot.query.mode*", Status: Refused, Harmless: []string{"select_all"}, read: (*importer).readSnapshotRows, Reason: "a Java class builds the snapshot query"},
		told("signal.data.collection", noSignal),
		{Name: "field.name.adjustment.mode", Flag: "column.name.adjustment.mode", Reason: "renames the columns that the router sees"},
		told("event.processing.failure.handling.mode", neverSkips, "fail"),
		told("event.deserialization.failure.handling.mode", neverSkips, "fail"),
		refused("topic.delimiter", otherTopic, "."),
		refused("topic.naming.strategy", otherTopic, "io.debezium.schema.SchemaTopicNamingStrategy", "io.debezium.schema.DefaultTopicNamingStrategy"),
		refused("provide.transaction.metadata", notRelayed, "false"),
		{Name: "extended.headers.enabled", Default: "true"},
		refused("notification.enabled.channels", notRelayed, "log", "jmx", "log,jmx", "jmx,log"),
		{Name: includeMessages, Reason: decoding, read: (*importer).readMessages},
		{Name: excludeMessages, Reason: decoding, read: (*importer).readMessages},

		old("database.server.name", "topic.prefix", "until 1.9, whose records have no __debezium.context headers: "+
			repair.Option("extended.headers.enabled")+"=false omits them"),
		old("table.whitelist", "table.include.list", "until 1.9"),
		old("table.blacklist", "table.exclude.list", "until 1.9"),
		old("schema.whitelist", "schema.include.list", "until 1.9"),
		old("schema.blacklist", "schema.exclude.list", "until 1.9"),
		old("column.whitelist", "column.include.list", "until 1.9"),
		old("column.blacklist", "column.exclude.list", "until 1.9"),
		old("toasted.value.placeholder", "unavailable.value.placeholder", "until 1.9"),
		refused("sanitize.field.names", "it renames the columns that the router sees (until 2.0; later field.name.adjustment.mode)", "false"),
	})
}

// unneededByConnector are about what the relay does not have, does by itself, or never sends.
func unneededByConnector() []Option {
	return unneeded(
		"database.tcpKeepAlive", "database.query.timeout.ms", "database.include.list", "database.exclude.list", "database.initial.statements",
		"connection.validation.timeout.ms", "slot.max.retries", "slot.retry.delay.ms", "errors.max.retries", "retriable.restart.connector.wait.ms",
		"publish.via.partition.root", "status.update.interval.ms", "lsn.flush.timeout.*", "offset.mismatch.strategy", "read.only", "signal.*",
		"incremental.snapshot.*", "database.shutdown.drain.timeout.ms", "table.filter.excluded.cache.size",
		// of updates and deletes, and of the envelope, which the router drops
		"replica.identity.autoset.values", "schema.refresh.mode", "tombstones.on.delete", "skip.messages.without.change", "xmin.fetch.interval.ms",
		"sourceinfo.struct.maker", "source.struct.version",
		// a column that the router needs and does not see fails in Debezium, too
		"column.include.list", "table.ignore.builtin", "message.key.columns",
		// of snapshot modes that are refused, and how a snapshot is read
		"snapshot.mode.*", "snapshot.custom.class", "snapshot.select.statement.overrides", "snapshot.isolation.mode", "snapshot.locking.mode*",
		"snapshot.delay.ms", "streaming.delay.ms", "snapshot.fetch.size", "snapshot.max.threads*", "legacy.snapshot.max.threads",
		"snapshot.lock.timeout.ms", "snapshot.tables.order.by.row.count", "min.row.count.to.stream.results",
		"event.converting.failure.handling.mode", "topic.cache.size", "topic.transaction", "transaction.metadata.factory", "notification.*",
		"max.batch.size", "max.queue.size", "max.queue.size.in.bytes", "query.fetch.size", "queue.provider.type", "poll.interval.ms",
		"memory.management.*", "custom.sanitize.pattern", "executor.shutdown.timeout.ms", "guardrail.*", "openlineage.*", "internal.*",
		"custom.metric.tags", "statistics.metrics.enabled", "advanced.metrics.enable",
		"schema.history.internal*", "database.history*", "include.schema.changes", "include.schema.comments")
}

func connectOptions() []Option {
	const (
		dead   = "with errors.tolerance=all"
		topics = "topics that the relay creates use the brokers' default; existing topics are not changed"
	)
	return slices.Concat(taken("key.converter", "value.converter"), []Option{
		{Name: "connector.class", Flag: noFlag, Reason: "must be the PostgreSQL connector"},
		told("tasks.max", "the PostgreSQL connector always runs one task", "1"),
		{Name: "header.converter", Default: "simple"},
		{Name: "transforms", Flag: noFlag, Reason: "`-transforms.after`"},
		{Name: "predicates", Flag: noFlag},
		{Name: "errors.tolerance", read: (*importer).readTolerance},
		told("errors.retry.timeout", "not imported: the relay retries transient errors indefinitely and reports not ready, unless "+
			repair.Option("errors.retry.timeout")+" is set as a relay option", "-1", "0"),
		told("errors.retry.delay.max.ms", "not imported: retry.backoff.max.ms limits the relay's backoff", "60000"),
		{Name: "errors.log.enable", Reason: "for dead letters"},
		{Name: "errors.log.include.messages", Reason: "for dead letters: key and headers, never a payload"},
		{Name: deadLetters, Reason: dead, read: (*importer).readDeadLetters},
		{Name: "errors.deadletterqueue.topic.replication.factor", Reason: dead, read: (*importer).readDeadLetters},
		{Name: "errors.deadletterqueue.context.headers.enable", Reason: dead, read: (*importer).readDeadLetters},
		told("topic.creation.groups", "the relay creates all topics with the same settings; create the groups' topics in advance"),
		{Name: "topic.creation.default.partitions", read: (*importer).readTopicCreation},
		{Name: "topic.creation.default.replication.factor", read: (*importer).readTopicCreation},
		told("topic.creation.default.*", topics),
		told("topic.creation.enable", "a worker option, which Connect ignores in a connector"),
		{Name: "exactly.once.support", Flag: noFlag, Reason: "required sets `-transactional.id`"},
		{Name: "output.key.format", Flag: noFlag, Reason: "of Confluent Cloud; set `-key.converter` to match"},
		{Name: "output.data.format", Flag: noFlag, Reason: "of Confluent Cloud; set `-value.converter` to match"},
		{Name: "producer.override.*", Flag: noFlag, Reason: "see the producer options"},
	}, unneeded("name", "connector.plugin.version", "tasks.max.enforce", "config.action.reload", "errors.deadletterqueue.*",
		"topic.creation.default.include", "topic.creation.default.exclude", "topic.creation.*", "transaction.boundary*",
		"consumer.override.*", "admin.override.*", "internal.key.converter*", "internal.value.converter*",
		"offsets.storage.topic", "offset.storage*", "offset.flush.*", "offset.commit.policy",
		"kafka.*")) // of Confluent Cloud
}

func routerOptions() []Option {
	tracing := "with OpenTelemetry, Connect adds headers such as traceparent; the relay does so if " +
		repair.Option("tracing.span.context.field") + " is set as a relay option"
	const (
		ignored = "until 1.9; 2.0 and later ignore it"
		oldKey  = "the key if table.field.event.key is not set, until 1.9; 2.0 and later ignore it"
	)
	return slices.Concat(taken("table.field.event.timestamp", "table.field.event.schema.version", "table.fields.additional.placement",
		"route.tombstone.on.empty.payload", "table.expand.json.payload", "table.json.payload.null.behavior",
		"table.json.payload.empty.array.behavior", "field.name.adjustment.mode"), []Option{
		{Name: "type", Flag: noFlag, Reason: routerClass},
		{Name: "table.field.event.id", Default: "id"},
		{Name: "table.field.event.key", Default: "aggregateid"},
		{Name: "table.field.event.type", Default: "type", Reason: "has no effect by itself, as in Debezium"},
		{Name: "table.field.event.payload", Default: "payload"},
		{Name: "table.field.additional.missing", Default: "error", words: map[string]string{"true": "error", "false": "ignore"}},
		{Name: "route.by.field", Default: "aggregatetype"},
		{Name: "route.topic.regex", Default: "(?<routedByValue>.*)", read: (*importer).readTopic},
		{Name: "route.topic.replacement", Default: "outbox.event.${routedByValue}", read: (*importer).readTopic},
		{Name: "table.op.invalid.behavior", read: (*importer).readOpInvalid},
		{Name: "predicate", Flag: noFlag, Reason: "TopicNameMatches only"},
		{Name: "negate", Flag: noFlag},
		{Name: "plugin.version", Status: Irrelevant},
		told("tracing.*", tracing),

		old("table.fields.additional.error.on.missing", "table.field.additional.missing", "2.5 to 3.5"),
		{Name: "table.field.payload", NewName: "table.field.event.payload", Reason: ignored, read: (*importer).readRenamed},
		{Name: "table.field.payload.id", NewName: "table.field.event.key", Reason: oldKey, read: (*importer).readRenamed},
		{Name: "table.field.event.payload.id", NewName: "table.field.event.key", Reason: oldKey, read: (*importer).readRenamed},
		{Name: "table.field.schema.version", NewName: "table.field.event.schema.version", Reason: ignored, read: (*importer).readRenamed},
		old("debezium.op.invalid.behavior", "table.op.invalid.behavior", "until 1.9"),
		old("debezium.expand.json.payload", "table.expand.json.payload", "before 1.9"),
	})
}

// converterOptions are those of the converters in classes. Of says which of them has the option; options of the others
// say nothing.
func converterOptions() []Option {
	return slices.Concat([]Option{
		{Name: "(class)", Flag: noFlag, Reason: "StringConverter, JsonConverter, ByteArrayConverter, SimpleHeaderConverter, Confluent's AvroConverter, Debezium's BinaryDataConverter"},
		{Name: "schemas.enable", Of: "json", Default: "true"},
		{Name: "decimal.format", Of: "json", Default: "BASE64"},
		{Name: "delegate.converter.type", Of: "binary", Reason: "string, json, avro or simple", read: (*importer).readDelegate},
		{Name: "delegate.converter.type.schemas.enable", Of: "binary", Default: "true"},
		{Name: "delegate.converter.type.decimal.format", Of: "binary", Default: "BASE64", Flag: "decimal.format"},
		refused("converter.encoding", "only UTF-8 is supported", "UTF-8", "UTF8"),
	}, unneeded("delegate.converter.type.*", "schemas.cache.size", "schema.content", "replace.null.with.default", "converter.type", "plugin.version", "apicurio.registry.*"))
}

const unwrapReason = "after the router there is no envelope to unwrap. However, it drops tombstones unless delete.tombstone.handling.mode " +
	"(formerly drop.tombstones) keeps them, whereas the relay sends them"

func transformOptions() []Option {
	return []Option{
		{Name: "RegexRouter", Flag: router.TransformsOption, Reason: "after the router; before it, it has no effect on events"},
		{Name: "DropHeaders", Flag: router.TransformsOption, Reason: "after the router"},
		{Name: "InsertHeader", Flag: router.TransformsOption, Reason: "after the router, with a value.literal that is text, a whole number, true or false"},
		{Name: "Filter", Flag: "table.include.list", Reason: "before the router, with a predicate: the tables that it matches are excluded"},
		{Name: "DecodeLogicalDecodingMessageContent", Flag: includeMessages, Reason: "before the router, without a predicate: turns pg_logical_emit_message messages into events"},
		{Name: "fields.null.include", Flag: "message.fields.null.include", Reason: "an option of DecodeLogicalDecodingMessageContent"},
		told("ExtractNewRecordState", unwrapReason),
		{Name: "TopicNameMatches", Flag: noFlag, Reason: "before, on and after the router"},
		refused("other predicates", "only TopicNameMatches is supported"),
		refused("other transforms", "Java classes that change records; also those above, if they precede the router and change its input"),
	}
}

func producerOptions() []Option {
	const (
		oauthPackage = "org.apache.kafka.common.security.oauthbearer."
		wraps        = "it re-encodes the format's output, which the relay does not do"
		text         = "org.apache.kafka.common.serialization.StringSerializer"
		bytes        = "org.apache.kafka.common.serialization.ByteArraySerializer"
	)
	return slices.Concat(taken("bootstrap.servers", "client.id", "compression.type", "linger.ms", "batch.size", "max.request.size", "request.timeout.ms",
		"retry.backoff.ms", "retry.backoff.max.ms", "metadata.max.age.ms", "connections.max.idle.ms", "security.protocol", "sasl.mechanism",
		"sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret",
		"sasl.oauthbearer.assertion.file", "sasl.oauthbearer.scope", "sasl.oauthbearer.header.urlencode"), tlsOptions(""), []Option{
		told("sasl.oauthbearer.assertion.private.key.file", "the relay signs no assertions; provide a signed one in sasl.oauthbearer.assertion.file"),
		told("sasl.oauthbearer.jwt.retriever.class", "the relay reads a token file or uses the client credentials grant, not the jwt-bearer grant or a custom class",
			oauthPackage+"DefaultJwtRetriever", oauthPackage+"ClientCredentialsJwtRetriever", oauthPackage+"FileJwtRetriever"),
		told(transactionalID, "not imported, because Connect assigns its own; for exactly-once delivery, set "+
			repair.Option("transactional.id")),
		refused("partitioner.class", "the relay uses Kafka's default partitioner", "org.apache.kafka.clients.producer.internals.DefaultPartitioner"),
		refused("partitioner.ignore.keys", "the relay always partitions by key", "false"),
		refused("interceptor.classes", "interceptors are Java classes that may change records"),
		refused("key.serializer", wraps, text, bytes),
		refused("value.serializer", wraps, text, bytes),
		{Name: "sasl.jaas.config", Flag: "sasl.username", Reason: "for PlainLoginModule, ScramLoginModule, OAuthBearerLoginModule, and Amazon's IAMLoginModule", read: (*importer).readJAAS},
	}, unneeded("buffer.memory", "transaction.timeout.ms", "partitioner.*", "schema.registry.url", "sasl.*", "compression.*", "transaction.*",
		"security.providers", "config.providers*", "auto.include.jmx.reporter", "client.rack",
		"connections.*", "reconnect.backoff*",
		"client.dns.lookup", "metadata.*", "socket.*", "send.buffer.bytes", "receive.buffer.bytes", "metrics.*", "metric.*", "enable.metrics.push",
		// The relay always uses acks=all, idempotence and unlimited retries, and keeps order with several requests in flight.
		"acks", "enable.idempotence", "retries", "delivery.timeout.ms", "max.block.ms", "max.in.flight.requests.per.connection"))
}

func workerOptions() []Option {
	const inherited = "used if the connector does not set it"
	return slices.Concat([]Option{
		{Name: "bootstrap.servers", read: (*importer).readBrokers},
		{Name: "producer.*", Flag: noFlag},
		{Name: "exactly.once.source.support", Flag: noFlag, Reason: "enabled gives a warning unless `-transactional.id` is set"},
		{Name: "topic.creation.enable", Flag: noFlag, Default: "true", Reason: "with false, topic.creation.default.* creates no topics"},
		{Name: "config.providers*", Flag: noFlag, Reason: "placeholders for files and variables"},
		told("security.protocol", "applies only to the worker's own clients; Connect's producers, and the relay, use producer.security.protocol", "PLAINTEXT"),
		{Name: "key.converter", Flag: noFlag, Reason: inherited},
		{Name: "key.converter.*", Flag: noFlag, Reason: inherited},
		{Name: "value.converter", Flag: noFlag, Reason: inherited},
		{Name: "value.converter.*", Flag: noFlag, Reason: inherited},
		{Name: "header.converter", Flag: noFlag, Reason: inherited},
		{Name: "header.converter.*", Flag: noFlag, Reason: inherited},
	}, unneeded("sasl.*", "ssl.*", "consumer.*", "admin.*", "client.*", "connector.client.config.override.policy", "request.timeout.ms", "retry.backoff.*",
		"group.id", "offset.*", "offsets.*", "config.storage.*", "status.storage.*", "plugin.*", "rest.*", "listeners*", "internal.*",
		"task.shutdown.graceful.timeout.ms", "session.timeout.ms", "heartbeat.interval.ms", "rebalance.timeout.ms", "scheduled.rebalance.max.delay.ms", "worker.*",
		"connections.*", "metadata.*", "reconnect.backoff*", "socket.*", "send.buffer.bytes", "receive.buffer.bytes", "security.providers",
		"auto.include.jmx.reporter", "response.http.headers.config", "confluent.*", "log4j.*",
		"access.control.*", "connect.protocol", "inter.worker.*", "metrics.*", "metric.*", "topic.tracking.*", "cub.kafka.*"))
}

func serverOptions() []Option {
	const format = "json, jsonbytearray, simplestring or binary"
	return slices.Concat([]Option{
		{Name: "debezium.sink.type", Flag: "debezium.server", Reason: "kafka only", read: (*importer).readSink},
		{Name: "debezium.sink.kafka.producer.*", Flag: noFlag},
		{Name: "debezium.source.*", Flag: noFlag},
		{Name: "debezium.transforms*", Flag: noFlag},
		{Name: "debezium.predicates*", Flag: noFlag},
		{Name: "debezium.format.key", Flag: noFlag, Default: "json", Reason: "`-key.converter`; " + format},
		{Name: "debezium.format.value", Flag: noFlag, Default: "json", Reason: "`-value.converter`; " + format},
		{Name: "debezium.format.header", Flag: noFlag, Default: "json", Reason: "`-header.converter`; json or jsonbytearray"},
		{Name: "debezium.format.*", Flag: noFlag, Reason: "converter options; key., value. or header. after the prefix selects one converter"},
	}, unneeded("debezium.sink.kafka.wait.message.delivery.timeout.ms", "debezium.sink.*", "debezium.termination.wait", "debezium.engine.*", "debezium.api.*", "quarkus.*"))
}
