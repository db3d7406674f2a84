##@ Integration tests

.PHONY: real
real: build pylance $(BIN)/tools/versitygw $(foreach release,0.33.0 0.41.0 0.42.1,$(BIN)/twins/lancedb-$(release)/done) ## Masters and workers that build indexes, on disk and on S3
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -v -parallel 3 -timeout 35m -skip '^TestKills$$$(SKIP:%=|%)' ./internal/test/real/

# The sample keeps the tests of what deletes or rewrites data.
.PHONY: real-sample
real-sample: SKIP := Drifting|Recall|IAM|Rollout|Certificate|OptionsAsInLance|Layouts|LearningGoesOn|EachType|ManyCleanups
real-sample: real ## The same without the long tests of recall, access and layouts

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
browser: build pylance $(BIN)/tools/versitygw $(BIN)/axe/$(AXE) $(BIN)/twins/lancedb-0.42.1/done ## The web UI; SCREENSHOTS=folder keeps screenshots (chromium, npm)
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_AXE='$(BIN)/axe/node_modules/axe-core/axe.min.js' LANCEMASTER_SCREENSHOTS='$(if $(SCREENSHOTS),$(abspath $(SCREENSHOTS)))' \
		$(GO) test -tags real -count=1 -v -timeout 25m -run '^TestBrowser$$' ./internal/test/real/
$(BIN)/axe/$(AXE):
	npm install --silent --no-audit --no-fund --prefix '$(BIN)/axe' axe-core@$(AXE)
	touch '$@'

.PHONY: screenshots
screenshots: ## Retake the screenshots in docs/images (chromium, npm)
	mkdir -p '$(BIN)/screenshots' docs/images
	$(MAKE) browser SCREENSHOTS='$(BIN)/screenshots'
	cd '$(BIN)/screenshots' && cp home.png table.png calls.png '$(CURDIR)/docs/images/'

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
ray: build pylance $(BIN)/tools/versitygw $(BIN)/ray/$(RAY) $(BIN)/ray-nodes/$(RAY) ## Distributed builds on Ray
	'$(BIN)/ray/bin/python3' -m pytest -q internal/worker/engine/tests/test_spread.py
	LANCEMASTER_RAY_NODES='$(BIN)/ray-nodes' '$(BIN)/ray/bin/python3' -m pytest -q internal/worker/engine/tests/test_spread_nodes.py
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_RAY='$(BIN)/ray/bin/python3' $(GO) test -tags real -count=1 -v -timeout 10m -run '^TestRay$$' ./internal/test/real/
$(BIN)/ray/$(RAY): internal/job/readers/pylance.txt
	bash deploy/demo/python.sh '$(BIN)/ray'
	'$(BIN)/ray/bin/pip' install -q ray==$(RAY) pytest
	touch '$@'
# Nodes with the pylance that lance-ray needs, and the worker's as wheels, so that the test reaches no package index.
$(BIN)/ray-nodes/$(RAY): internal/job/readers/pylance.txt
	python3 -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install -q ray==$(RAY) virtualenv pylance==9.0.0 numpy
	'$(@D)/bin/pip' download -q --dest '$(@D)/wheels' "pylance[numpy]==$$(cat '$<')"
	touch '$@'

.PHONY: alerts
alerts: build pylance $(BIN)/tools/versitygw ## Damage, outages and failovers of a real cluster, under a real Prometheus (prometheus)
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_PROMETHEUS=prometheus $(GO) test -tags real -count=1 -v -timeout 25m -run '^TestAlerts$$' ./internal/test/real/
