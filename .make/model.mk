##@ Model checking

.PHONY: model
model: ## Model-check the dispatch and commit protocols, and that each guard is needed (spin, gcc)
	@bash docs/contributing/model/run.sh
	@bash docs/contributing/model/guards.sh

.PHONY: model-full
model-full: ## Check the guards with the bounds of the full model (spin, gcc)
	@MODEL_FULL=1 bash docs/contributing/model/guards.sh
