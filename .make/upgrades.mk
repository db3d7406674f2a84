##@ Integration tests

# The release whose programs must work with today's. They are built from the history, so a shallow clone will not do.
PREVIOUS_RELEASE := 0.8.0
PREVIOUS_COMMIT := 39c96226

PREVIOUS := $(BIN)/releases/$(PREVIOUS_RELEASE)
PREVIOUS_SOURCE = git cat-file -e '$(PREVIOUS_COMMIT)^{commit}' || { echo 'release $(PREVIOUS_RELEASE) is not in this clone; get it with: git fetch --unshallow' >&2; exit 1; }; \
	source=$$(mktemp -d); trap 'rm -r "$$source"' EXIT; git archive '$(PREVIOUS_COMMIT)' | tar -x -C "$$source"; cd "$$source"

.PHONY: releases
releases: build pylance $(BIN)/tools/versitygw $(PREVIOUS)/lancemaster $(PREVIOUS)/python/pylance ## The upgrade from the previous release, and its clients; ONLY=regexp (full git history)
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags programs -count=1 -parallel 3 -timeout 15m -run '^TestPrograms.*$(ONLY)' ./internal/test/release/
$(PREVIOUS)/lancemaster:
	@$(PREVIOUS_SOURCE); $(GO) build -buildvcs=false $(call STAMP,$(PREVIOUS_RELEASE)) -o '$(@D)/' ./cmd/...
# Its worker gets the pylance that it has pinned.
$(PREVIOUS)/python/pylance:
	@$(PREVIOUS_SOURCE); bash deploy/demo/python.sh '$(@D)'
