-- The next block must see the rows of the writers that its lock waits for. At a stricter isolation level than
-- read committed, the snapshot precedes the lock, so begin a new transaction, unless this one is the caller's.
IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') AND to_regclass(outbox_name) IS NOT NULL THEN
    -- In the extended protocol, which shows as a cursor, even a single statement is younger than its transaction.
    -- There, only the failure of COMMIT shows that the transaction is the caller's.
    IF pg_current_xact_id_if_assigned() IS NOT NULL
        OR transaction_timestamp() < statement_timestamp() AND NOT EXISTS (SELECT FROM pg_cursors)
    THEN
        RAISE EXCEPTION 'cannot set up % in a % transaction, which would miss concurrent inserts', outbox_name, current_setting('transaction_isolation')
            USING HINT = 'Begin the transaction with BEGIN ISOLATION LEVEL READ COMMITTED, or run this SQL with psql outside a transaction.';
    END IF;
    RAISE NOTICE 'switching to read committed; if that fails, begin your transaction with BEGIN ISOLATION LEVEL READ COMMITTED';
    COMMIT;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
END IF;
