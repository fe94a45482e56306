-- Writers wait, so a large table is not searched.
EXECUTE format('SELECT $1 OR EXISTS (SELECT FROM %s)', target) INTO has_rows
    USING (SELECT sum(pg_relation_size(member)) > pg_size_bytes('8 MB') FROM $members m);
