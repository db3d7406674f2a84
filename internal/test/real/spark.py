"""Run Spark statements on the REST catalog `lake`, whose key is in KEY: spark.py URL STATEMENT...

It prints the rows of the last statement as JSON.
"""

import json
import os
import sys

from robustness.engines.with_spark import session

url, *statements = sys.argv[1:]
spark = session()
spark.conf.set("spark.sql.catalog.lake", "org.lance.spark.LanceNamespaceSparkCatalog")
for key, value in {"impl": "rest", "uri": url, "header.x-api-key": os.environ["KEY"]}.items():
    spark.conf.set(f"spark.sql.catalog.lake.{key}", value)
for statement in statements:
    rows = spark.sql(statement).collect()
print("rows", json.dumps(rows))
spark.stop()
