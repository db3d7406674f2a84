##@ Releases of Lance and LanceDB

MEASURED := $(addprefix $(BIN)/twins/lancedb-,$(sort $(LANCEDB_RELEASES) $(LANCEDB_PYTHON)))
# Those whose builds of full-text indexes a table's history must tell from their optimizes.
TEXT_CLIENTS := $(filter $(BIN)/twins/lancedb-0.3% $(BIN)/twins/lancedb-0.4%,$(MEASURED))
# The Node clients whose Lance none of those has. The others are only identified, so that users can name them.
MEASURED += $(addprefix $(BIN)/twins/,vectordb-0.4.20 node-0.15.0)
IDENTIFIED := 0.18.2 0.21.3 0.22.3 0.23.0 0.26.2 0.27.0 0.27.2 0.29.0 0.30.0 0.31.0 0.33.0 0.37.1 0.38.0 0.39.0 0.40.0 0.41.0 $(LANCEDB_NODE)
IDENTIFIED := $(addprefix $(BIN)/twins/node-,$(IDENTIFIED))

.PHONY: compatibility
compatibility: pylance $(MEASURED:=/done) $(IDENTIFIED:=/done) ## Measure what harms each LanceDB release, and generate the table of it; ONLY=regexp, VERBOSE=1 (npm)
	GO='$(GO)' $(call MODULE,$(LANCEMASTER_PYTHON)) compatibility.measure $(MEASURED) --identify $(IDENTIFIED) --only '$(ONLY)' $(if $(VERBOSE),--verbose)
	$(if $(ONLY),,LANCEMASTER_CLIENTS='$(abspath $(TEXT_CLIENTS))' $(GO) test ./internal/lance/inspect -run TestClients -count=1)
	$(GO) test ./internal/job -run 'TestCompatibilityPage|TestIndexTypesPage' -count=1 -rewrite

# Some old releases hang at random, so only a sample must give the shipped findings every time.
.PHONY: compatibility-sample
compatibility-sample: ## Check that two releases still give the findings of that table, and that guarded jobs do no harm (npm)
	$(MAKE) compatibility MEASURED='$(BIN)/twins/lancedb-0.37.1 $(BIN)/twins/node-0.15.0 $(BIN)/twins/lancedb-0.15.0' IDENTIFIED= \
		ONLY='0.37.1 (BTREE|IVF_SQ|searches IVF_FLAT|repair|undo|handles|races|plans)|0.15.0 guards (BTREE|INVERTED)|node-0.15.0 (TABLE|IVF_FLAT)$$$$'
	git diff --exit-code -- '*/compatibility.json' '*/plans.json'

.PHONY: compatibility-clients
compatibility-clients: ## Check that guarded jobs do the newest clients no harm, and that their plan logs are read (npm)
	$(MAKE) compatibility MEASURED='$(BIN)/twins/lancedb-$(LANCEDB_PYTHON) $(BIN)/twins/node-$(LANCEDB_NODE)' IDENTIFIED= \
		ONLY='guards|handles|races|plans'

.PHONY: qualify
qualify: pylance ## Check whether a pylance can become the pinned one; PYLANCE=version (default: the newest), STEPS=regexp (Linux, git, npm)
	@version=$(or $(PYLANCE),$$(bash .make/newest.sh pylance)); bash .ci/qualify pylance "$$version"

.PHONY: qualify-lancedb
qualify-lancedb: pylance ## Check the newest LanceDB clients against the pinned pylance; STEPS=regexp (Linux, git, npm)
	@python=$$(bash .make/newest.sh lancedb); node=$$(npm view @lancedb/lancedb version); bash .ci/qualify lancedb "$$python" "$$node"

.PHONY: repin
repin: pytest ## Regenerate all that follows from the pinned pylance; LANCEDB_PYTHON=release adds the LanceDB that has its Lance (npm)
	REWRITE=1 '$(LANCEMASTER_PYTHON)' -B -m pytest -q -p no:cacheprovider internal/worker/engine/tests/test_formats.py
	$(MAKE) compatibility
	$(MAKE) docs-generate
	$(GO) test -short ./internal/cli ./internal/cli/flow -run TestGolden -count=1 -rewrite
