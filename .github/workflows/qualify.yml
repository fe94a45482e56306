# The parts of make qualify, each on a runner of its own. The release workflow waits for them.
name: qualify
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read

jobs:
  part:
    name: ${{ matrix.part }} on PostgreSQL ${{ matrix.postgresql }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        part: [versions, race, releases, compat, packaging, brokers, registry, patroni, partitions, stuck, timed, soak-release]
        postgresql: ["18"]
        include:
          - { part: race, postgresql: "14" }
          - { part: race, postgresql: "15" }
          - { part: race, postgresql: "16" }
          - { part: race, postgresql: "17" }
          - { part: race, postgresql: "19" }
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # earlier releases are built from the history
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x"
          check-latest: true
      - uses: ./.github/actions/servers
        with:
          postgresql: ${{ matrix.postgresql }}
      - if: matrix.part != 'partitions'
        run: make ${{ matrix.part }}
      - if: matrix.part == 'partitions'
        run: sudo --preserve-env env "PATH=$PATH" make partitions
