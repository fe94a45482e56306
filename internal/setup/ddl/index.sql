-- Create the index if it is still missing. This blocks writers, so large tables and partitions must use CONCURRENTLY instead.
DECLARE
    unindexed regclass[] := ARRAY(SELECT relid FROM (SELECT outbox_name::regclass UNION SELECT relid FROM pg_partition_tree(outbox_name)) t(relid)
        WHERE NOT EXISTS (SELECT FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
            WHERE indrelid = relid AND attname = $attribute AND indisvalid AND indpred IS NULL
                AND (relid = outbox_name::regclass OR $attachable)));
BEGIN
    IF outbox_name::regclass <> ALL (unindexed) THEN
        NULL;
    ELSIF (SELECT sum(pg_relation_size(t)) FROM unnest(unindexed) t) <= pg_size_bytes('64 MB') THEN
        EXECUTE format('CREATE INDEX ON %s (%I)', outbox_name, $attribute);
    ELSE
        RAISE EXCEPTION 'column % of % has no valid index', $attribute, outbox_name USING HINT = 'Run: ' || (
            SELECT string_agg(format('CREATE INDEX CONCURRENTLY ON %s (%I);', t, $attribute), ' ') FROM unnest(unindexed) t
            WHERE pg_relation_filenode(t) IS NOT NULL) || ' Then run this script again.';
    END IF;
END;
