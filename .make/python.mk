##@ Build

PIP_INSTALL = '$(LANCEMASTER_PYTHON)' -m pip install --quiet --disable-pip-version-check

.PHONY: pylance
pylance: ## Install the pinned pylance into bin/python, for the demo and the tests
ifeq ($(LANCEMASTER_PYTHON),$(BIN)/python/bin/python3)
	@bash deploy/demo/python.sh '$(BIN)/python'
endif

PYTEST := numpy pytest==9.2.0 pytest-xdist==3.9.0

.PHONY: pytest
pytest: pylance
	@'$(LANCEMASTER_PYTHON)' -c 'import numpy, pytest, xdist' 2>/dev/null || $(PIP_INSTALL) $(PYTEST)

# The newest Python that the engine supports. A machine without it gets the build of conda-forge, since Debian has none.
NEWEST_PYTHON := python3.15
NEWEST := $(BIN)/$(NEWEST_PYTHON)
$(NEWEST)/done: internal/job/readers/pylance.txt .make/python.mk
	rm -rf '$(@D)'
	base=$(NEWEST_PYTHON); \
	if ! $$base -c 'import ensurepip' 2>/dev/null; then \
	  python3 -m venv '$(@D)/rattler'; \
	  '$(@D)/rattler/bin/pip' install --quiet --disable-pip-version-check py-rattler==0.30.2; \
	  '$(@D)/rattler/bin/python3' .make/conda_install.py <(echo $(NEWEST_PYTHON:python%=python=%)) '$(@D)/conda'; \
	  base='$(@D)/conda/bin/python3'; \
	fi; \
	"$$base" -m venv '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check "pylance[numpy]==$$(cat $<)" $(PYTEST)
	touch '$@'
