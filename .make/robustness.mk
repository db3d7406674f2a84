##@ Robustness of tables

HISTORY_CLIENTS := $(addprefix $(BIN)/twins/lancedb-,$(LANCEDB_PYTHON) 0.41.0 0.33.0 0.30.0)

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

# Their samples in `make smoke`.
.PHONY: smoke-twin smoke-histories smoke-erasures
smoke-twin: build pylance $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done
	'$(LANCEMASTER_PYTHON)' internal/test/twins/twins.py '$(BIN)/lancemaster' '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)' --seed 3 --only '^narrow-'
smoke-histories: hypothesis $(HISTORY_CLIENTS:=/done)
	$(HISTORIES) $(HISTORY_CLIENTS) --file internal/test/histories/smoke.txt --keep-going
smoke-erasures: pylance $(HISTORY_CLIENTS:=/done)
	$(ERASURES) --seed 1 --count 8
