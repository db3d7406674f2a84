##@ Build

PIP_INSTALL = '$(LANCEMASTER_PYTHON)' -m pip install --quiet --disable-pip-version-check

.PHONY: pylance
pylance: ## Install the pinned pylance into bin/python, for the demo and the tests
ifeq ($(LANCEMASTER_PYTHON),$(BIN)/python/bin/python3)
	@bash deploy/demo/python.sh '$(BIN)/python'
endif

.PHONY: pytest
pytest: pylance
	@'$(LANCEMASTER_PYTHON)' -c 'import numpy, pytest, xdist' 2>/dev/null || $(PIP_INSTALL) numpy pytest==9.2.0 pytest-xdist==3.9.0
