##@ Lint

.PHONY: lint-go
lint-go: $(BIN)/tools/golangci-lint ## golangci-lint and gofmt, for every module, build tag and operating system
	@unformatted=$$(gofmt -l .); [ -z "$$unformatted" ] || { printf 'run gofmt -w on:\n%s\n' "$$unformatted" >&2; exit 1; }
	@GO='$(GO)' bash .make/lint-go.sh '$<'

.PHONY: lint-generated
lint-generated: ## Check that gen-go/ is up to date (thrift-compiler 0.17.0)
	@GO='$(GO)' bash .make/generate.sh check

.PHONY: lint-python
lint-python: python-linters ## ruff, mypy and import-linter
	'$(LANCEMASTER_PYTHON)' -m ruff check
	'$(LANCEMASTER_PYTHON)' -m ruff format --check
	'$(LANCEMASTER_PYTHON)' -m mypy
	PYTHONPATH=internal/worker '$(LANCEMASTER_PYTHON)' -B -c 'from importlinter import cli; cli.lint_imports_command()' --no-cache

.PHONY: python-linters
python-linters: pytest
	$(PIP_INSTALL) ruff==0.17.8 mypy==2.5.0 import-linter==2.18

.PHONY: lint-shell
lint-shell: ## ShellCheck (shellcheck)
	@bash .make/lint-shell.sh

# ESLint's configuration is copied beside the packages that it imports.
.PHONY: lint-js
lint-js: $(BIN)/jslint/done ## ESLint and TypeScript's type checker (npm)
	'$(BIN)/jslint/node_modules/.bin/eslint' --config '$(BIN)/jslint/eslint.config.mjs' --max-warnings 0 .
	'$(BIN)/jslint/node_modules/.bin/tsc' --project .ci/jslint/browser.json
	'$(BIN)/jslint/node_modules/.bin/tsc' --project .ci/jslint/node.json
$(BIN)/jslint/done: $(addprefix .ci/jslint/,package.json package-lock.json eslint.config.mjs)
	mkdir -p '$(@D)' && cp $^ '$(@D)/'
	npm ci --loglevel error --no-audit --no-fund --ignore-scripts --prefix '$(@D)'
	touch '$@'

.PHONY: lint-workflows
lint-workflows: $(BIN)/tools/actionlint ## actionlint
	'$<' .github/workflows/*.yml

$(BIN)/tools/golangci-lint: .ci/tools/go.mod .ci/tools/go.sum
	$(TOOL)
$(BIN)/tools/actionlint: .ci/actionlint/go.mod .ci/actionlint/go.sum
	$(TOOL)
