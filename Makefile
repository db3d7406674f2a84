# lancemaster needs Go and make to build, and Python to test and run the demo. Start with `make help`;
# docs/contributing/README.md says which target to use when.
#
# This file has the checks for every change. What the suites of .ci/suites run is in .make/, a file for each subject.

.DEFAULT_GOAL := help

# What the subjects share.
include .make/base.mk           # settings and the version
include .make/build.mk          # the programs
include .make/python.mk         # pylance and pytest
include .make/clients.mk        # releases of LanceDB
include .make/s3.mk             # an S3 server

include .make/docs.mk           # demos, and the examples of the manual
include .make/lint.mk           # a linter for each language
include .make/unit.mk           # unit tests in full, under the race detector, and fuzzed
include .make/protocols.mk      # scripted backends, Thrift and schemas
include .make/real.mk           # real masters and workers
include .make/applications.mk   # applications that use LanceDB
include .make/upgrades.mk       # earlier releases of lancemaster
include .make/robustness.mk     # random histories of tables
include .make/engines.mk        # Spark, Daft, Ray and DuckDB
include .make/catalogs.mk       # REST catalogs that vend keys
include .make/compatibility.mk  # old and new releases of Lance
include .make/faults.mk         # kills, bad disks and networks, power cuts
include .make/model.mk          # model checking
include .make/bench.mk          # benchmarks
include .make/package.mk        # archives, wheels and images
include .make/deploy.mk         # tests of the packages, systemd units and alerts
include .make/kubernetes.mk     # the Helm chart

# A target is described by the `##` comment on its line, and belongs to the `##@` heading above it.
EVERYDAY := build demo test test-go test-python lint smoke ci suite generate docs-generate clean

.PHONY: help help-all
help:
	@awk -v only='$(EVERYDAY)' -f .make/help.awk $(MAKEFILE_LIST)
help-all:
	@awk -f .make/help.awk $(MAKEFILE_LIST)

##@ Check a change

.PHONY: test
test: pytest ## Run the short unit tests, Go and Python
	@$(MAKE) --no-print-directory --keep-going --jobs=2 test-go test-python

# The tests wait for elections and the disk much more than they work, so more run at once than there are processors.
# Property tests draw the same cases each time here, and new ones in the search. `make lint` runs vet.
.PHONY: test-go
test-go: pylance ## Run only those of Go
	RAPID_SEED=1 GOGC=400 $(GO) test -vet=off -short -p 4 -parallel 8 -timeout 10m ./...

.PHONY: test-python
test-python: pytest ## Run only those of the engine
	$(ENGINE_TESTS) --short

.PHONY: test-python-newest
test-python-newest: $(NEWEST)/done ## Run those of the engine on Python 3.15 (conda-forge, if that is missing)
	@$(MAKE) --no-print-directory test-python LANCEMASTER_PYTHON='$(NEWEST)/bin/python3'

.PHONY: lint
lint: lint-go lint-generated lint-python lint-shell lint-js lint-workflows ## Run all linters (npm, shellcheck, thrift-compiler)

# Nothing in these tests depends on how a vector index was trained.
.PHONY: smoke smoke-run
smoke: smoke-run smoke-twin smoke-histories smoke-erasures smoke-controls ## Test one real `lancemaster run`, one twin history, some repairs and erasures
smoke-run: build pylance
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -timeout 10m -run '^TestRun$$/^files$$' ./internal/test/real/

##@ Generated files

.PHONY: generate
generate: ## Regenerate gen-go/ from idl/ (thrift-compiler 0.17.0)
	@GO='$(GO)' bash .make/generate.sh write

.PHONY: docs-generate
docs-generate: build ## Regenerate the reference of commands and configuration keys
	$(GO) test ./internal/cli ./internal/cli/stubcli -run TestTheReferenceIsCurrent -count=1 -rewrite
	$(GO) test ./internal/config -run TestTheFilesMadeFromTheKeysAreCurrent -count=1 -rewrite
	$(GO) test ./internal/job -run TestSettingsPage -count=1 -rewrite

.PHONY: clean
clean: ## Remove bin/ and dist/
	rm -rf '$(BIN)' dist

##@ CI

.PHONY: ci
ci: ## Run the gate: lint, test and smoke; STEPS=regexp (root on Debian 12)
	@bash .ci/run "$${STEPS:-}"

# All that the gate downloads and builds, so that it can do so at once.
.PHONY: gate-tools
gate-tools: build python-linters $(NEWEST)/done $(BIN)/tools/golangci-lint $(BIN)/tools/actionlint $(BIN)/jslint/done $(HISTORY_CLIENTS:=/done)

.PHONY: nightly
nightly: ## Search for new faults, with new seeds and at full size; STEPS=regexp (root on Debian 12)
	@bash .ci/nightly "$${STEPS:-}"

.PHONY: suite
suite: ## Run one of the longer suites of .ci/suites; SUITE=name (root on Debian 12)
	@bash .ci/nightly --suite "$${SUITE:?name one of .ci/suites, as in SUITE=race}"

.PHONY: release-check
release-check: ## Judge a commit: the gate, and the suites with fixed seeds (root on Debian 12)
	@bash .ci/release-check

.PHONY: suite-times
suite-times: ## Copy the times of the last runs into docs/contributing/testing.md
	@bash .make/suite-times.sh
