-- What the demonstration's database holds. The image runs it once, as superuser, when the volume is empty.

-- The shop's own table, and the outbox: the DDL is that of outbox-relay -print-ddl.
CREATE TABLE orders (
    id       bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    customer text        NOT NULL,
    total    numeric     NOT NULL,
    placed   timestamptz NOT NULL DEFAULT now()
);
CREATE TABLE outbox (
    id            uuid         PRIMARY KEY,
    aggregatetype varchar(255) NOT NULL,
    aggregateid   varchar(255) NOT NULL,
    type          varchar(255) NOT NULL,
    payload       jsonb
);

-- The application writes both in one transaction. It reads its orders, and nothing of the outbox.
CREATE ROLE shop LOGIN PASSWORD 'demo';
GRANT SELECT, INSERT ON orders TO shop;
GRANT INSERT ON outbox TO shop;

-- The relay's role and publication. recovery.sql grants what -slot.recover needs.
CREATE ROLE outbox_relay LOGIN REPLICATION PASSWORD 'demo';
CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert');

-- Created before the first event, so that the relay does not need -slot.create.
SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput');
