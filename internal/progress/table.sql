-- The progress of each relay in each outbox table. A table without a row here is not polled. The relay's role needs
-- SELECT and UPDATE.
CREATE TABLE IF NOT EXISTS $progress (
    name           text NOT NULL,                 -- slot.name of the relay
    outbox         regclass NOT NULL,
    mode           text NOT NULL DEFAULT 'polling' CHECK (mode IN ('polling', 'replication')), -- the current mode
    fresh          boolean NOT NULL DEFAULT true, -- no relay has read the table yet
    owner          text,                          -- the leader, until lease_until
    version        bigint NOT NULL DEFAULT 0,     -- incremented by each change
    lease_until    timestamptz NOT NULL DEFAULT '-infinity',
    done           bigint NOT NULL DEFAULT 0,     -- rows up to this position are delivered, except for gaps and skipped
    gap_lo         bigint[] NOT NULL DEFAULT '{}', -- ranges of positions whose transactions may still commit: first
    gap_hi         bigint[] NOT NULL DEFAULT '{}', -- and last position
    filter_until   pg_lsn,                        -- commits before this LSN may have been delivered by polling
    start_position bigint,                        -- delivery has been uninterrupted above this position
    checkpoint_at  timestamptz,                   -- when slot recovery last recorded the progress
    slot_seen      pg_lsn,                        -- the relay was streaming from its slot at this LSN
    doubt          text,                          -- why a lost slot cannot be recovered
    state          jsonb,                         -- identifies the last delivered row
    skipped        int8multirange,                -- unused positions, which are watched for late rows
    PRIMARY KEY (name, outbox)
) WITH (fillfactor = 20); -- leaves room for frequent HOT updates
