-- Examine the existing positions before the lock is taken, so that writers do not wait for a scan.
counter := CASE WHEN has_column THEN pg_get_serial_sequence(outbox_name, $attribute) END;
IF counter IS NOT NULL THEN
    EXECUTE format('SELECT max(t.%I) FROM %s t', $attribute, target) INTO highest;
    -- Wait for the open inserts, and move the sequence past the existing rows. After that, a position can only be
    -- repeated by a row that is already visible. The exception releases the lock, but does not undo setval.
    BEGIN
        EXECUTE format('LOCK TABLE %s IN SHARE ROW EXCLUSIVE MODE', target);
        EXECUTE format('SELECT last_value - (NOT is_called)::int FROM %s', counter) INTO drawn_before;
        IF highest > drawn_before THEN
            PERFORM setval(counter, highest);
        END IF;
        RAISE SQLSTATE 'OR001';
    EXCEPTION WHEN SQLSTATE 'OR001' THEN
        highest := greatest(highest, drawn_before);
    END;
    EXECUTE format('SELECT min(t.%2$I) FROM %1$s t WHERE t.%2$I > 0', target, $attribute) INTO lowest;
    -- A unique index rules out repeated positions, unless the table has inheritance children.
    IF NOT EXISTS (SELECT FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0] JOIN pg_class c ON c.oid = indrelid
        WHERE indrelid = target AND attname = $attribute AND indisunique AND indnkeyatts = 1 AND indisvalid AND indpred IS NULL
            AND (relkind = 'p' OR NOT relhassubclass))
    THEN
        EXECUTE format('SELECT count(*) > count(DISTINCT t.%2$I) FROM %1$s t WHERE t.%2$I > 0', target, $attribute) INTO repeated;
    END IF;
END IF;
