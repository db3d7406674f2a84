# lancemaster needs Go and make to build, and Python to test and run the demo. `make help` lists the targets, and
# docs/contributing/README.md says which to use when. The scripts that build, lint and release are in .make/.

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-builtin-rules

GO ?= go
BIN := $(CURDIR)/bin
# The programs are static. Tests and checks build the same way, so that the Go tool compiles everything once.
export CGO_ENABLED := 0
# Without paths in what is compiled, clones in different folders and the wheel's build share Go's cache.
override GOFLAGS := -trimpath $(filter-out -trimpath,$(or $(GOFLAGS),$(shell $(GO) env GOFLAGS 2>/dev/null)))
export GOFLAGS
# A master without credentials would ask the cloud's metadata address for some.
export AWS_EC2_METADATA_DISABLED := true

VERSION := $(shell sed -n 's/^var Version = "\(.*\)"$$/\1/p' internal/config/version.go)
# Linker flags for a build that is to report another version than its source holds.
STAMP = -ldflags '-X github.com/lancemaster/lancemaster/internal/config.Version=$(1)'

# The Python that builds indexes. Unless LANCEMASTER_PYTHON names one with pylance, it is made in bin/.
LANCEMASTER_PYTHON ?= $(BIN)/python/bin/python3
export LANCEMASTER_PYTHON
# A test that needs it fails without it, instead of being skipped.
export LANCEMASTER_NEED_PYLANCE := 1
PIP_INSTALL = '$(LANCEMASTER_PYTHON)' -m pip install --quiet --disable-pip-version-check

# The Python releases of LanceDB that were measured, one for each version of Lance.
LANCEDB_RELEASES := $(shell ls internal/test/compatibility/measured | sed -n 's/^lancedb-\(.*\)\.json$$/\1/p' | sort -V)
# The clients of LanceDB that are tested.
LANCEDB_PYTHON := $(lastword $(LANCEDB_RELEASES))
LANCEDB_NODE := 0.40.0

# The fault suites and fuzzing: RUN=regexp chooses tests, SEED=n repeats a run's choices, FOR=30m is how long the random
# mix, the seeded runs or each fuzz target goes on.
RUN ?= ^Test(Mix|Life|Disk|Net)
SEED ?=
FOR ?=
FAULTS = LANCEMASTER_BIN='$(BIN)' LANCEMASTER_FAULTS_SEED='$(SEED)' LANCEMASTER_FAULTS_TIME='$(or $(FOR),$(1))' \
	$(GO) test -count=1 -v -timeout $(if $(FOR),24h,15m)

.PHONY: help
help:
	@echo 'usage: make TARGET [OPTION=value]. What a target needs beside Go and Python is in parentheses.'
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

# Tools are built from modules that pin them, so that the product's go.sum stays small and every machine runs the same.
# `go tool` keeps the linked program in Go's cache, so a new clone only copies it.
TOOL = mkdir -p '$(@D)'; program=$$(GOOS= GOARCH= $(GO) -C $(<D) tool -n $(@F)); install "$$program" '$@'
$(BIN)/tools/golangci-lint: .ci/tools/go.mod .ci/tools/go.sum
	$(TOOL)
$(BIN)/tools/actionlint: .ci/actionlint/go.mod .ci/actionlint/go.sum
	$(TOOL)
$(BIN)/tools/cyclonedx-gomod $(BIN)/tools/govulncheck: .ci/releasetools/go.mod .ci/releasetools/go.sum
	$(TOOL)
$(BIN)/tools/versitygw: .ci/s3server/go.mod .ci/s3server/go.sum
	$(TOOL)

# These are taken from conda-forge, since they take long to build.
KUBE := $(BIN)/kubernetes
$(KUBE)/done: .ci/kubernetes-tools.txt .make/conda_install.py
	python3 -m venv --clear '$(BIN)/rattler'
	'$(BIN)/rattler/bin/pip' install --quiet --disable-pip-version-check py-rattler==0.30.0
	'$(BIN)/rattler/bin/python3' .make/conda_install.py '$<' '$(@D)'
	touch '$@'

##@ Build and run

.PHONY: build
build: ## Build bin/lancemaster and bin/lanceworker-stub
	@GO='$(GO)' bash .make/compile.sh ./cmd/lancemaster ./cmd/lanceworker-stub
	$(GO) build -o '$(BIN)/' ./cmd/lancemaster ./cmd/lanceworker-stub

.PHONY: pylance
pylance: ## Install the pinned pylance into bin/python, for the demo and the tests
ifeq ($(LANCEMASTER_PYTHON),$(BIN)/python/bin/python3)
	@bash deploy/demo/python.sh '$(BIN)/python'
endif

.PHONY: pytest
pytest: pylance
	@'$(LANCEMASTER_PYTHON)' -c 'import numpy, pytest, xdist' 2>/dev/null || $(PIP_INSTALL) numpy pytest==9.2.0 pytest-xdist==3.9.0

DEMO_CLIENT := $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)

.PHONY: demo
demo: ## Speed up a small LanceDB application with learn and run
	@$(MAKE) --no-print-directory --silent -j3 build pylance '$(DEMO_CLIENT)/done'
	@LANCEDB_ENV='$(DEMO_CLIENT)' bash deploy/demo/demo.sh

.PHONY: demo-cluster
demo-cluster: build ## Start three masters and the stub, end a job NOT_COMMITTED, and kill the leader (curl)
	@bash deploy/demo/cluster.sh

.PHONY: demo-outcomes
demo-outcomes: build pylance ## Show a rejected build and a check, then each outcome of a job with a simulated backend
	@bash deploy/demo/quality.sh
	@bash deploy/demo/outcomes.sh

.PHONY: generate
generate: ## Regenerate gen-go/ from idl/ (thrift-compiler 0.17.0)
	@GO='$(GO)' bash .make/generate.sh write

.PHONY: docs-generate
docs-generate: build ## Regenerate the reference of commands and configuration keys
	$(GO) test ./internal/cli ./internal/cli/stubcli -run TestTheReferenceIsCurrent -count=1 -rewrite
	$(GO) test ./internal/config -run TestTheFilesMadeFromTheKeysAreCurrent -count=1 -rewrite
	$(GO) test ./internal/job -run TestSettingsPage -count=1 -rewrite

.PHONY: repin
repin: pytest ## Regenerate all that follows from the pinned pylance; LANCEDB_PYTHON=release adds the LanceDB that has its Lance (npm)
	REWRITE=1 '$(LANCEMASTER_PYTHON)' -B -m pytest -q -p no:cacheprovider internal/worker/engine/tests/test_formats.py
	$(MAKE) compatibility
	$(MAKE) docs-generate
	$(GO) test -short ./internal/cli ./internal/cli/flow -run TestGolden -count=1 -rewrite

.PHONY: manifests
manifests: $(KUBE)/done ## Regenerate deploy/kubernetes from the Helm chart (conda-forge)
	@PATH='$(KUBE)/bin':"$$PATH" bash .make/manifests.sh write $(VERSION)

.PHONY: version
version: ## Print the version of this source tree
	@echo $(VERSION)

.PHONY: clean
clean: ## Remove bin/ and dist/
	rm -rf '$(BIN)' dist

##@ Lint

.PHONY: lint
lint: lint-go lint-generated lint-python lint-shell lint-js lint-workflows ## Run all of the linters below

.PHONY: lint-go
lint-go: $(BIN)/tools/golangci-lint ## golangci-lint and gofmt, for every module, build tag and operating system
	@unformatted=$$(gofmt -l .); [ -z "$$unformatted" ] || { printf 'run gofmt -w on:\n%s\n' "$$unformatted" >&2; exit 1; }
	@GO='$(GO)' bash .make/lint-go.sh '$<'

.PHONY: lint-generated
lint-generated: ## Check that gen-go/ is up to date (thrift-compiler 0.17.0)
	@GO='$(GO)' bash .make/generate.sh check

.PHONY: lint-python
lint-python: python-linters ## ruff, mypy and import-linter
	'$(LANCEMASTER_PYTHON)' -m ruff check
	'$(LANCEMASTER_PYTHON)' -m ruff format --check
	'$(LANCEMASTER_PYTHON)' -m mypy
	PYTHONPATH=internal/worker '$(LANCEMASTER_PYTHON)' -B -c 'from importlinter import cli; cli.lint_imports_command()' --no-cache

.PHONY: python-linters
python-linters: pytest
	$(PIP_INSTALL) ruff==0.17.8 mypy==2.5.0 import-linter==2.18

.PHONY: lint-shell
lint-shell: ## ShellCheck (shellcheck)
	@bash .make/lint-shell.sh

# ESLint's configuration is copied beside the packages that it imports.
.PHONY: lint-js
lint-js: $(BIN)/jslint/done ## ESLint and TypeScript's type checker (npm)
	'$(BIN)/jslint/node_modules/.bin/eslint' --config '$(BIN)/jslint/eslint.config.mjs' --max-warnings 0 .
	'$(BIN)/jslint/node_modules/.bin/tsc' --project .ci/jslint
$(BIN)/jslint/done: $(addprefix .ci/jslint/,package.json package-lock.json eslint.config.mjs)
	mkdir -p '$(@D)' && cp $^ '$(@D)/'
	npm ci --loglevel error --no-audit --no-fund --ignore-scripts --prefix '$(@D)'
	touch '$@'

.PHONY: lint-workflows
lint-workflows: $(BIN)/tools/actionlint ## actionlint
	'$<' .github/workflows/*.yml

##@ Unit tests

ENGINE_TESTS = '$(LANCEMASTER_PYTHON)' -B -m pytest -q -p no:cacheprovider --numprocesses auto --maxprocesses 8 internal/worker/engine

.PHONY: test
test: pytest ## Run the short unit tests, Go and Python
	@$(MAKE) --no-print-directory --keep-going --jobs=2 test-go test-python

# The tests wait for elections and the disk much more than they work, so more run at once than there are processors.
# Property tests draw the same cases each time here, and new ones in `make race` and `make nextlevel`. `make lint` runs vet.
.PHONY: test-go
test-go: pylance ## Only those of Go
	RAPID_SEED=1 GOGC=400 $(GO) test -vet=off -short -p 4 -parallel 8 -timeout 10m ./...

.PHONY: test-python
test-python: pytest ## Only those of the engine
	$(ENGINE_TESTS) --short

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
race: pylance ## Run them under the race detector; PACKAGES=patterns (gcc)
	packages=$$($(GO) list $(PACKAGES) | grep -vE 'internal/($(NO_GOROUTINES))$$'); \
	long=$$(grep -E '/($(LONG_BUBBLES))$$' <<<"$$packages" || true); rest=$$(grep -vE '/($(LONG_BUBBLES))$$' <<<"$$packages" || true); \
	[ -z "$$rest" ] || $(GO) test -race -p 4 -parallel 8 -timeout 10m $$rest; \
	[ -z "$$long" ] || $(GO) test -race -p 4 -parallel 8 -timeout 10m -exec 'env GOMAXPROCS=1' $$long

.PHONY: engine-test
engine-test: pytest ## Run all tests of the engine, with Lance's own random training
	$(ENGINE_TESTS)

# A build that is a feature level ahead, as rolling upgrades are tested with.
.PHONY: nextlevel
nextlevel: ## Test the journal's next feature level
	$(GO) vet -tags nextlevel ./internal/... ./cmd/...
	$(GO) test -tags nextlevel -timeout 8m ./internal/job/... ./internal/state/...

.PHONY: test-full
test-full: pylance ## Run the Go tests with all of their random rounds, and new seeds
	$(GO) test -count=1 -p 4 -parallel 8 -timeout 15m ./...

.PHONY: fuzz
fuzz: ## Run every fuzz target; FOR=10s
	@GO='$(GO)' bash internal/test/fuzz.sh '$(or $(FOR),10s)'

##@ Integration tests

HISTORY_CLIENTS := $(addprefix $(BIN)/twins/lancedb-,$(LANCEDB_PYTHON) 0.41.0 0.33.0 0.30.0)

# Nothing in them depends on how a vector index was trained.
.PHONY: smoke smoke-run smoke-twin smoke-histories smoke-erasures
smoke: smoke-run smoke-twin smoke-histories smoke-erasures ## One real `lancemaster run`, one twin history, some repairs and erasures, as the gate runs them
smoke-run: build pylance
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -timeout 10m -run '^TestRun$$/^files$$' ./internal/test/real/
smoke-twin: build pylance $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done
	'$(LANCEMASTER_PYTHON)' internal/test/twins/twins.py '$(BIN)/lancemaster' '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)' --seed 3 --only '^narrow-'
smoke-histories: hypothesis $(HISTORY_CLIENTS:=/done)
	$(HISTORIES) $(HISTORY_CLIENTS) --file internal/test/histories/smoke.txt --keep-going
smoke-erasures: pylance $(HISTORY_CLIENTS:=/done)
	$(ERASURES) --seed 1 --count 8

.PHONY: e2e
e2e: build ## One master with scripted backends
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags e2e -count=1 -timeout 10m ./internal/test/e2e/

.PHONY: real
real: build pylance $(BIN)/tools/versitygw ## Masters and workers that build indexes, on disk and on S3
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -v -parallel 3 -timeout 20m -skip '^TestKills$$' ./internal/test/real/

# The versions of LanceDB that the applications of the twins use.
TWINS := $(addprefix $(BIN)/twins/lancedb-,$(LANCEDB_PYTHON) 0.30.0 $(if $(LONG),0.33.0 0.25.3 0.21.2))

.PHONY: twins
twins: build pylance $(TWINS:=/done) ## Maintained tables against untouched copies; SEED=n, EPOCHS=n, PAUSE=s, ONLY=regexp, LONG=1
	'$(LANCEMASTER_PYTHON)' internal/test/twins/twins.py '$(BIN)/lancemaster' $(TWINS) \
		--epochs $(or $(EPOCHS),$(if $(LONG),2,1)) --pause $(or $(PAUSE),$(if $(LONG),0.5,0)) $(if $(SEED),--seed $(SEED)) --only '$(ONLY)'

.PHONY: repairs
repairs: build pylance $(TWINS:=/done) ## Repaired tables against untouched copies, in releases of LanceDB; LONG=1
	for twin in $(TWINS); do LANCEDB_LOG=error "$$twin/bin/python3" internal/test/twins/repairs.py '$(BIN)/lancemaster' '$(LANCEMASTER_PYTHON)'; done

HYPOTHESIS := 6.179.0
HISTORIES = '$(LANCEMASTER_PYTHON)' -B internal/test/histories/histories.py

.PHONY: histories hypothesis
histories: hypothesis $(HISTORY_CLIENTS:=/done) ## Random writes, jobs, damage, repair and undo against a model; N=200, SEED=n, ENGINE=revision, REPLAY=steps, KEEP_GOING=1, SHRINK=1, VERBOSE=1
	@$(HISTORIES) $(HISTORY_CLIENTS) --engine '$(ENGINE)' --replay '$(REPLAY)' $(if $(N),--count $(N)) $(if $(SEED),--seed $(SEED)) \
		$(if $(KEEP_GOING),--keep-going) $(if $(SHRINK),--shrink) $(if $(VERBOSE),--verbose)
hypothesis: pytest
	@'$(LANCEMASTER_PYTHON)' -c 'import hypothesis as h; assert h.__version__ == "$(HYPOTHESIS)"' 2>/dev/null || $(PIP_INSTALL) hypothesis==$(HYPOTHESIS)

ERASURES = PYTHONPATH=internal/test/histories '$(LANCEMASTER_PYTHON)' -B internal/test/erasure/erasures.py $(HISTORY_CLIENTS)

.PHONY: erasures
erasures: pylance $(HISTORY_CLIENTS:=/done) ## Erase after random histories, and decode every file; N=200, SEED=n
	$(ERASURES) $(if $(N),--count $(N)) $(if $(SEED),--seed $(SEED))

MEASURED := $(addprefix $(BIN)/twins/lancedb-,$(sort $(LANCEDB_RELEASES) $(LANCEDB_PYTHON)))
# Those whose builds of full-text indexes a table's history must tell from their optimizes.
TEXT_CLIENTS := $(filter $(BIN)/twins/lancedb-0.3% $(BIN)/twins/lancedb-0.4%,$(MEASURED))
# The Node clients whose Lance none of those has. The others are only identified, so that users can name them.
MEASURED += $(addprefix $(BIN)/twins/,vectordb-0.4.20 node-0.15.0)
IDENTIFIED := 0.18.2 0.21.3 0.22.3 0.23.0 0.26.2 0.27.0 0.27.2 0.29.0 0.30.0 0.31.0 0.33.0 0.37.1 0.38.0 0.39.0 $(LANCEDB_NODE)
IDENTIFIED := $(addprefix $(BIN)/twins/node-,$(IDENTIFIED))

.PHONY: compatibility
compatibility: pylance $(MEASURED:=/done) $(IDENTIFIED:=/done) ## Measure what harms each LanceDB release, and generate the table of it; ONLY=regexp, VERBOSE=1 (npm)
	GO='$(GO)' '$(LANCEMASTER_PYTHON)' internal/test/compatibility/measure.py $(MEASURED) --identify $(IDENTIFIED) --only '$(ONLY)' $(if $(VERBOSE),--verbose)
	$(if $(ONLY),,LANCEMASTER_CLIENTS='$(abspath $(TEXT_CLIENTS))' $(GO) test ./internal/lance -run TestClients -count=1)
	$(GO) test ./internal/job -run 'TestCompatibilityPage|TestIndexTypesPage' -count=1 -rewrite

# Some old releases hang at random, so only a sample must give the shipped findings every time.
.PHONY: compatibility-sample
compatibility-sample: ## Check that two releases still give the findings of that table, and that guarded jobs do no harm (npm)
	$(MAKE) compatibility MEASURED='$(BIN)/twins/lancedb-0.37.1 $(BIN)/twins/node-0.15.0 $(BIN)/twins/lancedb-0.15.0' IDENTIFIED= \
		ONLY='0.37.1 (BTREE|IVF_SQ|repair|undo|handles|plans)|0.15.0 guards (BTREE|INVERTED)|node-0.15.0 (TABLE|IVF_FLAT)$$$$'
	git diff --exit-code -- '*/compatibility.json' '*/plans.json'

.PHONY: compatibility-clients
compatibility-clients: ## Check that guarded jobs do the newest clients no harm, and that their plan logs are read (npm)
	$(MAKE) compatibility MEASURED='$(BIN)/twins/lancedb-$(LANCEDB_PYTHON) $(BIN)/twins/node-$(LANCEDB_NODE)' IDENTIFIED= \
		ONLY='guards|handles|plans'

$(BIN)/twins/lancedb-%/done:
	@echo 'Installing lancedb $* into $(@D:$(CURDIR)/%=%) (once)'
	python3 -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check --no-compile lancedb==$* numpy $(if $(filter 0.21.%,$*),pandas) $(if $(filter 0.15.%,$*),pandas "pyarrow<19")
	touch '$@'

NPM_INSTALL = npm install --silent --no-audit --no-fund --ignore-scripts --prefix '$(@D)'
$(BIN)/twins/node-%/done:
	$(NPM_INSTALL) @lancedb/lancedb@$*
	touch '$@'
$(BIN)/twins/vectordb-%/done:
	$(NPM_INSTALL) vectordb@$*
	touch '$@'

# Each library has an environment of its own, since they need different versions of LanceDB.
APPLICATIONS := vectordb-0.4.20 $(addprefix node-,0.15.0 0.22.3 0.26.2 $(LANCEDB_NODE))
APPLICATIONS += $(basename $(notdir $(wildcard internal/test/applications/requirements/*)))

.PHONY: applications
applications: build pylance $(APPLICATIONS:%=$(BIN)/applications/%/done) ## Real applications on maintained tables, beside untouched ones and a cron job, and under learn; ONLY=regexp (npm)
	LANCE_LOG=error '$(LANCEMASTER_PYTHON)' -B internal/test/applications/applications.py '$(BIN)/lancemaster' '$(BIN)/applications' --only '$(ONLY)'
$(BIN)/applications/%/done: internal/test/applications/requirements/%.txt
	python3 -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check --no-compile --requirement '$<'
	touch '$@'
$(BIN)/applications/%/done: internal/test/applications/requirements/%.npm
	rm -rf '$(@D)'
	npm install --silent --no-audit --no-fund --ignore-scripts --legacy-peer-deps --prefix '$(@D)' $$(cat '$<')
	touch '$@'
$(BIN)/applications/node-%/done:
	npm install --silent --no-audit --no-fund --ignore-scripts --prefix '$(@D)' @lancedb/lancedb@$*
	touch '$@'
$(BIN)/applications/vectordb-%/done:
	npm install --silent --no-audit --no-fund --ignore-scripts --prefix '$(@D)' vectordb@$*
	touch '$@'

# The releases whose programs must keep working. They are built from the history, so a shallow clone will not do.
COMMIT_0.1.0 := 0d1a8c6
COMMIT_0.2.0 := dc7a447
COMMIT_0.3.0 := 7db2d446
COMMIT_0.4.0 := d4e616b0
COMMIT_0.5.0 := 6dc73408
COMMIT_0.6.0 := ba2c56a1
RELEASES := 0.1.0 0.2.0 0.3.0 0.4.0 0.5.0 0.6.0

# All but the first have workers, which get the pylance that their release pinned.
RELEASED := $(RELEASES:%=$(BIN)/releases/%/lancemaster) $(patsubst %,$(BIN)/releases/%/python/pylance,$(filter-out 0.1.0,$(RELEASES)))
RELEASE_SOURCE = git cat-file -e '$(COMMIT_$*)^{commit}' || { echo 'release $* is not in this clone; get it with: git fetch --unshallow' >&2; exit 1; }; \
	source=$$(mktemp -d); trap 'rm -r "$$source"' EXIT; git archive '$(COMMIT_$*)' | tar -x -C "$$source"; cd "$$source"

.PHONY: releases
releases: build pylance $(BIN)/tools/versitygw $(RELEASED) ## Upgrades from earlier releases, and their clients; ONLY=regexp (full git history)
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags programs -count=1 -parallel 3 -timeout 15m -run '^TestPrograms.*$(ONLY)' ./internal/test/release/
$(BIN)/releases/%/lancemaster:
	@$(RELEASE_SOURCE); $(GO) build -buildvcs=false $(call STAMP,$*) -o '$(@D)/' ./cmd/...
$(BIN)/releases/%/python/pylance:
	@$(RELEASE_SOURCE); bash deploy/demo/python.sh '$(@D)'

# The runner is built, since `go run` would change the PATH of the examples.
.PHONY: docs-test readme
docs-test: build pylance $(BIN)/tools/versitygw ## The examples in the README and the manual; PAGES=files, REWRITE=1 updates their output (curl, jq)
	$(GO) build -o '$(BIN)/docs' ./internal/test/docs
	'$(BIN)/docs' -tmp "$${TMPDIR:-}" $(if $(REWRITE),-rewrite) $(PAGES)
readme: docs-test

.PHONY: demo-test
demo-test: build pylance $(DEMO_CLIENT)/done ## The length and the content of `make demo`
	@bash internal/test/deploy/demo.sh

.PHONY: lancedb
lancedb: build pylance $(BIN)/tools/versitygw $(BIN)/lancedb/$(LANCEDB_PYTHON)-$(LANCEDB_NODE) ## LanceDB's Python and TypeScript clients (npm)
	cp internal/test/real/clients.mjs '$(BIN)/lancedb/'
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_LANCEDB='$(BIN)/lancedb' $(GO) test -tags real -count=1 -v -timeout 10m -run '^TestLanceDBClients$$' ./internal/test/real/
$(BIN)/lancedb/$(LANCEDB_PYTHON)-$(LANCEDB_NODE):
	rm -rf '$(BIN)/lancedb'
	python3 -m venv '$(BIN)/lancedb'
	'$(BIN)/lancedb/bin/pip' install -q lancedb==$(LANCEDB_PYTHON) pylance
	npm install --silent --no-audit --no-fund --prefix '$(BIN)/lancedb' @lancedb/lancedb@$(LANCEDB_NODE)
	touch '$@'

AXE := 4.14.1

.PHONY: browser
browser: build pylance $(BIN)/tools/versitygw $(BIN)/axe/$(AXE) ## The web UI; SCREENSHOTS=folder keeps screenshots (chromium, npm)
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_AXE='$(BIN)/axe/node_modules/axe-core/axe.min.js' LANCEMASTER_SCREENSHOTS='$(if $(SCREENSHOTS),$(abspath $(SCREENSHOTS)))' \
		$(GO) test -tags real -count=1 -v -timeout 10m -run '^TestBrowser$$' ./internal/test/real/
$(BIN)/axe/$(AXE):
	npm install --silent --no-audit --no-fund --prefix '$(BIN)/axe' axe-core@$(AXE)
	touch '$@'

.PHONY: screenshots
screenshots: ## Retake the screenshots in docs/images (chromium, npm)
	mkdir -p '$(BIN)/screenshots' docs/images
	$(MAKE) browser SCREENSHOTS='$(BIN)/screenshots'
	cd '$(BIN)/screenshots' && cp home.png table.png '$(CURDIR)/docs/images/'

AZURITE := 3.37.0

.PHONY: azure
azure: build pylance $(BIN)/azurite/$(AZURITE) ## Tables in Azure Blob Storage, on Azurite (npm)
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_AZURITE='$(BIN)/azurite/node_modules/.bin/azurite-blob' $(GO) test -tags real -count=1 -v -timeout 10m -run '^TestAzure$$' ./internal/test/real/
$(BIN)/azurite/$(AZURITE):
	rm -rf '$(BIN)/azurite'
	npm install --silent --no-audit --no-fund --prefix '$(BIN)/azurite' azurite@$(AZURITE)
	touch '$@'

RAY := 2.61.0

.PHONY: ray
ray: build pylance $(BIN)/tools/versitygw $(BIN)/ray/$(RAY) ## Distributed builds on Ray
	'$(BIN)/ray/bin/python3' -m pytest -q internal/worker/engine/tests/test_spread.py
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_RAY='$(BIN)/ray/bin/python3' $(GO) test -tags real -count=1 -v -timeout 10m -run '^TestRay$$' ./internal/test/real/
$(BIN)/ray/$(RAY): internal/job/readers/pylance.txt
	bash deploy/demo/python.sh '$(BIN)/ray'
	'$(BIN)/ray/bin/pip' install -q ray==$(RAY) pytest
	touch '$@'

.PHONY: interop
interop: build ## Thrift interoperability with Python (thrift-compiler, python3-thrift)
	@GO='$(GO)' bash internal/test/interop/run.sh

# Modules of their own, since what they test against needs many others.
.PHONY: contracts
contracts: ## Kubernetes and Compose files against their schemas; the Doris refresher against a MySQL listener
	for module in k8stest doristest; do $(GO) -C internal/test/$$module test -count=1 ./...; done

##@ New releases of Lance

.PHONY: qualify
qualify: pylance ## Check whether a pylance can become the pinned one; PYLANCE=version (default: the newest), STEPS=regexp (Linux, git, npm)
	@version=$(or $(PYLANCE),$$(bash .make/newest.sh pylance)); bash .ci/qualify pylance "$$version"

.PHONY: qualify-lancedb
qualify-lancedb: pylance ## Check the newest LanceDB clients against the pinned pylance; STEPS=regexp (Linux, git, npm)
	@python=$$(bash .make/newest.sh lancedb); node=$$(npm view @lancedb/lancedb version); bash .ci/qualify lancedb "$$python" "$$node"

##@ Fault injection

# The second program is a feature level ahead. The tests open state files of both, so they are of the next level too.
.PHONY: faults
faults: build ## Real masters under process, disk and network faults; RUN=regexp, SEED=n, FOR=30m (root, strace, ip, nft)
	$(GO) build -tags nextlevel $(call STAMP,$(VERSION)+nextlevel) -o '$(BIN)/nextlevel/' ./cmd/lancemaster
	$(call FAULTS) -tags 'faults nextlevel' -parallel 3 -run '$(RUN)' ./internal/test/faults/

.PHONY: faults-seeded
faults-seeded: ## Simulated clusters in virtual time; SEED=n, FOR=30m
	$(call FAULTS,2m) -run '^TestSeeded$$' ./internal/test/testcluster/

# Trials: N=40 is how many jobs there are, SEED=n repeats a run's choices.
.PHONY: trials
trials: build pylance $(BIN)/tools/versitygw ## Kill workers and masters during builds, and check every outcome; N=40, SEED=n
	@LANCEMASTER_BIN='$(BIN)' LANCEMASTER_TRIALS='$(or $(N),40)' LANCEMASTER_TRIALS_SEED='$(SEED)' \
		$(GO) test -tags real -count=1 -v -timeout 24h -run '^Test(Kills|Trials)$$' ./internal/test/real/ | tee '$(BIN)/trials.log'
	@grep '^trials: .* passed' '$(BIN)/trials.log'

# The trial of upkeep: MINUTES=3 is how long it goes on, SEED=n repeats a run's choices.
.PHONY: upkeep-trial
upkeep-trial: build pylance $(BIN)/tools/versitygw ## Kill workers and masters during maintenance of 20 busy tables; MINUTES=3, SEED=n
	@LANCEMASTER_BIN='$(BIN)' LANCEMASTER_UPKEEP_TRIAL='$(or $(MINUTES),3)' LANCEMASTER_UPKEEP_TRIAL_SEED='$(SEED)' \
		$(GO) test -tags real -count=1 -v -timeout 24h -run '^TestUpkeepTrial$$' ./internal/test/real/ | tee '$(BIN)/upkeep-trial.log'
	@grep '^upkeep trial: .* passed' '$(BIN)/upkeep-trial.log'

.PHONY: powercut
powercut: build pytest $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Cut the power under runs, and under an application; CUTS=200, SEED=n (root, loop devices, mkfs.ext4, strace)
	'$(LANCEMASTER_PYTHON)' -m pytest -q internal/worker/engine/tests/traced.py
	'$(LANCEMASTER_PYTHON)' -B internal/test/powercut/powercut.py '$(BIN)/lancemaster' --cuts $(or $(CUTS),200) $(if $(SEED),--seed $(SEED))
	'$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/bin/python3' -B internal/test/powercut/crash.py '$(BIN)/lancemaster' '$(LANCEMASTER_PYTHON)' \
		--cuts $(or $(CUTS),200) $(if $(SEED),--seed $(SEED))

.PHONY: model
model: ## Model-check the dispatch and commit protocols, and that each guard is needed (spin, gcc)
	@bash docs/contributing/model/run.sh
	@bash docs/contributing/model/guards.sh

.PHONY: model-full
model-full: ## Check the guards with the bounds of the full model (spin, gcc)
	@MODEL_FULL=1 bash docs/contributing/model/guards.sh

##@ Benchmarks

.PHONY: bench
bench: build pylance $(BIN)/tools/versitygw $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Speed, memory and requests against baselines; ONLY=regexp, SCALE=0.1 (etcd)
	@GO='$(GO)' LANCEMASTER_BIN='$(BIN)' LANCEMASTER_LANCEDB_PYTHON='$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/bin/python3' \
		LANCEMASTER_BENCH_SCALE='$(or $(SCALE),1)' bash internal/test/bench/run.sh '$(ONLY)'

.PHONY: bench-recall
bench-recall: build pylance $(BIN)/recall/$(LANCEDB_PYTHON) ## Recall, filters, scores and times through LanceDB, beside its default index; ONLY=regexp (apt, Hugging Face)
	LANCEDB_LOG=error '$(BIN)/recall/env/bin/python3' -B internal/test/recall/bench.py '$(BIN)/lancemaster' '$(LANCEMASTER_PYTHON)' '$(BIN)/recall' --only '$(ONLY)'
$(BIN)/recall/$(LANCEDB_PYTHON):
	python3 -m venv --clear '$(@D)/env'
	'$(@D)/env/bin/pip' install --quiet --disable-pip-version-check lancedb==$(LANCEDB_PYTHON) numpy onnxruntime==1.32.0 tokenizers==0.22.1 safetensors
	touch '$@'

# The chart of the manual is a copy of bin/life/life.png.
.PHONY: bench-life
bench-life: build pylance $(BIN)/tools/versitygw $(BIN)/recall/matplotlib ## Query cost and size over a table's life, beside a cron job and a new copy; ONLY=regexp, RETENTION=7 (apt, Hugging Face)
	LANCEDB_LOG=error '$(BIN)/recall/env/bin/python3' -B internal/test/life/bench.py '$(BIN)/lancemaster' '$(LANCEMASTER_PYTHON)' '$(BIN)/tools/versitygw' \
		'$(BIN)/recall/data' '$(BIN)/life' --only '$(ONLY)' $(if $(RETENTION),--retention '$(RETENTION)')
$(BIN)/recall/matplotlib: $(BIN)/recall/$(LANCEDB_PYTHON)
	'$(@D)/env/bin/pip' install --quiet --disable-pip-version-check matplotlib
	touch '$@'

.PHONY: bench-learn
bench-learn: build pylance $(BIN)/recall/$(LANCEDB_PYTHON) ## An application's calls after learn, beside the right flags and no index; ROWS=500000, ONLY=calls|scalars|wrapper (Linux, apt)
	LANCEDB_LOG=error '$(BIN)/recall/env/bin/python3' -B -u internal/test/learn/bench.py '$(BIN)/lancemaster' '$(LANCEMASTER_PYTHON)' '$(BIN)/recall/data' \
		$(if $(ROWS),--rows '$(ROWS)') --only '$(ONLY)'

# The other workloads wait for minutes at any scale, or repeat a suite of faults.
.PHONY: bench-sample
bench-sample: ## Check that the benchmarks run, and the recall on one real data set (etcd, apt)
	$(MAKE) bench SCALE=0.02 ONLY='Tables|CPU|Syncing|Jobs|Event|Day|Admissions'
	$(MAKE) bench-recall ONLY=fashion
	$(MAKE) bench-large ROWS=50000 ONLY='key|verify|deletes'
	$(MAKE) bench-learn ROWS=50000 ONLY=calls

# The hard vectors are those of a language model, which is fetched only for them.
TOKENS := $(if $(if $(ONLY),$(findstring hard,$(ONLY)),all),$(BIN)/recall/data/multilingual.npy)
$(BIN)/recall/data/multilingual.npy: | $(BIN)/recall/$(LANCEDB_PYTHON)
	PYTHONPATH=internal/test/recall '$(BIN)/recall/env/bin/python3' -B -c 'import sets, sys; sets.multilingual_tokens(sets.Path(sys.argv[1]))' '$(@D)'

.PHONY: bench-large
bench-large: build pylance $(TOKENS) $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Large tables in 1.5 GB, beside pylance and LanceDB; ROWS=1000000, ALONE=1, ONLY=regexp (Linux, Hugging Face, 45 GB in TMPDIR)
	LANCE_LOG=error '$(LANCEMASTER_PYTHON)' -B -u internal/test/large/bench.py '$(BIN)/lancemaster' '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/bin/python3' \
		$(if $(ROWS),--rows '$(ROWS)') $(if $(ALONE),--no-baselines) $(if $(TOKENS),--tokens '$(TOKENS)') --only '$(ONLY)'

.PHONY: bench-build
bench-build: build pylance ## Overhead of a job over bare pylance
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -timeout 20m -run '^$$' -bench Build -benchtime 1x ./internal/test/real/

##@ Package and release

.PHONY: release
release: $(BIN)/tools/cyclonedx-gomod ## Build the release archives, checksums and SBOMs in dist/
	@GO='$(GO)' bash .make/release.sh build dist
	@GO='$(GO)' bash .make/release.sh sbom dist
	@GO='$(GO)' bash .make/release.sh check dist

.PHONY: wheel
wheel: $(BIN)/hatch/done ## Build the Python wheels in dist/
	@GO='$(GO)' PYTHON='$(BIN)/hatch/bin/python3' bash .make/release.sh wheel dist
$(BIN)/hatch/done:
	python3 -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check hatchling==1.33.0
	touch '$@'

.PHONY: image
image: image-context ## Build the image lancemaster:local (buildah or docker)
	@bash .make/image.sh '$(BIN)/image' deploy/docker/Dockerfile lancemaster:local $(VERSION)

.PHONY: worker-image
worker-image: worker-image-context ## Build the image lanceworker:local, with pylance (buildah or docker)
	@bash .make/image.sh '$(BIN)/worker-image' deploy/docker/worker.Dockerfile lanceworker:local $(VERSION)

.PHONY: worker-image-context
worker-image-context: $(BIN)/hatch/done
	rm -rf '$(BIN)/worker-image'
	@RELEASE_TARGETS=linux-$(shell $(GO) env GOHOSTARCH) GO='$(GO)' PYTHON='$(BIN)/hatch/bin/python3' bash .make/release.sh wheel '$(BIN)/worker-image'

# What goes into the image. Its time and paths are fixed, so that equal sources make an equal image.
.PHONY: image-context
image-context:
	rm -rf '$(BIN)/image' && mkdir -p '$(BIN)/image/lib/lancemaster'
	chmod 0777 '$(BIN)/image/lib/lancemaster'
	$(GO) build -trimpath -o '$(BIN)/image/bin/' ./cmd/lancemaster ./cmd/lanceworker-stub
	cp "$${CA_BUNDLE:-/etc/ssl/certs/ca-certificates.crt}" '$(BIN)/image/ca-certificates.crt'
	install -m 0644 deploy/docker/lancemaster.yaml '$(BIN)/image/lancemaster.yaml'

.PHONY: reproducible
reproducible: ## Check that two builds of the archives are identical
	@GO='$(GO)' bash .make/release.sh reproducible

.PHONY: vuln
vuln: $(BIN)/tools/govulncheck ## Check the dependencies for known vulnerabilities (network)
	@bash .make/vuln.sh '$<'

##@ Deployment tests

.PHONY: wheel-test
wheel-test: export RELEASE_TARGETS ?= $(shell $(GO) env GOHOSTOS)-$(shell $(GO) env GOHOSTARCH)
wheel-test: wheel ## Install from the wheel, from source and with go install
	@GO='$(GO)' bash internal/test/deploy/wheel.sh dist

.PHONY: image-test
image-test: image-context ## The master's image (root, buildah)
	@bash internal/test/deploy/image.sh '$(BIN)/image'

.PHONY: worker-image-test
worker-image-test: build worker-image-context ## The worker's image (root, buildah, mmdebstrap)
	@bash internal/test/deploy/workerimage.sh '$(BIN)/worker-image'

.PHONY: systemd-test
systemd-test: build ## The systemd units (systemd)
	@bash internal/test/deploy/systemd.sh '$(BIN)'

.PHONY: alerts-test
alerts-test: ## The Prometheus alerts and the Grafana dashboard (promtool)
	@bash internal/test/deploy/alerts.sh

.PHONY: kubernetes-test
kubernetes-test: build pylance $(KUBE)/done $(BIN)/tools/versitygw ## The Helm chart and the manifests on a real API server; ONLY=regexp (conda-forge, full git history)
	@PATH='$(KUBE)/bin':"$$PATH" bash .make/manifests.sh check $(VERSION)
	PATH='$(BIN):$(BIN)/tools:$(KUBE)/bin':"$$PATH" LANCEMASTER_RELEASES='$(foreach release,$(RELEASES),$(COMMIT_$(release)))' \
		$(GO) -C internal/test/k8stest test -tags programs -count=1 -timeout 20m -run '$(ONLY)' ./chart/

.PHONY: alerts
alerts: build pylance $(BIN)/tools/versitygw ## Damage, outages and failovers of a real cluster, under a real Prometheus (prometheus)
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_PROMETHEUS=prometheus $(GO) test -tags real -count=1 -v -timeout 25m -run '^TestAlerts$$' ./internal/test/real/

##@ CI

.PHONY: ci
ci: ## Run the gate: lint, test and smoke; STEPS=regexp (root on Debian 12)
	@bash .ci/run "$${STEPS:-}"

# All that the gate downloads and builds, so that it can do so at once.
.PHONY: gate-tools
gate-tools: build python-linters hypothesis $(BIN)/tools/golangci-lint $(BIN)/tools/actionlint $(BIN)/jslint/done $(HISTORY_CLIENTS:=/done)

.PHONY: nightly
nightly: ## Run the suites of .ci/suites in turn; STEPS=regexp (root on Debian 12)
	@bash .ci/nightly "$${STEPS:-}"

.PHONY: suite
suite: ## Run one of them; SUITE=name
	@bash .ci/nightly "^$${SUITE:?name one of .ci/suites, as in SUITE=race}$$"

.PHONY: release-check
release-check: ## Run the gate and every suite whose inputs have changed since it passed; STATUS=1 only prints the verdicts (root on Debian 12)
	@bash .ci/release-check $(if $(STATUS),--status)

.PHONY: suite-times
suite-times: ## Copy the times of the last runs into docs/contributing/testing.md
	@bash .make/suite-times.sh
