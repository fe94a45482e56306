-- Start before the existing rows, so that all are sent.
DECLARE
    table_age int := (SELECT age(xmin) FROM pg_attribute WHERE attrelid = target AND attname = 'tableoid');
    unnumbered text := 'true';
    renumbered record;
BEGIN
    -- Writers wait while the rows that have no position are numbered. If a new sequence repeated the positions
    -- of an attached partition, renumber the rows written since this table was created: they all drew from it.
    IF has_column THEN
        start_after := least(lowest - 1, highest);
        unnumbered := format('((t.%1$I > 0 AND t.%1$I <= %2$s) OR t.%1$I > %3$s) AND age(t.xmin) <= %4$s',
            $attribute, drawn_before, highest, table_age);
    END IF;
    IF NOT has_column OR repeated THEN
        FOR renumbered IN EXECUTE format('SELECT t.tableoid AS leaf, t.ctid AS tid FROM %1$s t '
            'WHERE %3$s ORDER BY t.%2$I, age(t.xmin) DESC, t.ctid', target, $attribute, unnumbered)
        LOOP
            EXECUTE format('UPDATE %s SET %I = DEFAULT WHERE tableoid = $1 AND ctid = $2', target, $attribute)
                USING renumbered.leaf, renumbered.tid;
        END LOOP;
    END IF;
END;
