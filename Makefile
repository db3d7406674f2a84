# lancemaster needs Go and make to build, and Python to test and run the demo. docs/contributing/README.md says which of these
# targets to use when; in brackets stands what a target wants besides.

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-builtin-rules

GO ?= go
BIN := $(CURDIR)/bin
# The programs are static. Tests and checks build the same way, so that the Go tool compiles everything once.
export CGO_ENABLED := 0
# A master without credentials would ask the cloud's metadata address for some.
export AWS_EC2_METADATA_DISABLED := true

# The version is stamped when git can tell it. A source archive has what the Go tool recorded in the binary.
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null)
STAMP = -ldflags '$(if $(1),-X github.com/lancemaster/lancemaster/internal/config.Version=$(1))'

# The Python that builds indexes. Unless LANCEMASTER_PYTHON names one with pylance, it is made in bin/.
LANCEMASTER_PYTHON ?= $(BIN)/python/bin/python3
ifeq ($(LANCEMASTER_PYTHON),$(BIN)/python/bin/python3)
PYLANCE := $(BIN)/python/pylance
endif
export LANCEMASTER_PYTHON
PIP_INSTALL = '$(LANCEMASTER_PYTHON)' -m pip install --quiet --disable-pip-version-check

.PHONY: help
help: ## Show this list
	@printf 'usage: make TARGET\n\n'
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

.PHONY: build
build: ## Build bin/lancemaster and bin/lanceworker-stub
	@GO='$(GO)' bash .ci/compile.sh ./cmd/lancemaster ./cmd/lanceworker-stub
	$(GO) build $(call STAMP,$(VERSION)) -o '$(BIN)/' ./cmd/lancemaster ./cmd/lanceworker-stub

.PHONY: demo
demo: ## Build three indexes on 200,000 rows, and see what they change (Python 3.10 or newer)
	@$(MAKE) --no-print-directory -j2 build pylance
	@bash deploy/demo/demo.sh

.PHONY: pylance
pylance: $(PYLANCE) ## Install pylance into bin/python, for the demo and the tests that build indexes
$(BIN)/python/pylance: internal/worker/install.go deploy/demo/python.sh
	@bash deploy/demo/python.sh '$(BIN)/python'

.PHONY: pytest
pytest: pylance
	@'$(LANCEMASTER_PYTHON)' -c 'import numpy, pytest' 2>/dev/null || $(PIP_INSTALL) numpy pytest==9.2.0

.PHONY: demo-outcomes
demo-outcomes: build ## See how jobs end and what each end holds, with a simulated backend
	@bash deploy/demo/outcomes.sh

# The tests wait for elections and the disk much more than they work, so more run at once than there are processors.
.PHONY: test
test: pytest ## Run the unit tests; installs pylance and pytest the first time (Python 3.10 or newer)
	LANCEMASTER_NEED_PYLANCE=1 $(GO) test -p 4 -parallel 8 -timeout 20m ./...

# The race detector has nothing to find in packages that start no goroutine, or in the engine's Python. It crashes when
# two processors fire timers of one bubble of testing/synctest (golang/go#78156), so packages with long bubbles get one
# processor. It finds the same races there: it goes by what happens before what.
NO_GOROUTINES := job|job/jobtest|lance|lance/datafile|test/archtest
LONG_BUBBLES := cluster/members|cluster/raftnode|cluster/term|leader/dispatch|leader/upkeep|test/testcluster

.PHONY: race
race: export CGO_ENABLED := 1
race: export GOGC := 400
race: export LANCEMASTER_NEED_PYLANCE := 1
race: pylance ## Run the unit tests under the race detector (gcc)
	packages=$$($(GO) list ./internal/... | grep -vE 'internal/($(NO_GOROUTINES))$$'); \
	$(GO) test -race -p 4 -parallel 8 -timeout 10m -skip '^TestEngine$$' $$(grep -vE '/($(LONG_BUBBLES))$$' <<<"$$packages"); \
	$(GO) test -race -p 4 -parallel 8 -timeout 10m -exec 'env GOMAXPROCS=1' $$(grep -E '/($(LONG_BUBBLES))$$' <<<"$$packages")

# The programs of .ci are named, since ./... leaves out folders that begin with a dot.
.PHONY: lint
lint: $(BIN)/tools/golangci-lint ## Check the code with golangci-lint, its format, and that gen-go/ is current
	@unformatted=$$(gofmt -l .); [ -z "$$unformatted" ] || { printf 'run gofmt -w on:\n%s\n' "$$unformatted" >&2; exit 1; }
	'$<' run ./... $(patsubst %/main.go,./%,$(wildcard .ci/*/main.go))
	@GO='$(GO)' bash .ci/generate.sh check

# Tools are built from modules that pin them, so that the product's go.sum stays small and every machine runs the same.
$(BIN)/tools/golangci-lint: .ci/tools/go.mod .ci/tools/go.sum
	GOOS= GOARCH= $(GO) -C .ci/tools build -o '$@' github.com/golangci/golangci-lint/v2/cmd/golangci-lint
$(BIN)/tools/cyclonedx-gomod: .ci/releasetools/go.mod .ci/releasetools/go.sum
	GOOS= GOARCH= $(GO) -C .ci/releasetools build -o '$@' github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod
$(BIN)/tools/govulncheck: .ci/releasetools/go.mod .ci/releasetools/go.sum
	GOOS= GOARCH= $(GO) -C .ci/releasetools build -o '$@' golang.org/x/vuln/cmd/govulncheck

$(BIN)/tools/versitygw: .ci/s3server/go.mod .ci/s3server/go.sum
	GOOS= GOARCH= $(GO) -C .ci/s3server build -o '$@' github.com/versity/versitygw/cmd/versitygw

.PHONY: e2e
e2e: build ## Test one real master from end to end
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags e2e -count=1 -timeout 10m ./internal/test/e2e/

.PHONY: real
real: build $(BIN)/tools/versitygw ## Test masters and workers that build indexes, in files and on S3 (pylance: make pylance)
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -v -parallel 3 -timeout 20m ./internal/test/real/

# The releases whose programs must keep working. They are built from the history, so a shallow clone will not do.
RELEASES := 0d1a8c6 dc7a447

.PHONY: releases
releases: build pylance $(BIN)/tools/versitygw $(RELEASES:%=$(BIN)/releases/%/lancemaster) ## Test upgrades and compatibility with the programs of earlier releases; ONLY=regexp (git)
	LANCEMASTER_NEED_PYLANCE=1 LANCEMASTER_BIN='$(BIN)' $(GO) test -tags programs -count=1 -parallel 3 -timeout 15m -run '^TestPrograms.*$(ONLY)' ./internal/test/release/
$(BIN)/releases/%/lancemaster:
	@git cat-file -e '$*^{commit}' || { echo 'release $* is not in this clone; get it with: git fetch --unshallow' >&2; exit 1; }
	source=$$(mktemp -d); trap 'rm -r "$$source"' EXIT; git archive '$*' | tar -x -C "$$source"; \
		$(GO) -C "$$source" build -buildvcs=false $(call STAMP,$*) -o '$(@D)/' ./cmd/...

# Trials: N=40 is how many jobs there are, SEED=n repeats a run's choices.
.PHONY: trials
trials: build $(BIN)/tools/versitygw ## Kill workers and masters at random, and compare each job's end with its table; N=40, SEED=n
	@LANCEMASTER_BIN='$(BIN)' LANCEMASTER_TRIALS='$(or $(N),40)' LANCEMASTER_TRIALS_SEED='$(SEED)' \
		$(GO) test -tags real -count=1 -v -timeout 24h -run '^TestTrials$$' ./internal/test/real/ | tee '$(BIN)/trials.log'
	@grep '^trials: .* passed' '$(BIN)/trials.log'

# The clients of LanceDB that are tested.
LANCEDB_PYTHON := 0.42.1
LANCEDB_NODE := 0.40.0

.PHONY: lancedb
lancedb: build pylance $(BIN)/tools/versitygw $(BIN)/lancedb/$(LANCEDB_PYTHON)-$(LANCEDB_NODE) ## Test the released Python and TypeScript clients of LanceDB (nodejs, npm)
	cp internal/test/real/clients.mjs '$(BIN)/lancedb/'
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_LANCEDB='$(BIN)/lancedb' $(GO) test -tags real -count=1 -v -timeout 10m -run '^TestLanceDBClients$$' ./internal/test/real/
$(BIN)/lancedb/$(LANCEDB_PYTHON)-$(LANCEDB_NODE):
	rm -rf '$(BIN)/lancedb'
	python3 -m venv '$(BIN)/lancedb'
	'$(BIN)/lancedb/bin/pip' install -q lancedb==$(LANCEDB_PYTHON) pylance
	npm install --silent --no-audit --no-fund --prefix '$(BIN)/lancedb' @lancedb/lancedb@$(LANCEDB_NODE)
	touch '$@'

# The versions of LanceDB that the applications of the twins use.
TWINS := $(addprefix $(BIN)/twins/lancedb-,$(LANCEDB_PYTHON) 0.30.0 $(if $(LONG),0.33.0 0.25.3 0.21.2))

.PHONY: twins
twins: build pylance $(TWINS:=/done) ## Compare maintained tables with untouched twins under LanceDB; SEED=n, EPOCHS=n, PAUSE=s, ONLY=regexp, LONG=1
	'$(LANCEMASTER_PYTHON)' internal/test/twins/twins.py '$(BIN)/lancemaster' $(TWINS) \
		--epochs $(or $(EPOCHS),$(if $(LONG),3,1)) --pause $(or $(PAUSE),$(if $(LONG),0.5,0)) $(if $(SEED),--seed $(SEED)) --only '$(ONLY)'
$(BIN)/twins/lancedb-%/done:
	python3 -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check lancedb==$* numpy $(if $(filter 0.21.%,$*),pandas)
	touch '$@'

AZURITE := 3.37.0

.PHONY: azure
azure: build pylance $(BIN)/azurite/$(AZURITE) ## Test tables in Azure's storage, with Microsoft's stand-in (nodejs, npm)
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_AZURITE='$(BIN)/azurite/node_modules/.bin/azurite-blob' $(GO) test -tags real -count=1 -v -timeout 10m -run '^TestAzure$$' ./internal/test/real/
$(BIN)/azurite/$(AZURITE):
	rm -rf '$(BIN)/azurite'
	npm install --silent --no-audit --no-fund --prefix '$(BIN)/azurite' azurite@$(AZURITE)
	touch '$@'

AXE := 4.14.1

.PHONY: browser
browser: build pylance $(BIN)/tools/versitygw $(BIN)/axe/$(AXE) ## Test the pages in Chromium (chromium, npm); SCREENSHOTS=FOLDER keeps pictures
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_AXE='$(BIN)/axe/node_modules/axe-core/axe.min.js' LANCEMASTER_SCREENSHOTS='$(if $(SCREENSHOTS),$(abspath $(SCREENSHOTS)))' \
		$(GO) test -tags real -count=1 -v -timeout 10m -run '^TestBrowser$$' ./internal/test/real/

.PHONY: screenshots
screenshots: ## Make the pictures of the README again (chromium, npm)
	mkdir -p '$(BIN)/screenshots' docs/images
	$(MAKE) browser SCREENSHOTS='$(BIN)/screenshots'
	cd '$(BIN)/screenshots' && cp home.png tables.png table.png '$(CURDIR)/docs/images/'

$(BIN)/axe/$(AXE):
	npm install --silent --no-audit --no-fund --prefix '$(BIN)/axe' axe-core@$(AXE)
	touch '$@'

# The trial of upkeep: MINUTES=3 is how long it goes on, SEED=n repeats a run's choices.
.PHONY: upkeep-trial
upkeep-trial: build $(BIN)/tools/versitygw ## Write to 20 tables, kill masters and workers, and see how fresh the tables stay; MINUTES=3, SEED=n
	@LANCEMASTER_BIN='$(BIN)' LANCEMASTER_UPKEEP_TRIAL='$(or $(MINUTES),3)' LANCEMASTER_UPKEEP_TRIAL_SEED='$(SEED)' \
		$(GO) test -tags real -count=1 -v -timeout 24h -run '^TestUpkeepTrial$$' ./internal/test/real/ | tee '$(BIN)/upkeep-trial.log'
	@grep '^upkeep trial: .* passed' '$(BIN)/upkeep-trial.log'

.PHONY: bench
bench: build pylance $(BIN)/tools/versitygw $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Measure speed, memory and cost beside baselines; ONLY=regexp, SCALE=0.1 (etcd)
	@GO='$(GO)' LANCEMASTER_BIN='$(BIN)' LANCEMASTER_LANCEDB_PYTHON='$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/bin/python3' \
		LANCEMASTER_BENCH_SCALE='$(or $(SCALE),1)' bash .ci/bench.sh '$(ONLY)'

.PHONY: bench-recall
bench-recall: build pylance $(BIN)/recall/$(LANCEDB_PYTHON) ## Compare recall, query time and job time with LanceDB's default index on real data; ONLY=regexp (apt, Hugging Face)
	LANCEDB_LOG=error '$(BIN)/recall/env/bin/python3' -B internal/test/recall/bench.py '$(BIN)/lancemaster' '$(LANCEMASTER_PYTHON)' '$(BIN)/recall' --only '$(ONLY)'
$(BIN)/recall/$(LANCEDB_PYTHON):
	python3 -m venv --clear '$(@D)/env'
	'$(@D)/env/bin/pip' install --quiet --disable-pip-version-check lancedb==$(LANCEDB_PYTHON) numpy onnxruntime==1.32.0 tokenizers==0.22.1 safetensors
	touch '$@'

.PHONY: bench-build
bench-build: build ## Compare builds through a master and a worker with the same in bare pylance (pylance: make pylance)
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -timeout 20m -run '^$$' -bench Build -benchtime 1x ./internal/test/real/

# The fault suites and fuzzing: RUN=regexp chooses tests, SEED=n repeats a run's choices, FOR=30m is how long each random
# mix, each seeded run or each fuzz target goes on.
RUN ?= ^Test(Mix|Life|Disk|Net)
SEED ?=
FOR ?=
FAULTS = LANCEMASTER_BIN='$(BIN)' LANCEMASTER_FAULTS_SEED='$(SEED)' LANCEMASTER_FAULTS_TIME='$(or $(FOR),$(1))' \
	$(GO) test -count=1 -v -timeout $(if $(FOR),24h,15m)

# The second program is a feature level ahead. The tests open state files of both, so they are of the next level too.
.PHONY: faults
faults: build ## Test real masters under faults; RUN=regexp, SEED=n, FOR=30m (root, strace, ip, nft)
	$(GO) build -tags nextlevel $(call STAMP,$(VERSION)+nextlevel) -o '$(BIN)/nextlevel/' ./cmd/lancemaster
	$(call FAULTS) -tags 'faults nextlevel' -parallel 3 -run '$(RUN)' ./internal/test/faults/

.PHONY: faults-seeded
faults-seeded: ## Test clusters in one process under faults, in virtual time; SEED=n, FOR=30m
	$(call FAULTS,2m) -run '^TestSeeded$$' ./internal/test/testcluster/

.PHONY: fuzz
fuzz: ## Run every fuzz target; FOR=10s
	@GO='$(GO)' bash .ci/fuzz.sh '$(or $(FOR),10s)'

# A build that is a feature level ahead, as rolling upgrades are tested with.
.PHONY: nextlevel
nextlevel: ## Test the journal's next feature level
	$(GO) vet -tags nextlevel ./internal/... ./cmd/...
	$(GO) test -tags nextlevel -timeout 8m ./internal/job ./internal/state/...

# Modules of their own, since what they test against needs many others.
.PHONY: contracts
contracts: $(BIN)/tools/golangci-lint ## Test against the types of Kubernetes, and a listener of the MySQL protocol for Doris
	for module in .ci/k8stest .ci/doristest; do (cd $$module && '$<' run && $(GO) test -count=1 ./...); done

.PHONY: lint-python
lint-python: pytest ## Check all Python with ruff and mypy, which it installs for LANCEMASTER_PYTHON
	$(PIP_INSTALL) ruff==0.17.8 mypy==2.5.0
	'$(LANCEMASTER_PYTHON)' -m ruff check
	'$(LANCEMASTER_PYTHON)' -m ruff format --check
	'$(LANCEMASTER_PYTHON)' -m mypy

.PHONY: engine-test
engine-test: lint-python ## Lint all Python, and run only the engine's part of the unit tests
	'$(LANCEMASTER_PYTHON)' -m pytest -q internal/worker/engine

RAY := 2.61.0

.PHONY: ray
ray: build pylance $(BIN)/tools/versitygw $(BIN)/ray/$(RAY) ## Test builds that are spread over a Ray cluster (python3-venv)
	'$(BIN)/ray/bin/python3' -m pytest -q internal/worker/engine/tests/test_spread.py
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_RAY='$(BIN)/ray/bin/python3' $(GO) test -tags real -count=1 -v -timeout 10m -run '^TestRay$$' ./internal/test/real/
$(BIN)/ray/$(RAY): internal/worker/install.go
	bash deploy/demo/python.sh '$(BIN)/ray'
	'$(BIN)/ray/bin/pip' install -q ray==$(RAY) pytest
	touch '$@'

.PHONY: interop
interop: build ## Test master and backend against Python's Thrift (thrift-compiler, python3-thrift)
	@GO='$(GO)' bash .ci/interop/run.sh

.PHONY: model
model: ## Check the models of the dispatch protocol and of the commit (spin, gcc)
	@bash docs/contributing/model/run.sh

# The runner is built, since `go run` would change the PATH of the examples. With the caller's PATH and TMPDIR the Go tool
# knows the results of a `make test` that has just been run, and the README does not run the tests again.
.PHONY: docs-test readme
docs-test: build pylance $(BIN)/tools/versitygw ## Run the examples of the README and the manual; PAGES=files, REWRITE=1 (curl)
	$(GO) build -o '$(BIN)/docs' ./internal/test/docs
	'$(BIN)/docs' -tmp "$${TMPDIR:-}" $(if $(REWRITE),-rewrite) $(PAGES)
readme: docs-test

.PHONY: nightly
nightly: ## Run what CI has no time for: release, images, long fault runs; 90 minutes (root on Debian)
	@bash .ci/nightly

.PHONY: generate
generate: ## Regenerate gen-go/ from idl/ (thrift-compiler 0.17.0)
	@GO='$(GO)' bash .ci/generate.sh write

.PHONY: docs-generate
docs-generate: build ## Rewrite what the documentation takes from the programs: commands and configuration keys
	$(GO) test ./internal/cli ./internal/cli/stubcli -run TestTheReferenceIsCurrent -count=1 -rewrite
	$(GO) test ./internal/config -run TestTheFilesMadeFromTheKeysAreCurrent -count=1 -rewrite

.PHONY: release
release: $(BIN)/tools/cyclonedx-gomod ## Make the release archives, their sums and lists of parts, in dist/
	@GO='$(GO)' VERSION='$(VERSION)' bash .ci/release.sh build dist
	@GO='$(GO)' VERSION='$(VERSION)' bash .ci/release.sh sbom dist
	@GO='$(GO)' VERSION='$(VERSION)' bash .ci/release.sh check dist

.PHONY: wheel
wheel: $(BIN)/hatch/done ## Make Python wheels with the program, in dist/ (python3-venv)
	@GO='$(GO)' VERSION='$(VERSION)' PYTHON='$(BIN)/hatch/bin/python3' bash .ci/release.sh wheel dist
$(BIN)/hatch/done:
	python3 -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check hatchling==1.33.0
	touch '$@'

.PHONY: wheel-test
wheel-test: export RELEASE_TARGETS ?= $(shell $(GO) env GOHOSTOS)-$(shell $(GO) env GOHOSTARCH)
wheel-test: wheel ## Install the wheel, with pip from the source, and with go install; build an index with each
	@GO='$(GO)' bash .ci/wheel.sh dist

.PHONY: reproducible
reproducible: ## Build the release archives twice, in two folders, and compare
	@GO='$(GO)' bash .ci/release.sh reproducible

.PHONY: vuln
vuln: $(BIN)/tools/govulncheck ## Look for known vulnerabilities (the network)
	@bash .ci/vuln.sh '$<'

.PHONY: image
image: image-context ## Build the container image lancemaster:local (buildah or docker)
	@bash .ci/image.sh build '$(BIN)/image'

.PHONY: worker-image
worker-image: worker-image-context ## Build the image lanceworker:local, with pylance (buildah or docker, the network)
	@bash .ci/image.sh build '$(BIN)/worker-image' deploy/docker/worker.Dockerfile lanceworker:local

.PHONY: worker-image-context
worker-image-context: $(BIN)/hatch/done
	rm -rf '$(BIN)/worker-image'
	@RELEASE_TARGETS=linux-$(shell $(GO) env GOHOSTARCH) GO='$(GO)' VERSION='$(VERSION)' PYTHON='$(BIN)/hatch/bin/python3' bash .ci/release.sh wheel '$(BIN)/worker-image'

# What goes into the image. Its time and paths are fixed, so that equal sources make an equal image.
.PHONY: image-context
image-context:
	rm -rf '$(BIN)/image' && mkdir -p '$(BIN)/image/lib/lancemaster'
	chmod 0777 '$(BIN)/image/lib/lancemaster'
	$(GO) build -trimpath $(call STAMP,$(VERSION)) -o '$(BIN)/image/bin/' ./cmd/lancemaster ./cmd/lanceworker-stub
	cp "$${CA_BUNDLE:-/etc/ssl/certs/ca-certificates.crt}" '$(BIN)/image/ca-certificates.crt'
	install -m 0644 deploy/docker/lancemaster.yaml '$(BIN)/image/lancemaster.yaml'

.PHONY: clean
clean: ## Remove what was built
	rm -rf '$(BIN)' dist
