# Releases of LanceDB, each installed into a folder of bin/twins.

# The Python releases of LanceDB that were measured, one for each version of Lance.
LANCEDB_RELEASES := $(shell ls internal/test/compatibility/measured | sed -n 's/^lancedb-\(.*\)\.json$$/\1/p' | sort -V)
# The clients of LanceDB that are tested.
LANCEDB_PYTHON := $(lastword $(LANCEDB_RELEASES))
LANCEDB_NODE := 0.42.1

$(BIN)/twins/lancedb-%/done:
	@echo 'Installing lancedb $* into $(@D:$(CURDIR)/%=%) (once)'
	$(if $(filter 0.15.%,$*),'$(OLDER_PYTHON)',python3) -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check lancedb==$* numpy $(if $(filter 0.21.%,$*),pandas) $(if $(filter 0.15.%,$*),pandas "pyarrow<19")
	touch '$@'

NPM_INSTALL = npm install --silent --no-audit --no-fund --ignore-scripts --prefix '$(@D)'
$(BIN)/twins/node-%/done:
	$(NPM_INSTALL) @lancedb/lancedb@$*
	touch '$@'
$(BIN)/twins/vectordb-%/done:
	$(NPM_INSTALL) vectordb@$*
	touch '$@'

# $(call MODULE,python) runs a module of the table suites, which are packages in internal/test. They may import the engine.
MODULE = PYTHONPATH='$(CURDIR)/internal/test:$(CURDIR)/internal/worker' LANCEMASTER_BIN='$(BIN)' '$(1)' -B -u -m
