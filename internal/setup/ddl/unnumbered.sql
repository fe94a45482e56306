-- The relay sends only the positions above 0.
DECLARE
    has_rows boolean;
BEGIN
    IF has_column AND existing.fresh IS NULL
        AND $has_run
    THEN
        EXECUTE format('SELECT EXISTS (SELECT FROM %s t WHERE t.%I < 1)', target, $attribute) INTO has_rows;
    END IF;
    IF has_rows THEN
        RAISE EXCEPTION 'the relay cannot tell whether the existing rows of % that have no position were already sent', outbox_name
            USING HINT = format('To send them after the other rows, run this first: UPDATE %1$s SET %2$I = DEFAULT WHERE %2$I < 1; ', target, $attribute)
                || $skip_rows;
    END IF;
END;
