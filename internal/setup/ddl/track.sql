-- Add the position column and the progress row. Adding the column does not rewrite the table, but locks it briefly.
-- It breaks statements that expect the old columns. A serial or identity column can serve instead:
-- name it with -table.field.position.
<<track>>
DECLARE
    target regclass := outbox_name;
    has_column boolean := EXISTS (SELECT FROM pg_attribute WHERE attrelid = target AND attname = $attribute);
    existing record;
    counter text;
    start_after bigint;
    drawn bigint;
$survey_resultsBEGIN
    SELECT * INTO existing FROM $row stored;
    EXIT track WHEN FOUND AND has_column;
    IF NOT existing.fresh AND $tracked_column IS NOT NULL THEN
        RAISE EXCEPTION 'relay % already tracks % by a column other than %', $name, target, $attribute
            USING HINT = format('Pass the relay''s -table.field.position. To switch columns instead, stop the relay, '
                'run the statement below and this setup, then -resend the rows whose old position is above %s.'
                || E'\n%s;', existing.settled, $delete_row);
    END IF;
    IF EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database() AND slot_name ~ ('^' || $name || '$shard_suffix')) THEN
        RAISE EXCEPTION 'relay % has shard slots, whose pending events would be skipped', $name
            USING HINT = 'Do not drop them; follow $shard_migration.';
    END IF;
    IF NOT has_column AND NOT is_new THEN
        RAISE WARNING 'adding column % to %; %', $attribute, target,
            $hazard;
    END IF;
$survey    EXECUTE format('LOCK TABLE %s IN %s EXCLUSIVE MODE', target, CASE WHEN has_column THEN 'SHARE ROW' ELSE 'ACCESS' END);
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
            RAISE INFO 'granting USAGE on sequence % to PUBLIC, so that every writer of % can still insert', counter, outbox_name
                USING ERRCODE = $granted;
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
    IF NOT EXISTS (SELECT FROM pg_attribute o, pg_sequence q WHERE o.attrelid = target AND o.attname = $attribute AND q.seqrelid = counter::regclass
        AND $usable)
    THEN
        RAISE WARNING 'column % of % cannot order events, so the relay will reject it', $attribute, target
            USING HINT = 'It must be a bigint or integer that is NOT NULL, and its sequence needs INCREMENT 1 and CACHE 1. '
                'outbox-relay -check prints the repair.';
    END IF;
    EXECUTE format('SELECT last_value - (NOT is_called)::int FROM %s', counter) INTO start_after;
$adopt    EXECUTE format('SELECT last_value - (NOT is_called)::int FROM %s', counter) INTO drawn;
    $add_row;
END;
