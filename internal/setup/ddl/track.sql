-- Add the position column and the progress row. Adding the column does not rewrite the table, but locks it briefly.
-- It breaks statements that expect the old columns. A serial or identity column can serve instead:
-- name it with -table.field.position.
<<track>>
DECLARE
    target regclass := outbox_name;
    has_column boolean := EXISTS (SELECT FROM pg_attribute WHERE attrelid = target AND attname = $attribute);
    existing record;
    start_mode text;
    counter text;
    start_after bigint;
BEGIN
    SELECT * INTO existing FROM $progress WHERE name = $name AND outbox = target;
    EXIT track WHEN FOUND AND has_column;
    -- The tracked column still exists unless a column was dropped after the last one that has a sequence.
    IF NOT existing.fresh AND NOT coalesce((SELECT attisdropped FROM pg_attribute WHERE attrelid = target AND attnum > 0
        AND CASE WHEN attisdropped THEN true ELSE pg_get_serial_sequence(outbox_name, attname) IS NOT NULL END
        ORDER BY attnum DESC LIMIT 1), true)
    THEN
        RAISE EXCEPTION 'relay % already tracks % by a column other than %', $name, target, $attribute
            USING HINT = format('Pass the relay''s -table.field.position. To switch columns instead, stop the relay, '
                'run the statement below and this setup, then -resend the rows whose old position is above %s.'
                || E'\nDELETE FROM %s WHERE name = %L AND outbox = %s;',
                least(existing.done, existing.gap_lo[1] - 1), $store, $name, target::oid);
    END IF;
    IF EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database() AND slot_name ~ ('^' || $name || '_[0-9]+_of_[0-9]+$')) THEN
        RAISE EXCEPTION 'relay % has shard slots, whose pending events would be skipped', $name
            USING HINT = 'Migrate to one slot first; see docs/sharding.md.';
    END IF;
    IF NOT has_column AND NOT is_new THEN
        RAISE WARNING 'adding column % to %; %', $attribute, target,
            $hazard;
    END IF;
    EXECUTE format('LOCK TABLE %s IN %s EXCLUSIVE MODE', target, CASE WHEN has_column THEN 'SHARE ROW' ELSE 'ACCESS' END);
    IF NOT has_column THEN
        EXECUTE format('ALTER TABLE %s ADD COLUMN %I bigint NOT NULL DEFAULT 0', target, $attribute);
        IF (SELECT CASE relkind WHEN 'p' THEN current_setting('server_version_num')::int < 170000 ELSE relhassubclass END
            FROM pg_class WHERE oid = target)
        THEN
            -- Child tables would not inherit an identity, and inserts into them would fail. They do inherit
            -- a default, but then every role that inserts must be allowed to call nextval.
            counter := format('%I.%I', (parse_ident(outbox_name))[1], (parse_ident(outbox_name))[2] || '_' || $attribute || '_seq');
            IF to_regclass(counter) IS NOT NULL THEN
                counter := format('%I.position_%s_seq', (parse_ident(outbox_name))[1], target::oid);
            END IF;
            EXECUTE format('CREATE SEQUENCE %1$s; ALTER SEQUENCE %1$s OWNER TO %4$s; ALTER SEQUENCE %1$s OWNED BY %2$s.%3$I; '
                'GRANT USAGE ON SEQUENCE %1$s TO PUBLIC; ALTER TABLE %2$s ALTER COLUMN %3$I SET DEFAULT nextval(%1$L)',
                counter, outbox_name, $attribute, (SELECT relowner::regrole FROM pg_class WHERE oid = target));
        ELSE
            EXECUTE format('ALTER TABLE %1$s ALTER COLUMN %2$I DROP DEFAULT; '
                'ALTER TABLE %1$s ALTER COLUMN %2$I ADD GENERATED ALWAYS AS IDENTITY', target, $attribute);
        END IF;
    END IF;
    counter := pg_get_serial_sequence(outbox_name, $attribute);
    IF counter IS NULL THEN
        RAISE EXCEPTION 'column % of % is not a serial or identity column', $attribute, target
            USING HINT = 'Set -table.field.position to such a column, or to an unused name to add one. '
                'If its default calls nextval, link that sequence to it with ALTER SEQUENCE ... OWNED BY.';
    END IF;
    EXECUTE format('SELECT last_value - (NOT is_called)::int FROM %s', counter) INTO start_after;
$adopt    -- All tables of a relay share one mode. A relay with a slot drains it before it polls.
    start_mode := coalesce(
        (SELECT mode FROM $progress LEFT JOIN pg_class c ON c.oid = outbox WHERE name = $name ORDER BY c.oid IS NULL, mode DESC LIMIT 1),
        (SELECT 'replication' FROM pg_replication_slots WHERE slot_name = $name AND database = current_database()),
        $mode);
    -- The rows of a table that joins a streaming relay may still wait in the slot. A recovery must not skip them.
    IF start_mode = 'replication' AND EXISTS (SELECT FROM $progress WHERE name = $name AND NOT fresh) THEN
        start_after := 0;
    END IF;
    DELETE FROM $progress WHERE name = $name AND outbox = target;
    INSERT INTO $progress (name, outbox, done, mode, start_position, state)
        VALUES ($name, target, start_after, start_mode, $start_position, $state);
    -- If that slot may have been lost since the relay's last checkpoint, make the relay recover the whole table.
    IF EXISTS (SELECT FROM $progress p WHERE name = $name AND mode = 'replication' AND checkpoint_at IS NOT NULL AND NOT EXISTS (
        SELECT FROM pg_replication_slots WHERE slot_name = $name AND wal_status <> 'lost' AND restart_lsn < greatest(p.slot_seen, p.filter_until)))
    THEN
        UPDATE $progress SET fresh = false, start_position = 0 WHERE name = $name AND outbox = target;
    END IF;
END;
