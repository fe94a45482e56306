-- Run as a superuser, or as the administrator of a managed service.
CREATE ROLE "outbox_pruner" LOGIN PASSWORD 'demo';

-- The tables to prune.
GRANT USAGE ON SCHEMA "public" TO "outbox_pruner";
GRANT SELECT, DELETE ON "public"."outbox" TO "outbox_pruner";

-- The pruner's state.
CREATE TABLE "public"."outbox_pruner" (name text PRIMARY KEY, state jsonb NOT NULL, updated_at timestamptz NOT NULL DEFAULT now());
GRANT USAGE ON SCHEMA "public" TO "outbox_pruner"; GRANT SELECT, INSERT, UPDATE ON "public"."outbox_pruner" TO "outbox_pruner";

-- The relay's progress, if -mode polling or -slot.recover is set up.
DO $grant$
DECLARE
    source text;
BEGIN
    IF to_regclass('"public"."outbox_relay"') IS NOT NULL THEN
        GRANT USAGE ON SCHEMA "public" TO "outbox_pruner";
        GRANT SELECT ON "public"."outbox_relay" TO "outbox_pruner";
        FOR source IN SELECT pg_get_serial_sequence(outbox::text, attname) FROM "public"."outbox_relay"
            JOIN pg_attribute ON attrelid = outbox AND attname = 'position'
        LOOP
            CONTINUE WHEN source IS NULL;
            EXECUTE format('GRANT SELECT ON SEQUENCE %s TO %I', source, 'outbox_pruner');
        END LOOP;
    END IF;
END
$grant$;

-- Optional: shows which publication each slot streams, and long-running transactions.
GRANT pg_read_all_stats TO "outbox_pruner";

-- Optional: identifies a slot across restarts on PostgreSQL 15 and later, so that fewer rows are kept.
GRANT EXECUTE ON FUNCTION pg_catalog.pg_stat_reset_replication_slot(text) TO "outbox_pruner";
