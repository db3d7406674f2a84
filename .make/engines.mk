##@ Batch engines

# Each engine has an environment of its own, since they need different versions of pylance.
ENGINES_SOURCE := internal/test/robustness/engines
ENGINES := $(addprefix $(BIN)/engines/,spark/jars/Checkpoints.class daft/done ray/done duckdb/done)

# Spark 3.5 does not start on Java 25. docs/contributing/robustness.md says why it is that Spark.
SPARK_JAVA ?= $(firstword $(wildcard /usr/lib/jvm/java-17-openjdk-*))
engines catalogs bench-engines: export JAVA_HOME = $(SPARK_JAVA)

.PHONY: install-engines
install-engines: $(ENGINES) ## Install Spark, Daft, Ray and DuckDB into bin/engines (maven, openjdk-17-jdk-headless)

# A new checkout has new dates, which alone are no reason to download gigabytes again.
$(BIN)/engines/%/done: $(ENGINES_SOURCE)/requirements/%.txt
	cmp --silent '$<' '$@' || { '$(OLDER_PYTHON)' -m venv --clear '$(@D)' && \
		'$(@D)/bin/pip' install --quiet --disable-pip-version-check --requirement '$<'; }
	cp '$<' '$@'

# Spark has the other libraries that its connector needs, and breaks with the connector's releases of them.
$(BIN)/engines/spark/jars/done: $(ENGINES_SOURCE)/requirements/spark.pom.xml $(BIN)/engines/spark/done
	cmp --silent '$<' '$@' || { rm -rf '$(@D)' && \
		mvn --batch-mode --quiet --file '$<' org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies -DoutputDirectory='$(@D)' \
			-DincludeGroupIds=org.lance,org.questdb,org.apache.arrow,com.google.flatbuffers,org.eclipse.collections,org.openapitools,org.apache.httpcomponents; }
	cp '$<' '$@'
$(BIN)/engines/spark/jars/Checkpoints.class: $(ENGINES_SOURCE)/Checkpoints.java $(BIN)/engines/spark/jars/done
	'$(SPARK_JAVA)/bin/javac' -proc:none -classpath "$$(echo '$(BIN)'/engines/spark/lib/*/site-packages/pyspark/jars)/*" -d '$(@D)' '$<'

# Each engine shares its tables with the release of LanceDB that has its version of Lance.
ENGINE_CLIENTS := $(addprefix $(BIN)/twins/lancedb-,$(LANCEDB_PYTHON) 0.41.0 0.36.0 0.32.0 0.30.2)

.PHONY: engines engines-sample
engines: build pylance $(BIN)/tools/versitygw install-engines $(ENGINE_CLIENTS:=/done) ## Our jobs within the statements of Spark, Daft and Ray; ONLY=regexp, REPLAY=steps (maven, openjdk-17-jdk-headless)
	@$(call MIX,engines) $(MIX_OPTIONS) --keep-going

engines-sample: ONLY = ^(spark-(update-written-unheld-folder|merge-computing-held-s3|delete-computing-(control|known)-folder)|(daft|ray)-backfill-(computing-(held|control)|written-unheld)-folder|recipe-(spark|duckdb))
engines-sample: engines ## The same for some statements of each engine, and two recipes (maven, openjdk-17-jdk-headless)
