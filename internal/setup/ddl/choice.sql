-- A relay that has run sends every table that has a progress row, but not the rows below its starting position.
DECLARE
    has_rows boolean;
BEGIN
    IF existing.fresh IS NULL AND NOT (has_column AND $streams)
        AND $joins
    THEN
        -- Writers wait, so a large table is not searched.
        EXECUTE format('SELECT $1 OR EXISTS (SELECT FROM %s)', target) INTO has_rows
            USING (SELECT sum(pg_relation_size(member)) > pg_size_bytes('8 MB') FROM $members m);
        IF has_rows THEN
            RAISE EXCEPTION 'the relay cannot tell whether the existing rows of % were already sent', outbox_name
                USING HINT = $choice;
        END IF;
    END IF;
END;
