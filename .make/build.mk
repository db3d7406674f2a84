##@ Build

.PHONY: build
build: ## Build bin/lancemaster and bin/lanceworker-stub
	@GO='$(GO)' bash .make/compile.sh ./cmd/lancemaster ./cmd/lanceworker-stub
	$(GO) build -o '$(BIN)/' ./cmd/lancemaster ./cmd/lanceworker-stub
