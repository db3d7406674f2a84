##@ Deployment

.PHONY: wheel-test
wheel-test: export RELEASE_TARGETS ?= $(shell $(GO) env GOHOSTOS)-$(shell $(GO) env GOHOSTARCH)
wheel-test: wheel ## Install from the wheel, from source and with go install
	@GO='$(GO)' bash internal/test/deploy/wheel.sh dist

.PHONY: image-test
image-test: image-context ## The master's image (root, buildah)
	@bash internal/test/deploy/image.sh '$(BIN)/image'

.PHONY: worker-image-test
worker-image-test: build worker-image-context ## The worker's image (root, buildah, mmdebstrap)
	@bash internal/test/deploy/workerimage.sh '$(BIN)/worker-image'

.PHONY: systemd-test
systemd-test: build ## The systemd units (systemd)
	@bash internal/test/deploy/systemd.sh '$(BIN)'

.PHONY: alerts-test
alerts-test: ## The Prometheus alerts and the Grafana dashboard (promtool)
	@bash internal/test/deploy/alerts.sh
