##@ Integration tests

# Each library has an environment of its own, since they need different versions of LanceDB.
APPLICATIONS := vectordb-0.4.20 $(addprefix node-,0.15.0 0.22.3 0.26.2 0.40.0 $(LANCEDB_NODE))
APPLICATIONS += $(basename $(notdir $(wildcard internal/test/applications/requirements/*)))

.PHONY: applications
applications: build pylance $(APPLICATIONS:%=$(BIN)/applications/%/done) ## Real applications on maintained tables, beside untouched ones and a cron job, and under learn; ONLY=regexp (npm)
	LANCE_LOG=error $(call MODULE,$(LANCEMASTER_PYTHON)) applications.applications '$(BIN)/applications' --only '$(ONLY)'
$(BIN)/applications/%/done: internal/test/applications/requirements/%.txt
	$(if $(filter crewai graphrag langroid,$*),'$(OLDER_PYTHON)',python3) -m venv --clear '$(@D)'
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

.PHONY: applications-sample
applications-sample: ## The same for LanceDB itself, one library, one old client and one lesson (npm)
	$(MAKE) applications APPLICATIONS='lancedb langchain lancedb-0.25.3 node-0.15.0' ONLY='^(readme|recipe)-(lancedb|langchain|anythingllm)$$$$|^learn-payload'
