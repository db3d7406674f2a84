##@ Fault injection

# RUN=regexp chooses tests, SEED=n repeats a run's choices, FOR=30m is how long the random mix or the seeded runs go on.
RUN ?= ^Test(Mix|Life|Disk|Net)
FAULTS = LANCEMASTER_BIN='$(BIN)' LANCEMASTER_FAULTS_SEED='$(SEED)' LANCEMASTER_FAULTS_TIME='$(or $(FOR),$(1))' \
	$(GO) test -count=1 -v -timeout $(if $(FOR),24h,15m)

# The second program is a feature level ahead. The tests open state files of both, so they are of the next level too.
.PHONY: faults
faults: build ## Real masters under process, disk and network faults; RUN=regexp, SEED=n, FOR=30m (root, strace, ip, nft)
	$(GO) build -tags nextlevel $(call STAMP,$(VERSION)+nextlevel) -o '$(BIN)/nextlevel/' ./cmd/lancemaster
	$(call FAULTS) -tags 'faults nextlevel' -parallel 3 -run '$(RUN)' ./internal/test/faults/

.PHONY: faults-seeded
faults-seeded: ## Simulated clusters in virtual time; SEED=n, FOR=30m
	$(call FAULTS,2m) -run '^TestSeeded$$' ./internal/test/testcluster/

# Trials: N=40 is how many jobs there are, SEED=n repeats a run's choices.
.PHONY: trials
trials: build pylance $(BIN)/tools/versitygw ## Kill workers and masters during builds, and check every outcome; N=40, SEED=n
	@LANCEMASTER_BIN='$(BIN)' LANCEMASTER_TRIALS='$(or $(N),40)' LANCEMASTER_TRIALS_SEED='$(SEED)' \
		$(GO) test -tags real -count=1 -v -timeout 24h -run '^Test(Kills|Trials)$$' ./internal/test/real/ | tee '$(BIN)/trials.log'
	@grep '^trials: .* passed' '$(BIN)/trials.log'

# The trial of upkeep: MINUTES=3 is how long it goes on, SEED=n repeats a run's choices.
.PHONY: upkeep-trial
upkeep-trial: build pylance $(BIN)/tools/versitygw ## Kill workers and masters during maintenance of 20 busy tables; MINUTES=3, SEED=n
	@LANCEMASTER_BIN='$(BIN)' LANCEMASTER_UPKEEP_TRIAL='$(or $(MINUTES),3)' LANCEMASTER_UPKEEP_TRIAL_SEED='$(SEED)' \
		$(GO) test -tags real -count=1 -v -timeout 24h -run '^TestUpkeepTrial$$' ./internal/test/real/ | tee '$(BIN)/upkeep-trial.log'
	@grep '^upkeep trial: .* passed' '$(BIN)/upkeep-trial.log'

.PHONY: powercut
powercut: build pytest $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Cut the power under runs, and under an application; CUTS=200, SEED=n (root, loop devices, mkfs.ext4, strace)
	'$(LANCEMASTER_PYTHON)' -m pytest -q internal/worker/engine/tests/traced.py
	$(call MODULE,$(LANCEMASTER_PYTHON)) powercut.powercut --cuts $(or $(CUTS),200) $(if $(SEED),--seed $(SEED))
	$(call MODULE,$(LANCEMASTER_PYTHON)) powercut.crash '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)' --cuts $(or $(CUTS),200) $(if $(SEED),--seed $(SEED))
