##@ Integration tests

# The releases whose programs must keep working. They are built from the history, so a shallow clone will not do.
COMMIT_0.1.0 := 0d1a8c6
COMMIT_0.2.0 := dc7a447
COMMIT_0.3.0 := 7db2d446
COMMIT_0.4.0 := d4e616b0
COMMIT_0.5.0 := 6dc73408
COMMIT_0.6.0 := ba2c56a1
COMMIT_0.7.0 := 2a692230
COMMIT_0.8.0 := 39c96226
RELEASES := 0.1.0 0.2.0 0.3.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0

# All but the first have workers, which get the pylance that their release pinned.
RELEASED := $(RELEASES:%=$(BIN)/releases/%/lancemaster) $(patsubst %,$(BIN)/releases/%/python/pylance,$(filter-out 0.1.0,$(RELEASES)))
RELEASE_SOURCE = git cat-file -e '$(COMMIT_$*)^{commit}' || { echo 'release $* is not in this clone; get it with: git fetch --unshallow' >&2; exit 1; }; \
	source=$$(mktemp -d); trap 'rm -r "$$source"' EXIT; git archive '$(COMMIT_$*)' | tar -x -C "$$source"; cd "$$source"

.PHONY: releases
releases: build pylance $(BIN)/tools/versitygw $(RELEASED) ## Upgrades from earlier releases, and their clients; ONLY=regexp (full git history)
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags programs -count=1 -parallel 3 -timeout 15m -run '^TestPrograms.*$(ONLY)' ./internal/test/release/
$(BIN)/releases/%/lancemaster:
	@$(RELEASE_SOURCE); $(GO) build -buildvcs=false $(call STAMP,$*) -o '$(@D)/' ./cmd/...
$(BIN)/releases/%/python/pylance:
	@$(RELEASE_SOURCE); bash deploy/demo/python.sh '$(@D)'
