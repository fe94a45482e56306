-- The consumer's side of the outbox, in the database that has the consumer's
-- data: a row here commits together with the effect of the event.
--
-- One row for each event that a consumer has handled. Delete old ones, but keep
-- them for longer than a duplicate can be late. An event can be resent while its
-- row is in the outbox, and then be read for the topic's retention. So add up both
-- retentions, and the time for which a dead letter may stay open.
CREATE TABLE inbox (
    -- Name of the consumer: several with effects of their own may share the table.
    consumer     varchar(255) NOT NULL,
    -- The record's header "id". Use varchar for ids that are not UUIDs.
    event_id     uuid         NOT NULL,
    processed_at timestamptz  NOT NULL DEFAULT now(),
    PRIMARY KEY (consumer, event_id)
);

-- Lets outbox-pruner find the old rows without scanning the table.
CREATE INDEX ON inbox (processed_at);

-- The newest event that a consumer has applied of each aggregate, by the number
-- that the writer gave it. An event with a lower number is out of date. Keep the
-- rows: without its row, an aggregate accepts any event as newer.
CREATE TABLE inbox_position (
    consumer      varchar(255) NOT NULL,
    aggregatetype varchar(255) NOT NULL,
    aggregateid   varchar(255) NOT NULL,
    sequence      bigint       NOT NULL,
    processed_at  timestamptz  NOT NULL DEFAULT now(),
    PRIMARY KEY (consumer, aggregatetype, aggregateid)
) WITH (fillfactor = 70); -- room for updates within the page, which then need no new index entries
