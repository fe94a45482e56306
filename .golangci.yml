# The linters of make lint. Each one is here for a fault that we have seen or fear.
#
# Not here, after a look at what they say: linters of taste; contextcheck and exhaustive, because closing must not end with the
# caller's context and a switch over Kafka's hundred codes names those that matter; nilerr and zerologlint, which take a
# decision that is explained beside it, and an event that is chosen first and sent below, for mistakes.
version: "2"
run:
  timeout: 30m
issues:
  # Only lines added or changed since this release are linted.
  new-from-rev: "a9bb54dd"
  max-issues-per-linter: 0
  max-same-issues: 0
linters:
  default: none
  enable:
    - bodyclose # a response that is not closed leaks a connection for each probe
    - durationcheck # time.Second * time.Second
    - errcheck # an ignored error can be a lost event
    - errorlint # == misses wrapped errors, and ours are wrapped
    - fatcontext # contexts nested in loops grow for ever in a daemon
    - forbidigo # see below
    - gocheckcompilerdirectives # //go:embed with a blank in it does nothing
    - govet
    - ineffassign
    - makezero # append to a slice made with a length
    - misspell
    - noctx # a request or connection without a context cannot be stopped
    - nolintlint # an exception says which linter and why
    - rowserrcheck # rows that end in an error look like fewer rows
    - sqlclosecheck
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
    - usetesting # t.Context and t.TempDir end with the test
  settings:
    errcheck:
      # Reports and prompts go to a terminal, where a failed write cannot be reported.
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln]
    errorlint:
      asserts: false # our own errors say by a method what they are, and package daemon walks the tree itself
      errorf: false # %v where the inner error must not be found, or may quote a secret
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait for an event with a deadline, or select on ctx.Done()
        - pattern: ^os\.Exit$
          msg: return an error; package daemon turns it into an exit code
        - pattern: ^log\.(Fatal|Panic|Print).*$
          msg: log through the zerolog.Logger that was passed in
        - pattern: ^http\.Default(Client|ServeMux)$
          msg: it has no timeouts, and others share it
        - pattern: ^prometheus\.(MustRegister|DefaultRegisterer)$
          pkg: ^github.com/prometheus/client_golang/prometheus$
          msg: register in the registry that was passed in
    govet:
      enable: [nilness, unusedwrite]
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF*"] # as the command's default, without its advice on style
  exclusions:
    rules:
      # TestMain and a helper process of a test end with an exit code of their own.
      - { path: (_test\.go|internal/process/daemon/main\.go|test/.*|examples/.*)$, linters: [forbidigo], text: os\.Exit }
      # A test may dial and query without a deadline: the whole test has one. Its servers must not end with one test's context.
      - { path: (_test\.go|test/.*)$, linters: [noctx, bodyclose] }
      # There == means that very error, and a typo is made on purpose.
      - { path: _test\.go$, linters: [errorlint, misspell] }
