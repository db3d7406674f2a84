# The settings of all targets.

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-builtin-rules

GO ?= go
BIN := $(CURDIR)/bin
# The programs are static. Tests and checks build the same way, so that the Go tool compiles everything once.
export CGO_ENABLED := 0
# Without paths in what is compiled, clones in different folders and the wheel's build share Go's cache.
override GOFLAGS := -trimpath $(filter-out -trimpath,$(or $(GOFLAGS),$(shell $(GO) env GOFLAGS 2>/dev/null)))
export GOFLAGS

# Scripts and demos get the same environment as the tests of Go and pytest, and none of the user's settings for lancemaster.
HERMETIC := $(shell grep '^[A-Z]' internal/test/hermetic/variables.txt)
TEST_OPTIONS := $(addprefix LANCEMASTER_,PYTHON CI_MARK %_SEED E2E_% FAULTS_%)
unexport $(filter-out $(TEST_OPTIONS),$(filter LANCEMASTER_% $(HERMETIC),$(.VARIABLES)))
$(foreach rule,$(HERMETIC),$(if $(findstring =,$(rule)),$(eval export $(rule))))
# Proxies stay for downloads, but Lance and Python would use them for loopback too.
DIRECT := $(or $(no_proxy),$(NO_PROXY))
ifneq ($(DIRECT),*)
export no_proxy := localhost,127.0.0.1,::1$(DIRECT:%=,%)
export NO_PROXY := $(no_proxy)
endif

# SEED=n fixes the random choices of every target. Without it, they are new in each run, except in the gate.
ifdef SEED
export RAPID_SEED := $(SEED)
export LANCEMASTER_TEST_SEED := $(SEED)
export LANCEMASTER_E2E_SEED := $(SEED)
endif

VERSION := $(shell sed -n 's/^var Version = "\(.*\)"$$/\1/p' internal/config/version.go)
# Linker flags for a build that is to report another version than its source holds.
STAMP = -ldflags '-X github.com/lancemaster/lancemaster/internal/config.Version=$(1)'

# The Python that builds indexes. Unless LANCEMASTER_PYTHON names one with pylance, it is made in bin/.
LANCEMASTER_PYTHON ?= $(BIN)/python/bin/python3
export LANCEMASTER_PYTHON
# A test that needs it fails without it, instead of being skipped.
export LANCEMASTER_NEED_PYLANCE := 1

# Makes the environments of the programs that run beside ours in the suites, where they have no build for a newer Python.
OLDER_PYTHON ?= /usr/bin/python3

# Tools are built from modules that pin them, so that the product's go.sum stays small and every machine runs the same.
# `go tool` keeps the linked program in Go's cache, so a new clone only copies it.
TOOL = mkdir -p '$(@D)'; program=$$(GOOS= GOARCH= $(GO) -C $(<D) tool -n $(@F)); install "$$program" '$@'

##@ Build

.PHONY: version
version: ## Print the version of this source tree
	@echo $(VERSION)
