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

-- The outbox, as Debezium's Outbox Event Router documents it. A table that is there stays as it is.
CREATE TABLE IF NOT EXISTS "public"."outbox" (
    id            uuid         PRIMARY KEY,
    aggregatetype varchar(255) NOT NULL,
    aggregateid   varchar(255) NOT NULL,
    type          varchar(255) NOT NULL,
    payload       jsonb
);

-- The position gives the order. Nothing is rewritten, and no INSERT needs a new right; the table is locked for some
-- milliseconds. If that times out, nothing has happened: run this again. Rows that are there already are not sent.
DO $$
DECLARE
    last bigint := 0;
BEGIN
    IF EXISTS (SELECT FROM "public"."outbox_relay" WHERE name = 'polling' AND outbox = '"public"."outbox"'::regclass) THEN
        RETURN;
    END IF;
    SET LOCAL lock_timeout = '2s';
    LOCK TABLE "public"."outbox" IN ACCESS EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = '"public"."outbox"'::regclass AND attname = 'position' AND NOT attisdropped) THEN
        IF pg_get_serial_sequence('"public"."outbox"', 'position') IS NULL THEN
            RAISE EXCEPTION 'column % of % draws no number from a sequence of its own, so it cannot give the order', 'position', '"public"."outbox"';
        END IF;
        last := coalesce(pg_sequence_last_value(pg_get_serial_sequence('"public"."outbox"', 'position')::regclass), 0);
    ELSE
        ALTER TABLE "public"."outbox" ADD COLUMN "position" bigint NOT NULL DEFAULT 0;
        ALTER TABLE "public"."outbox" ALTER COLUMN "position" DROP DEFAULT;
        ALTER TABLE "public"."outbox" ALTER COLUMN "position" ADD GENERATED ALWAYS AS IDENTITY;
    END IF;
    INSERT INTO "public"."outbox_relay" (name, outbox, done, mode) VALUES ('polling', '"public"."outbox"'::regclass, last,
        CASE WHEN EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'polling' AND database = current_database()) THEN 'replication' ELSE 'polling' END);
END
$$;

-- By which the positions are found. The table stays in use meanwhile. PostgreSQL cannot do that for a partitioned one:
-- -print-ddl=partitioned makes the index while writers wait.
CREATE INDEX CONCURRENTLY IF NOT EXISTS "outbox_position" ON "public"."outbox" ("position");

-- What the relay may do with it: read, and note how far it is.
DO $$
BEGIN
    EXECUTE format('GRANT USAGE ON SCHEMA "public" TO "outbox_relay"; GRANT SELECT ON "public"."outbox" TO "outbox_relay"; GRANT SELECT ON SEQUENCE %s TO "outbox_relay"; GRANT SELECT, UPDATE ON "public"."outbox_relay" TO "outbox_relay"',
        pg_get_serial_sequence('"public"."outbox"', 'position'));
END
$$;
