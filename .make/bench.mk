##@ Benchmarks

.PHONY: bench
bench: build pylance $(BIN)/tools/versitygw $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Speed, memory and requests against baselines; ONLY=regexp, SCALE=0.1 (etcd)
	@'$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/bin/python3' -m compileall -qq '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/lib' # or each loop would pay for that
	@GO='$(GO)' LANCEMASTER_BIN='$(BIN)' LANCEMASTER_LANCEDB_PYTHON='$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/bin/python3' \
		LANCEMASTER_BENCH_SCALE='$(or $(SCALE),1)' bash internal/test/bench/run.sh '$(ONLY)'

.PHONY: bench-recall
bench-recall: build pylance $(BIN)/recall/$(LANCEDB_PYTHON) ## Recall, filters, scores and times through LanceDB, beside its default index; ONLY=regexp (apt, Hugging Face)
	LANCEDB_LOG=error $(call MODULE,$(BIN)/recall/env/bin/python3) recall.bench '$(BIN)/recall' --only '$(ONLY)'
$(BIN)/recall/$(LANCEDB_PYTHON):
	python3 -m venv --clear '$(@D)/env'
	'$(@D)/env/bin/pip' install --quiet --disable-pip-version-check lancedb==$(LANCEDB_PYTHON) numpy onnxruntime==1.32.0 tokenizers==1.0.1 safetensors
	touch '$@'

.PHONY: bench-price
bench-price: build pylance $(BIN)/recall/$(LANCEDB_PYTHON) $(BIN)/twins/lancedb-0.30.2/done ## Time, size and build of the exact index, beside its rivals and a compressed one; ONLY=regexp (Linux, apt, Hugging Face)
	LANCEDB_LOG=error $(call MODULE,$(BIN)/recall/env/bin/python3) recall.price '$(BIN)/recall' \
		'$(BIN)/recall/env' '$(BIN)/twins/lancedb-0.30.2' --only '$(ONLY)'

# The chart of the manual is a copy of bin/life/life.png.
.PHONY: bench-life
bench-life: build pylance $(BIN)/tools/versitygw $(BIN)/recall/matplotlib ## Query cost and size over a table's life, beside a cron job and a new copy; ONLY=regexp, RETENTION=7 (Linux, apt, Hugging Face)
	LANCEDB_LOG=error $(call MODULE,$(BIN)/recall/env/bin/python3) life.bench '$(BIN)/recall/data' '$(BIN)/life' \
		--only '$(ONLY)' $(if $(RETENTION),--retention '$(RETENTION)')
$(BIN)/recall/matplotlib: $(BIN)/recall/$(LANCEDB_PYTHON)
	'$(@D)/env/bin/pip' install --quiet --disable-pip-version-check matplotlib
	touch '$@'

.PHONY: bench-year
bench-year: build pylance $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Size and searches over a year of daily runs without cleanup, beside a twin; ONLY=default|stable|forever, DAYS=365 (Linux)
	LANCEDB_LOG=error $(call MODULE,$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/bin/python3) life.year --only '$(ONLY)' $(if $(DAYS),--days '$(DAYS)')

.PHONY: bench-tags
bench-tags: build pylance $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Size after ten weeks of tags and corrected labels, beside a twin and a cron job; ONLY=rows|column|indexed, ROWS=64000
	LANCE_LOG=error $(call MODULE,$(LANCEMASTER_PYTHON)) life.tags '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)' --only '$(ONLY)' $(if $(ROWS),--rows '$(ROWS)')

.PHONY: bench-learn
bench-learn: build pylance $(BIN)/tools/versitygw $(BIN)/recall/$(LANCEDB_PYTHON) ## An application's calls after learn, beside the right flags, a grid and no index; ROWS=500000, ONLY=calls|keys|scalars|wrapper|choice|cold (Linux, apt, Hugging Face)
	LANCEDB_LOG=error $(call MODULE,$(BIN)/recall/env/bin/python3) learn.bench '$(BIN)/recall/data' \
		$(if $(ROWS),--rows '$(ROWS)') --only '$(ONLY)'

.PHONY: bench-busy
bench-busy: build pylance $(BIN)/tools/versitygw $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Compaction and erasure beside a writer, and a cron job; ROWS=n, RATES='1 10', WRITERS=n, RUNS=n, DEADLINE=s, ONLY=regexp
	LANCE_LOG=error $(call MODULE,$(LANCEMASTER_PYTHON)) busy.bench '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)' --only '$(ONLY)' \
		$(if $(ROWS),--rows $(ROWS)) $(if $(RATES),--rates $(RATES)) $(if $(WRITERS),--writers $(WRITERS)) \
		$(if $(RUNS),--runs $(RUNS)) $(if $(DEADLINE),--deadline $(DEADLINE))

.PHONY: bench-engines
bench-engines: build pylance install-engines $(BIN)/twins/lancedb-0.30.2/done ## A Spark job in three rhythms, beside a cron job and a twin; MINUTES=7, SEED=n, ONLY=regexp (maven, openjdk-17-jdk-headless)
	LANCE_LOG=error $(call MODULE,$(LANCEMASTER_PYTHON)) rhythms.bench '$(BIN)/twins/lancedb-0.30.2' --only '$(ONLY)' \
		$(if $(MINUTES),--minutes $(MINUTES)) $(if $(SEED),--seed $(SEED))

# The other workloads wait for minutes at any scale, or repeat a suite of faults.
.PHONY: bench-sample
bench-sample: ## Check that the benchmarks run, and the recall on one real data set (etcd, apt)
	$(MAKE) bench SCALE=0.02 ONLY='Tables|CPU|Syncing|Jobs|Event|Day|Admissions'
	$(MAKE) bench-recall ONLY=fashion
	$(MAKE) bench-large ROWS=50000 ONLY='key|verify|deletes'
	$(MAKE) bench-reading ROWS=20000 ONLY='three'
	$(MAKE) bench-tags ROWS=4000 ONLY=column
	$(MAKE) bench-learn ROWS=50000 ONLY=calls
	$(MAKE) bench-busy ROWS=10000 RATES=3 ONLY='local|s3 up'

# The hard vectors are those of a language model, which is fetched only for them.
TOKENS := $(if $(if $(ONLY),$(findstring hard,$(ONLY)),all),$(BIN)/recall/data/multilingual.npy)
$(BIN)/recall/data/multilingual.npy: | $(BIN)/recall/$(LANCEDB_PYTHON)
	$(call MODULE,$(BIN)/recall/env/bin/python3) recall.sets '$(@D)'

.PHONY: bench-large
bench-large: build pylance $(TOKENS) $(BIN)/twins/lancedb-$(LANCEDB_PYTHON)/done ## Large tables in 1.5 GB, beside pylance and LanceDB; ROWS=1000000, ALONE=1, ONLY=regexp (Linux, Hugging Face, 45 GB in TMPDIR)
	LANCE_LOG=error $(call MODULE,$(LANCEMASTER_PYTHON)) large.bench '$(BIN)/twins/lancedb-$(LANCEDB_PYTHON)' \
		$(if $(ROWS),--rows '$(ROWS)') $(if $(ALONE),--no-baselines) $(if $(TOKENS),--tokens '$(TOKENS)') --only '$(ONLY)'

.PHONY: bench-reading
bench-reading: pylance ## The share of large jobs that goes to the reading before their commit; ROWS=1000000, ONLY=regexp
	LANCE_LOG=error $(call MODULE,$(LANCEMASTER_PYTHON)) reading.bench $(if $(ROWS),--rows '$(ROWS)') --only '$(ONLY)'

.PHONY: bench-build
bench-build: build pylance ## Overhead of a job over bare pylance
	LANCEMASTER_BIN='$(BIN)' $(GO) test -tags real -count=1 -timeout 20m -run '^$$' -bench Build -benchtime 1x ./internal/test/real/
