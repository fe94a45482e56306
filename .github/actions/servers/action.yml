name: servers
description: Installs the servers that the tests start, and selects the version of PostgreSQL.
inputs:
  postgresql:
    description: The major version of PostgreSQL.
    required: true
runs:
  using: composite
  steps:
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: "25"
    - uses: actions/cache@v4
      with:
        path: ~/.cache/outbox-relay-test
        key: servers-${{ inputs.postgresql }}-${{ hashFiles('test/**/pom.xml', 'test/harness/pgserver/*.go') }}
        restore-keys: servers-${{ inputs.postgresql }}-
    # The runner's own pg_dump rejects a newer server, and its PgBouncer does not support replication.
    # The test of pg_upgrade starts from the oldest supported version.
    - name: Install PostgreSQL and PgBouncer
      shell: bash
      env:
        MAJOR: ${{ inputs.postgresql }}
      run: |
        sudo /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y
        sudo apt-get install -y pgbouncer postgresql-14 "postgresql-$MAJOR"
        echo "OUTBOX_TEST_PG_VERSION=$MAJOR" >>"$GITHUB_ENV"
    # Ubuntu restricts the user namespaces in which gVisor runs without root.
    - name: Allow user namespaces
      shell: bash
      run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
