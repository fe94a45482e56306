-- If the relay polls and has a slot, the new rows of a published table would overtake its events without a position.
DECLARE
    has_rows boolean;
BEGIN
    IF NOT has_column AND $polls
        AND EXISTS (SELECT FROM pg_replication_slots s WHERE slot_name = $name AND database = current_database()
            AND NOT $invalidated)
        AND EXISTS (SELECT FROM $members m
            JOIN pg_class c ON c.oid = m.member JOIN pg_namespace n ON n.oid = c.relnamespace
            JOIN pg_publication_tables p ON p.schemaname = n.nspname AND p.tablename = c.relname WHERE $publications)
    THEN
        $find_rows
        IF has_rows THEN
            RAISE EXCEPTION 'the relay is polling, so the new rows of % would overtake its events that wait in the slot', outbox_name
                USING HINT = $await_stream;
        END IF;
    END IF;
END;
