-- The progress of each relay in each outbox table. A table without a row here is not polled. The relay's role needs
-- SELECT and UPDATE.
CREATE TABLE IF NOT EXISTS "public"."outbox_relay" (
    name         text        NOT NULL,              -- slot.name of the relay
    outbox       regclass    NOT NULL,
    mode         text        NOT NULL DEFAULT 'polling' CHECK (mode IN ('polling', 'replication')), -- the current mode
    fresh        boolean     NOT NULL DEFAULT true, -- no relay has read the table yet
    owner        text,                              -- the leader, until lease_until
    version      bigint      NOT NULL DEFAULT 0,    -- incremented by each change
    lease_until  timestamptz NOT NULL DEFAULT '-infinity',
    done         bigint      NOT NULL DEFAULT 0,    -- rows up to this position are delivered, except for gaps and skipped
    gap_lo       bigint[]    NOT NULL DEFAULT '{}', -- ranges of positions whose transactions may still commit: first
    gap_hi       bigint[]    NOT NULL DEFAULT '{}', -- and last position
    filter_until pg_lsn,                            -- commits before this LSN may have been delivered by polling
    PRIMARY KEY (name, outbox)
) WITH (fillfactor = 20); -- leaves room for frequent HOT updates

-- Columns that detect late rows and sequence resets across restarts, and that -slot.recover needs.
ALTER TABLE "public"."outbox_relay"
    ADD COLUMN IF NOT EXISTS start_position bigint,     -- delivery has been uninterrupted above this position
    ADD COLUMN IF NOT EXISTS checkpoint_at timestamptz, -- when -slot.recover last recorded the progress
    ADD COLUMN IF NOT EXISTS slot_seen pg_lsn,          -- the relay was streaming from its slot at this LSN
    ADD COLUMN IF NOT EXISTS doubt text,                -- why a lost slot cannot be recovered
    ADD COLUMN IF NOT EXISTS state jsonb,               -- identifies the last delivered row
    ADD COLUMN IF NOT EXISTS skipped int8multirange;    -- unused positions, which are watched for late rows

-- Create the outbox in the layout of Debezium's Outbox Event Router, unless it exists.
DO $setup$
DECLARE
    similar_tables text;
BEGIN
    IF to_regclass('"public"."outbox"') IS NOT NULL THEN
        RETURN;
    END IF;
    SELECT string_agg(schema || '.' || name, ', ') INTO similar_tables FROM (
        SELECT c.oid, n.nspname::text AS schema, c.relname::text AS name, CASE
            WHEN columns ~ '\mgap_lo\M|^name state updated_at$|^aggregatetype aggregateid last$' THEN 0
            WHEN c.relname ~* 'outbox' OR columns ~* 'aggregate' AND columns ~* 'payload' THEN 2
            WHEN c.relname ~* 'event|messag|publish|watermill' AND columns ~* 'payload|content|body|data|serialized' THEN 1
            ELSE 0 END AS likelihood
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace,
            LATERAL (SELECT string_agg(attname, ' ' ORDER BY attnum) AS columns
                FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0) a
        WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^(pg_|information_schema$)'
    ) t WHERE likelihood = 2;
    IF similar_tables IS NOT NULL THEN
        RAISE EXCEPTION 'table % does not exist, but the database has %', '"public"."outbox"', similar_tables
            USING HINT = 'Print this SQL again with -table.include.list set to the exact name of the table to use or create.';
    END IF;
    CREATE TABLE "public"."outbox" (
        id            uuid         PRIMARY KEY,
        aggregatetype varchar(255) NOT NULL,
        aggregateid   varchar(255) NOT NULL,
        type          varchar(255) NOT NULL,
        payload       jsonb
    );
END
$setup$;

-- Add the position column and the progress row. Adding the column does not rewrite the table, but locks it
-- briefly. If the lock times out, nothing has changed: run the script again.
DO $setup$
DECLARE
    target regclass := '"public"."outbox"';
    has_column boolean := EXISTS (SELECT FROM pg_attribute WHERE attrelid = target AND attname = 'position');
    existing record;
    start_mode text;
    counter text;
    start_after bigint;
BEGIN
    SELECT * INTO existing FROM "public"."outbox_relay" WHERE name = 'outbox_relay' AND outbox = target;
    IF FOUND AND has_column THEN
        RETURN;
    ELSIF FOUND AND NOT existing.fresh THEN
        RAISE EXCEPTION 'relay % already tracks % by a column other than %', 'outbox_relay', target, 'position'
            USING HINT = format('Pass the relay''s -table.field.position. To switch columns instead, stop the relay, '
                'run the statement below and this script, then -resend the rows whose old position is above %s.'
                || E'\nDELETE FROM %s WHERE name = %L AND outbox = %s;',
                least(existing.done, existing.gap_lo[1] - 1), '"public"."outbox_relay"', 'outbox_relay', target::oid);
    END IF;
    IF EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database() AND slot_name ~ ('^' || 'outbox_relay' || '_[0-9]+_of_[0-9]+$')) THEN
        RAISE EXCEPTION 'relay % has shard slots, whose pending events would be skipped', 'outbox_relay'
            USING HINT = 'Migrate to one slot first; see docs/sharding.md.';
    END IF;
    SET LOCAL lock_timeout = '2s';
    LOCK TABLE "public"."outbox" IN ACCESS EXCLUSIVE MODE;
    IF NOT has_column THEN
        ALTER TABLE "public"."outbox" ADD COLUMN "position" bigint NOT NULL DEFAULT 0;
        IF (SELECT CASE relkind WHEN 'p' THEN current_setting('server_version_num')::int < 170000 ELSE relhassubclass END
            FROM pg_class WHERE oid = target)
        THEN
            -- Child tables would not inherit an identity, and inserts into them would fail. They do inherit
            -- a default, but then every role that inserts must be allowed to call nextval.
            counter := '"public"."outbox_position_seq"';
            IF to_regclass(counter) IS NOT NULL THEN
                counter := format('%s.position_%s_seq', (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = target), target::oid);
            END IF;
            EXECUTE format('CREATE SEQUENCE %1$s; ALTER SEQUENCE %1$s OWNER TO %4$s; ALTER SEQUENCE %1$s OWNED BY %2$s.%3$I; '
                'GRANT USAGE ON SEQUENCE %1$s TO PUBLIC; ALTER TABLE %2$s ALTER COLUMN %3$I SET DEFAULT nextval(%1$L)',
                counter, '"public"."outbox"', 'position', (SELECT relowner::regrole FROM pg_class WHERE oid = target));
        ELSE
            ALTER TABLE "public"."outbox" ALTER COLUMN "position" DROP DEFAULT;
            ALTER TABLE "public"."outbox" ALTER COLUMN "position" ADD GENERATED ALWAYS AS IDENTITY;
        END IF;
    END IF;
    counter := pg_get_serial_sequence('"public"."outbox"', 'position');
    IF counter IS NULL THEN
        RAISE EXCEPTION 'column % of % is not a serial or identity column', 'position', target
            USING HINT = 'Set -table.field.position to such a column, or to an unused name to add one. '
                'If its default calls nextval, link that sequence to it with ALTER SEQUENCE ... OWNED BY.';
    END IF;
    EXECUTE format('SELECT last_value - (NOT is_called)::int FROM %s', counter) INTO start_after;
    -- All tables of a relay share one mode. A relay with a slot drains it before it polls.
    start_mode := coalesce(
        (SELECT max(mode) FROM "public"."outbox_relay" WHERE name = 'outbox_relay'),
        (SELECT 'replication' FROM pg_replication_slots WHERE slot_name = 'outbox_relay' AND database = current_database()),
        'replication');
    -- The rows of a table that joins a streaming relay may still wait in the slot. A recovery must not skip them.
    IF start_mode = 'replication' AND EXISTS (SELECT FROM "public"."outbox_relay" WHERE name = 'outbox_relay' AND NOT fresh) THEN
        start_after := 0;
    END IF;
    DELETE FROM "public"."outbox_relay" WHERE name = 'outbox_relay' AND outbox = target;
    INSERT INTO "public"."outbox_relay" (name, outbox, done, mode) VALUES ('outbox_relay', target, start_after, start_mode);
    -- If that slot may have been lost since the relay's last checkpoint, make the relay recover the whole table.
    IF EXISTS (SELECT FROM "public"."outbox_relay" p WHERE name = 'outbox_relay' AND mode = 'replication' AND checkpoint_at IS NOT NULL AND NOT EXISTS (
        SELECT FROM pg_replication_slots WHERE slot_name = 'outbox_relay' AND wal_status <> 'lost' AND restart_lsn < greatest(p.slot_seen, p.filter_until)))
    THEN
        UPDATE "public"."outbox_relay" SET fresh = false, start_position = 0 WHERE name = 'outbox_relay' AND outbox = target;
    END IF;
END
$setup$;

-- Report the rows that the relay will not send because they are older than this setup.
DO $setup$
DECLARE
    start_after bigint;
    older bigint;
BEGIN
    SELECT done INTO start_after FROM "public"."outbox_relay" WHERE name = 'outbox_relay' AND outbox = '"public"."outbox"'::regclass AND fresh
        AND (mode = 'polling' OR NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox_relay' AND wal_status <> 'lost'));
    SELECT count(*) INTO older FROM "public"."outbox" t WHERE t."position" <= start_after;
    IF older > 0 THEN
        SET LOCAL client_min_messages = warning;
        RAISE WARNING '% existing rows of % will not be sent', older, '"public"."outbox"'
            USING HINT = format('To send them, add -snapshot.mode initial to the relay''s first start, or run it later with -resend ''%I <= %s''',
                'position', start_after);
    END IF;
END
$setup$;

-- The relay reads the outbox and its sequence, and updates its progress.
DO $setup$
BEGIN
    GRANT USAGE ON SCHEMA "public" TO "outbox_relay";
    GRANT SELECT ON "public"."outbox" TO "outbox_relay";
    GRANT SELECT, UPDATE ON "public"."outbox_relay" TO "outbox_relay";
    EXECUTE format('GRANT SELECT ON SEQUENCE %s TO %I', pg_get_serial_sequence('"public"."outbox"', 'position'), 'outbox_relay');
END
$setup$;

-- Index the position without blocking writers. For a partitioned table, use -print-ddl=partitioned.
CREATE INDEX CONCURRENTLY IF NOT EXISTS "outbox_position" ON "public"."outbox" ("position");

-- Create the index if it is still missing. This blocks writers, so a large table must use CONCURRENTLY instead.
-- A partitioned table cannot: run this at a quiet time.
DO $setup$
BEGIN
    IF EXISTS (SELECT FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
        WHERE indrelid = '"public"."outbox"'::regclass AND attname = 'position' AND indisvalid AND indpred IS NULL)
    THEN
        RETURN;
    END IF;
    IF pg_relation_size('"public"."outbox"') > pg_size_bytes('64 MB') THEN
        RAISE EXCEPTION 'column % of % has no valid index', 'position', '"public"."outbox"'
            USING HINT = format('Run: CREATE INDEX CONCURRENTLY ON %s (%I);', '"public"."outbox"', 'position');
    END IF;
    SET LOCAL lock_timeout = '2s';
    CREATE INDEX ON "public"."outbox" ("position");
END
$setup$;
