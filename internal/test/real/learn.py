"""An application that sends cosine, filters, upserts and deletes. It prints the scores of its hits."""

import sys

import lance
import numpy as np
import pyarrow as pa

ROWS = 26_000
address = sys.argv[1]
random = np.random.default_rng(0)


def rows(first, count):
    numbers = range(first, first + count)
    vectors = pa.FixedSizeListArray.from_arrays(random.normal(size=count * 8).astype("float32"), 8)
    columns = {"id": [f"key{i}" for i in numbers], "tenant": [f"secret{i % 50}" for i in numbers]}
    return pa.table(columns | {"file": [i // 4 for i in numbers], "vec": vectors})


if sys.argv[2] == "write":
    table = lance.write_dataset(rows(0, ROWS), address)
    table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(rows(ROWS - 500, 510))
    table.delete("file = 7")
    lance.write_dataset(rows(0, 3), address, mode="append")
    sys.exit()

nearest = {"column": "vec", "q": np.ones(8), "k": 5, "metric": "cosine"}
table = lance.dataset(address)
hits = table.to_table(["id", "_distance"], nearest=nearest, filter="tenant = 'secret3'", prefilter=True)
print(hits["id"].to_pylist(), np.round(hits["_distance"].to_numpy(), 4))
sys.exit(7)
