-- Report the rows that the relay will not send: they are older than this setup, and no slot holds them.
DECLARE
    target regclass := outbox_name;
    setup record;
    published_for int; -- age in transactions of the oldest publication of the table
    older bigint;
    unordered bigint; -- those without a position
    advice text;
    order_advice text := $order_advice;
BEGIN
    SELECT done, mode = 'replication' AND EXISTS (SELECT FROM pg_replication_slots s WHERE slot_name = $name
        AND NOT $invalidated) AS streams
        INTO setup FROM $row stored WHERE fresh;
    advice := format('To send them, add -snapshot.mode initial to the relay''s first start, or run it later with -resend ''%I <= %s''',
        $attribute, setup.done);
    SELECT max(age(coalesce(r.xmin, p.xmin))) INTO published_for FROM pg_publication p
        LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = target
        WHERE setup.streams AND $publications AND p.pubinsert AND (r.oid IS NOT NULL OR EXISTS (SELECT FROM pg_publication_tables t
            WHERE t.pubname = p.pubname AND ARRAY[t.schemaname, t.tablename]::text[] = parse_ident(outbox_name)));
    IF published_for IS NOT NULL THEN
        advice := format('A snapshot may have delivered them already. To find any that Kafka lacks, run the relay with -verify ''%I <= %s''',
            $attribute, setup.done);
        order_advice := NULL;
    END IF;
    IF setup.done IS NULL THEN
        NULL;
    -- If the script runs in one transaction, it still holds its locks, and writers would wait for the count.
    ELSIF EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'relation'
            AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'AccessExclusiveLock'))
        AND (SELECT sum(pg_relation_size(member)) FROM $members m) > pg_size_bytes('8 MB')
    THEN
        RAISE WARNING 'the existing rows of % will not be sent, unless a slot holds them', outbox_name USING ERRCODE = $unsent,
            HINT = concat_ws('. ', advice, CASE WHEN setup.done = 0 THEN order_advice END);
    ELSE
        EXECUTE format('SELECT count(*), count(*) FILTER (WHERE t.%2$I = 0) FROM %1$s t WHERE t.%2$I <= $1 AND ($2 IS NULL OR age(t.xmin) > $2)',
            target, $attribute) INTO older, unordered USING setup.done, published_for;
    END IF;
    IF older > 0 THEN
        RAISE WARNING '% existing rows of % will not be sent', older, outbox_name USING ERRCODE = $unsent,
            HINT = concat_ws('. ', advice, CASE WHEN unordered > 0 THEN order_advice END);
    END IF;
END;
