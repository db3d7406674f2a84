##@ Catalogs

SEAWEEDFS := github.com/seaweedfs/seaweedfs@v0.0.0-20261109003541-7506e5f91cd6
SEAWEEDFS_SUM := h1:LOYZFToHq9F7pSR6lkPGfkM8RmHlVFrzndKdhmNZjrU=

# With KEY_LIFE=real, jobs outlast several keys of 15 minutes each.
.PHONY: catalogs
catalogs: build pylance $(BIN)/tools/weed $(BIN)/ray/$(RAY) $(BIN)/engines/spark/jars/Checkpoints.class ## REST catalogs, with the keys that SeaweedFS vends; ONLY=regexp, KEY_LIFE=real (maven, openjdk-17-jdk-headless)
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_SEAWEEDFS='$(BIN)/tools/weed' LANCEMASTER_SPARK='$(BIN)/engines/spark/bin/python3' \
		LANCEMASTER_RAY='$(BIN)/ray/bin/python3' LANCEMASTER_KEY_LIFE='$(KEY_LIFE)' $(GO) test -tags real -count=1 -v -parallel 2 -timeout $(if $(KEY_LIFE),3h,25m) -run '$(or $(ONLY),^Test(Seaweed|RESTCatalog))' ./internal/test/real/

.PHONY: bench-catalog
bench-catalog: build pylance $(BIN)/tools/weed ## The requests that idle tables cost a REST catalog; TABLES=10000
	LANCEMASTER_BIN='$(BIN)' LANCEMASTER_SEAWEEDFS='$(BIN)/tools/weed' LANCEMASTER_TABLES='$(TABLES)' \
		$(GO) test -tags real -count=1 -v -timeout 2h -run '^$$' -bench '^BenchmarkIdleCatalog$$' -benchtime 1x ./internal/test/real/

# `go install` and `go tool` cannot heed the module's replace directives, so it is built in its own folder.
# That folder is the same for all clones, which therefore share Go's cache without -trimpath.
$(BIN)/tools/weed: .make/catalogs.mk
	module=$$($(GO) -C / mod download -json $(SEAWEEDFS)); \
		grep -qF '"Sum": "$(SEAWEEDFS_SUM)"' <<<"$$module" || { echo "$(SEAWEEDFS) does not have the pinned checksum: $$module" >&2; exit 1; }
	$(GO) -C "$$($(GO) env GOMODCACHE)/$(SEAWEEDFS)" build -trimpath=false -o '$@' ./weed
	touch '$@'
