##@ Package and release

# What is shipped is built with a Go that has the fixes of all known advisories, whichever is installed. Go downloads it.
release wheel image-context worker-image-context reproducible vuln: export GOTOOLCHAIN := $(shell cat .ci/release-go.txt)

.PHONY: release
release: $(BIN)/tools/cyclonedx-gomod ## Build the release archives, checksums and SBOMs in dist/
	@GO='$(GO)' bash .make/release.sh build dist
	@GO='$(GO)' bash .make/release.sh sbom dist
	@GO='$(GO)' bash .make/release.sh check dist

.PHONY: wheel
wheel: $(BIN)/hatch/done ## Build the Python wheels in dist/
	@GO='$(GO)' PYTHON='$(BIN)/hatch/bin/python3' bash .make/release.sh wheel dist
$(BIN)/hatch/done:
	python3 -m venv --clear '$(@D)'
	'$(@D)/bin/pip' install --quiet --disable-pip-version-check hatchling==1.33.0
	touch '$@'

.PHONY: image
image: image-context ## Build the image lancemaster:local (buildah or docker)
	@bash .make/image.sh '$(BIN)/image' deploy/docker/Dockerfile lancemaster:local $(VERSION)

.PHONY: worker-image
worker-image: worker-image-context ## Build the image lanceworker:local, with pylance (buildah or docker)
	@bash .make/image.sh '$(BIN)/worker-image' deploy/docker/worker.Dockerfile lanceworker:local $(VERSION)

.PHONY: worker-image-context
worker-image-context: $(BIN)/hatch/done
	rm -rf '$(BIN)/worker-image'
	@RELEASE_TARGETS=linux-$(shell $(GO) env GOHOSTARCH) GO='$(GO)' PYTHON='$(BIN)/hatch/bin/python3' bash .make/release.sh wheel '$(BIN)/worker-image'

# What goes into the image. Its time and paths are fixed, so that equal sources make an equal image.
.PHONY: image-context
image-context:
	rm -rf '$(BIN)/image' && mkdir -p '$(BIN)/image/lib/lancemaster'
	chmod 0777 '$(BIN)/image/lib/lancemaster'
	$(GO) build -trimpath -o '$(BIN)/image/bin/' ./cmd/lancemaster ./cmd/lanceworker-stub
	cp "$${CA_BUNDLE:-/etc/ssl/certs/ca-certificates.crt}" '$(BIN)/image/ca-certificates.crt'
	install -m 0644 deploy/docker/lancemaster.yaml '$(BIN)/image/lancemaster.yaml'

.PHONY: reproducible
reproducible: ## Check that two builds of the archives are identical
	@GO='$(GO)' bash .make/release.sh reproducible

.PHONY: vuln
vuln: $(BIN)/tools/govulncheck ## Check the Go of releases and the dependencies for known vulnerabilities; GOVULNDB=url
	@GO='$(GO)' bash .make/vuln.sh '$<'

$(BIN)/tools/cyclonedx-gomod $(BIN)/tools/govulncheck: .ci/releasetools/go.mod .ci/releasetools/go.sum
	$(TOOL)
