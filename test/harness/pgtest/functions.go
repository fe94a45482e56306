package pgtest

import "testing"

// AuroraRejects matches the functions that Aurora rejects even with logical replication. Reports disagree about pg_walfile_name.
const AuroraRejects = `^pg_(last_wal_|last_xact_|walfile_name$)`

// RejectFunctions makes the catalog functions whose names match a regular expression fail for every role in this database,
// as a managed service does. The error does not name the function. Each remains callable with the prefix original_.
func (db *DB) RejectFunctions(t testing.TB, pattern string) {
	t.Helper()
	db.Exec(t, `DO $do$ DECLARE f record; BEGIN
		FOR f IN SELECT oid::regprocedure AS signature, proname, pg_get_function_arguments(oid) AS arguments, pg_get_function_result(oid) AS result
			FROM pg_proc WHERE proname ~ '`+pattern+`' AND pronamespace = 'pg_catalog'::regnamespace
		LOOP
			EXECUTE format('ALTER FUNCTION %s RENAME TO %I', f.signature, 'original_' || f.proname);
			EXECUTE format($f$CREATE FUNCTION pg_catalog.%I(%s) RETURNS %s LANGUAGE plpgsql AS $$ BEGIN
				RAISE 'this function is not supported here' USING ERRCODE = '0A000';
				END $$$f$, f.proname, replace(f.arguments, 'OUT slot_name', 'OUT name'), f.result); -- PL/pgSQL rejects a repeated name
		END LOOP;
		IF NOT FOUND THEN RAISE 'no function matches'; END IF;
	END $do$`)
}
