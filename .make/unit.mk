##@ Longer unit tests

ENGINE_TESTS = '$(LANCEMASTER_PYTHON)' -B -m pytest -q -p no:cacheprovider --numprocesses auto --maxprocesses 8 internal/worker/engine

# The race detector has nothing to find in packages that start no goroutine. It crashes when
# two processors fire timers of one bubble of testing/synctest (golang/go#78156), so packages with long bubbles get one
# processor. It finds the same races there: it goes by what happens before what.
NO_GOROUTINES := job|job/.*|lance|lance/datafile|test/archtest
LONG_BUBBLES := cluster/members|cluster/raftnode|cluster/term|leader/dispatch|leader/upkeep|test/testcluster

.PHONY: race
race: PACKAGES ?= ./internal/...
race: export CGO_ENABLED := 1
race: export GOGC := 400
# More random rounds of the same code rarely show another race, and are slow here. `make test-full` has them.
race: override GOFLAGS += -short
race: pylance ## Run the short Go tests under the race detector; PACKAGES=patterns (gcc)
	packages=$$($(GO) list $(PACKAGES) | grep -vE 'internal/($(NO_GOROUTINES))$$'); \
	long=$$(grep -E '/($(LONG_BUBBLES))$$' <<<"$$packages" || true); rest=$$(grep -vE '/($(LONG_BUBBLES))$$' <<<"$$packages" || true); \
	[ -z "$$rest" ] || $(GO) test -race -p 4 -parallel 8 -timeout 10m $$rest; \
	[ -z "$$long" ] || $(GO) test -race -p 4 -parallel 8 -timeout 10m -exec 'env GOMAXPROCS=1' $$long

.PHONY: engine-test
engine-test: pytest ## Run all tests of the engine, with Lance's own random training
	$(ENGINE_TESTS)

.PHONY: engine-long
engine-long: pytest ## Run those that `make test` leaves out, with seeded training
	$(ENGINE_TESTS) --long

# A build that is a feature level ahead, as rolling upgrades are tested with.
.PHONY: nextlevel
nextlevel: ## Test the journal's next feature level
	$(GO) vet -tags nextlevel ./internal/... ./cmd/...
	$(GO) test -tags nextlevel -timeout 8m ./internal/job/... ./internal/state/...

.PHONY: test-full
test-full: pylance ## Run the Go tests with all of their random rounds; SEED=n
	$(GO) test -count=1 -p 4 -parallel 8 -timeout 15m ./...

.PHONY: fuzz
fuzz: ## Run every fuzz target; FOR=10s
	@GO='$(GO)' bash internal/test/fuzz.sh '$(or $(FOR),10s)'
