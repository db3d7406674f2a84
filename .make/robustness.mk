##@ Robustness of tables

HISTORY_CLIENTS := $(addprefix $(BIN)/twins/lancedb-,$(LANCEDB_PYTHON) 0.41.0 0.33.0 0.30.0)
OLD_BLOB_CLIENT := $(BIN)/twins/lancedb-0.34.0
NODE_CLIENT := $(BIN)/twins/node-$(LANCEDB_NODE)
TWINS := $(addprefix $(BIN)/twins/lancedb-,$(LANCEDB_PYTHON) 0.30.0 $(if $(LONG),0.33.0 0.25.3 0.21.2))

# A mix is played with the releases among its normal prerequisites. docs/contributing/robustness.md has the options.
MIX = $(call MODULE,$(LANCEMASTER_PYTHON)) robustness $(1) $(patsubst $(BIN)/twins/%/done,%,$(filter %/done,$^))
MIX_OPTIONS = $(if $(N),--count $(N)) $(if $(MASTERS),--masters $(MASTERS)) $(if $(SEED),--seed $(SEED)) --only '$(ONLY)' \
	--engine '$(ENGINE)' --replay '$(REPLAY)' $(if $(KEEP_GOING),--keep-going) $(if $(VERBOSE),--verbose)
PROGRAMS := $(if $(MASTERS)$(REPLAY),build $(BIN)/tools/versitygw)

.PHONY: histories compactions erasures pins redactions twins defaults repairs pinned pinned-faults
histories: pylance $(PROGRAMS) $(HISTORY_CLIENTS:=/done) $(NODE_CLIENT)/done ## Random writes, jobs, races, damage, repair and erasure against a model; N=200, MASTERS=n, SEED=n, REPLAY=steps (npm)
	@$(call MIX,histories) $(MIX_OPTIONS)

compactions: pylance $(PROGRAMS) $(HISTORY_CLIENTS:=/done) $(NODE_CLIENT)/done | $(OLD_BLOB_CLIENT)/done ## Writes and kills at every stage of a compaction; N=200, MASTERS=n, SEED=n (npm)
	@$(call MIX,compactions) $(MIX_OPTIONS)

erasures: pylance $(PROGRAMS) $(HISTORY_CLIENTS:=/done) ## Erase from every type of column and index, and decode every file; N=200, SEED=n
	@$(call MIX,erasures) $(MIX_OPTIONS)

pins: build pylance $(PROGRAMS) $(HISTORY_CLIENTS:=/done) ## Tags, pins and a slow loader beside cleanups and kills; N=200, MASTERS=n, SEED=n
	@$(call MIX,pins) $(MIX_OPTIONS)

redactions: build pylance $(PROGRAMS) $(HISTORY_CLIENTS:=/done) ## Erase chosen rows from tags and branches, with kills, and decode every file; N=200, MASTERS=n, SEED=n
	@$(call MIX,redactions) $(MIX_OPTIONS)

twins: build pylance $(TWINS:=/done) ## Maintained tables against untouched copies; SEED=n, EPOCHS=n, PAUSE=s, ONLY=regexp, LONG=1
	@$(call MIX,twins) $(MIX_OPTIONS) --keep-going --epochs $(or $(EPOCHS),$(if $(LONG),2,1)) --pause $(or $(PAUSE),$(if $(LONG),0.5,0))

defaults: build pylance $(addprefix $(BIN)/twins/lancedb-,$(addsuffix /done,$(LANCEDB_PYTHON) 0.30.2 $(if $(LONG),0.41.0 0.33.0))) ## Under default settings a table only gains indexes; SEED=n, EPOCHS=n, ONLY=regexp, LONG=1
	@$(call MIX,defaults) $(MIX_OPTIONS) --keep-going --epochs $(or $(EPOCHS),$(if $(LONG),3,1))

repairs: build pylance $(BIN)/tools/versitygw $(TWINS:=/done) ## Damage and repair each kind of file, in releases of LanceDB; ONLY=regexp, LONG=1
	@$(call MIX,repairs) $(MIX_OPTIONS) --keep-going

pinned: pylance $(HISTORY_CLIENTS:=/done) | $(OLD_BLOB_CLIENT)/done ## The histories that have found faults; ENGINE=revision, ONLY=regexp
	@$(call MIX,pinned) $(MIX_OPTIONS) --keep-going

pinned-faults: pylance $(HISTORY_CLIENTS:=/done) | $(OLD_BLOB_CLIENT)/done ## Check that each still fails on the release that had its fault (full git history)
	for commit in $$(sed -n 's/^\[.* \(.*\)]$$/\1/p' internal/test/robustness/mixes/pinned.txt); do \
		output=$$($(call MIX,pinned) --keep-going --only $$commit --engine $$commit 2>&1) || true; \
		! grep 'the harness meets' <<<"$$output" && grep -E '^pinned: ([0-9]+) played, 0 excused, \1 failed' <<<"$$output" || { echo "$$output"; exit 1; }; \
	done

# Their samples in `make smoke`.
.PHONY: smoke-twin smoke-histories smoke-erasures smoke-controls
smoke-controls: pytest
	$(call MODULE,$(LANCEMASTER_PYTHON)) pytest -q -p no:cacheprovider internal/test/robustness/test_verdict.py
smoke-twin: build pylance $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done
	$(call MIX,twins) --seed 3 --only '^narrow-'
smoke-histories: SEED = 1
smoke-histories: pinned
smoke-erasures: pylance $(HISTORY_CLIENTS:=/done)
	$(call MIX,erasures) --seed 1 --count 8

# Scripts may name it to set up the histories.
.PHONY: hypothesis
hypothesis: pylance
