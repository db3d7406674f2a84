##@ Demos and documentation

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

.PHONY: demo-test
demo-test: build pylance $(DEMO_CLIENT)/done ## The length and the content of `make demo`
	@bash internal/test/deploy/demo.sh

# The runner is built, since `go run` would change the PATH of the examples.
.PHONY: docs-test readme
docs-test: build pylance $(BIN)/tools/versitygw ## The examples in the README and the manual; PAGES=files, REWRITE=1 updates their output (curl, jq)
	$(GO) build -o '$(BIN)/docs' ./internal/test/docs
	'$(BIN)/docs' -tmp "$${TMPDIR:-}" $(if $(REWRITE),-rewrite) $(PAGES)
readme: PAGES = README.md
readme: docs-test
