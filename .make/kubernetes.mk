##@ Deployment

# The tools of Kubernetes are taken from conda-forge, since they take long to build.
KUBE := $(BIN)/kubernetes
$(KUBE)/done: .ci/kubernetes-tools.txt .make/conda_install.py
	python3 -m venv --clear '$(BIN)/rattler'
	'$(BIN)/rattler/bin/pip' install --quiet --disable-pip-version-check py-rattler==0.30.2
	'$(BIN)/rattler/bin/python3' .make/conda_install.py '$<' '$(@D)'
	touch '$@'

.PHONY: manifests
manifests: $(KUBE)/done ## Regenerate deploy/kubernetes from the Helm chart (conda-forge)
	@PATH='$(KUBE)/bin':"$$PATH" bash .make/manifests.sh write $(VERSION)

.PHONY: kubernetes-test
kubernetes-test: build pylance $(KUBE)/done $(BIN)/tools/versitygw ## The Helm chart and the manifests on a real API server; ONLY=regexp (conda-forge, full git history)
	@PATH='$(KUBE)/bin':"$$PATH" bash .make/manifests.sh check $(VERSION)
	PATH='$(BIN):$(BIN)/tools:$(KUBE)/bin':"$$PATH" LANCEMASTER_PREVIOUS_COMMIT='$(PREVIOUS_COMMIT)' \
		$(GO) -C internal/test/k8stest test -tags programs -count=1 -timeout 20m -run '$(ONLY)' ./chart/
