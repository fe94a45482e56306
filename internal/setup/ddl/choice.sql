-- A relay that has run sends every table that has a progress row, but not the rows below its starting position.
DECLARE
    has_rows boolean;
BEGIN
    IF existing.fresh IS NULL AND NOT (has_column AND $streams)
        AND $has_run
        AND NOT $accepted
    THEN
        $find_rows
        IF has_rows THEN
            RAISE EXCEPTION 'the relay cannot tell whether the existing rows of % were already sent', outbox_name
                USING HINT = $choice;
        END IF;
    END IF;
END;
