# Everything a developer or CI runs. `make` alone lists the targets.

GO ?= go

GOLANGCI_LINT_VERSION := v2.15.0

VERSION  := $(shell bash deploy/packaging/version.sh)
PROGRAMS := $(notdir $(wildcard cmd/outbox-*))

# Longest time for one package's tests; the end-to-end suite takes minutes.
TEST_TIMEOUT ?= 25m

# Flags for the program that a target runs, or more flags for go test: make test ARGS=-short
ARGS ?=

.PHONY: help
help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-12s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

.PHONY: build
build: $(addprefix bin/,$(PROGRAMS)) ## Build the static programs into bin/

# go build knows best whether there is something to do.
.PHONY: $(addprefix bin/,$(PROGRAMS))
$(addprefix bin/,$(PROGRAMS)): bin/%:
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "-s -w -X main.version=$(VERSION)" -o $@ ./cmd/$*

.PHONY: dist
dist: ## Build release archives and packages into dist/; PLATFORMS="linux/amd64 linux/arm64" by default
	GO=$(GO) VERSION=$(VERSION) bash deploy/packaging/dist.sh

.PHONY: tools
tools: # Install what the tests need and this machine lacks
	@bash .ci/setup

# RACE=1 runs the product's tests, and the relays of the suites that ask for it, with the race detector.
RACE ?=

# The command that runs tests. CI replaces it with one that also records their durations.
GO_TEST ?= $(GO) test

# make check has vetted the tests. Those with servers mostly wait, so more of them run at once than there are cores.
# But each keeps servers and writers busy while it waits, so more than this slows all of them down.
TEST     = OUTBOX_TEST_RACE=$(RACE) GORACE=atexit_sleep_ms=0 $(GO_TEST) -vet=off -timeout $(TEST_TIMEOUT) -p $(PACKAGES_AT_ONCE) -parallel $(TESTS_AT_ONCE) $(ARGS)
PACKAGES_AT_ONCE ?= $$(getconf _NPROCESSORS_ONLN)
TESTS_AT_ONCE    ?= 6

# The quick tier has the product's packages without test/slow.txt, and test/quick.txt. The longest packages begin first.
listed       = '^($(shell awk '/^\./ { printf "%s%s", separator, $$2; separator = "|" }' $(1)))$$'
PRODUCT      = ./router/kafka ./internal/pruner/prune ./replication/... $$($(GO) list ./... | grep -v /test/)
QUICK_SUITES = $(shell awk '/^\./ && !seen[$$1]++ { print $$1 }' test/quick.txt)
SUITES       = ./test/recovery ./test/compat ./test/exactlyonce ./test/e2e ./test/upgrade ./test/deploy ./test/...

# The suites need -count=1, because Go's test cache does not see changes to the programs that they build.
# A failure does not stop the later commands, so that one run reports all of them.
# The short packages of make test leave more idle time, so one more of them runs at once.
.PHONY: test
test: PACKAGES_AT_ONCE = $$(($$(getconf _NPROCESSORS_ONLN) + 1))
test: tools ## Test every feature against real servers; RACE=1 adds the race detector
	@OUTBOX_TEST_RACE=$(RACE) $(GO) run ./test/prepare
	@status=0; \
	$(TEST) $(if $(RACE),-race) -skip $(call listed,test/slow.txt) $(PRODUCT) || status=1; \
	$(TEST) -count=1 -run $(call listed,test/quick.txt) $(QUICK_SUITES) || status=1; \
	exit $$status

.PHONY: test-all
test-all: tools ## Run all tests, also those with the real Debezium, earlier releases and packages
	@OUTBOX_TEST_RACE=$(RACE) $(GO) run ./test/prepare -slow
	@status=0; \
	$(TEST) $(if $(RACE),-race) $(PRODUCT) || status=1; \
	$(TEST) -count=1 $(SUITES) || status=1; \
	for module in test/deploy/lint test/libraries; do (cd $$module && $(TEST) ./...) || status=1; done; \
	exit $$status

.PHONY: docs
docs: ## Regenerate the generated parts of docs/ and deploy/
	$(GO) test -p 1 ./cmd/outbox-relay ./cmd/outbox-pruner -run TestMetricsDocument -count=1 -args -update
	$(GO) test ./test/deploy -run TestPrometheusRule -count=1 -args -update
	$(GO) test ./test/docs -run TestConfigurationReference -count=1 -args -update
	$(GO) test ./internal/config/debezium -run TestDocument -count=1 -args -update

.PHONY: compat
compat: tools ## Compare with the real Debezium only, byte for byte
	$(GO) test -p 1 -count=1 -timeout $(TEST_TIMEOUT) ./test/golden ./test/compat/...

.PHONY: releases
releases: tools ## Compare the programs with those of earlier releases, on every named database state
	$(GO_TEST) -count=1 -timeout $(TEST_TIMEOUT) -run ReleasesOnNamedStates ./test/agreement -release.all $(ARGS)

.PHONY: patroni
patroni: ## Run failovers on two real Patroni nodes; needs postgresql-18 or micromamba, and installs the rest
	@bash .ci/setup patroni
	OUTBOX_TEST_PATRONI=1 $(GO) test -count=1 -timeout 40m -parallel 3 $(ARGS) ./test/patroni

.PHONY: partitions
partitions: ## Drop packets between the programs and the servers, in network namespaces; needs root
	@[ "$$(id -u)" -ne 0 ] || bash .ci/setup partitions
	OUTBOX_TEST_PARTITIONS=1 $(GO) test -v -count=1 -timeout 40m -parallel 10 ./test/partitions $(ARGS)

.PHONY: brokers
brokers: tools ## Run delivery, dead letters, -verify and exactly-once against older Kafka releases
	OUTBOX_TEST_BROKERS=1 $(GO) test -count=1 -timeout $(TEST_TIMEOUT) -parallel 3 $(ARGS) ./test/brokers

.PHONY: check
check: lint ## Lint, check formatting, and type-check all code with go vet
	@unformatted=$$(gofmt -l .); [ -z "$$unformatted" ] || { printf 'not formatted by gofmt:\n%s\n' "$$unformatted" >&2; exit 1; }
	$(GO) vet ./...

.PHONY: lint
lint: ## Run golangci-lint on the code added or changed since the commit named in .golangci.yml
	$(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION) run
	cd test/deploy/lint && $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION) run
	cd test/libraries && $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION) run

.PHONY: quickstart
quickstart: ## Run a demo on temporary servers; ARGS=-once for a short verified run, ARGS=-mode=polling without a slot
	@$(GO) build -o bin/quickstart ./examples/quickstart
	@bin/quickstart $(ARGS)

.PHONY: bench
bench: ## Measure the relay beside pg_recvlogical (and Debezium) on servers of its own; QUICK=1 in minutes
	$(GO) run ./test/bench $(if $(QUICK),-quick) $(ARGS)

.PHONY: soak
soak: tools ## Run ROUNDS of random faults, starting from SEED; a failing round prints its seed
	$(GO) run ./test/soak -rounds $(or $(ROUNDS),15) -seed $(or $(SEED),0) $(ARGS)

.PHONY: microbench
microbench: ## Run the benchmarks of single packages, with allocations
	$(GO) test -run '^$$' -bench . -benchmem $(ARGS) $$($(GO) list ./... | grep -v /test/)

.PHONY: fuzz
fuzz: ## Run every fuzz target for 30 seconds
	@set -e; for pkg in $$($(GO) list ./...); do \
		for target in $$($(GO) test -list '^Fuzz' "$$pkg" | grep '^Fuzz' || true); do \
			echo "$$pkg $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime 30s "$$pkg"; \
		done; \
	done

.PHONY: clean
clean: ## Remove bin/ and dist/
	rm -rf bin dist
