# Everything that a change must pass, on each PostgreSQL that is supported. .ci/run is what a developer runs too.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: PostgreSQL ${{ matrix.postgresql }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        postgresql: ["14", "15", "16", "17", "18", "19"]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the linter and the upgrade tests need earlier commits
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x"
          check-latest: true
      - uses: ./.github/actions/servers
        with:
          postgresql: ${{ matrix.postgresql }}
      - run: bash .ci/run

  lint:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Workflows
        run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - name: Known vulnerabilities
        run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - name: Build the image
        run: docker build -t outbox-relay .
      - name: Start everything and wait until it is healthy
        run: docker compose up --detach --wait --wait-timeout 300 relay producer consumer prometheus grafana
      - name: Events arrive
        run: timeout 60 sh -c 'until docker compose logs consumer | grep -q customer-; do sleep 1; done'
      - if: always()
        run: docker compose logs --no-color
