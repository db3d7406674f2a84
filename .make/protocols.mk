##@ Integration tests

.PHONY: e2e
e2e: build ## One master with scripted backends
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags e2e -count=1 -timeout 10m ./internal/test/e2e/

.PHONY: interop
interop: build ## Thrift interoperability with Python (thrift-compiler, python3-thrift)
	@GO='$(GO)' bash internal/test/interop/run.sh

# Modules of their own, since what they test against needs many others.
.PHONY: contracts
contracts: ## Kubernetes and Compose files against their schemas; the Doris refresher against a MySQL listener
	for module in k8stest doristest; do $(GO) -C internal/test/$$module test -count=1 ./...; done
