"""An application that upserts whole rows or only vectors, and searches texts that have no index."""

import sys

import lance
import numpy as np
import pyarrow as pa

ROWS = 26_000
address, action = sys.argv[1:]


def rows(ids, seed):
    values = np.random.default_rng(seed).random(len(ids) * 128, "float32")
    texts = [f"The Runner{i % 5000} {'runs ' * (i % 7)}{seed}" for i in ids]
    return pa.table({"id": ids, "text": texts, "vec": pa.FixedSizeListArray.from_arrays(values, 128)})


table = lance.write_dataset(rows(range(ROWS), 0), address) if action == "write" else lance.dataset(address)
if action == "search":
    query = lance.query.MatchQuery("Runner7 runner8", "text")
    hits = table.to_table(["id", "_score"], full_text_query=query, limit=10)
    print(hits["id"].to_pylist(), np.round(hits["_score"].to_numpy(), 3))
else:
    first = 10 * table.version
    source = rows(range(first, first + 5), table.version).drop_columns(["text"] if action == "embed" else [])
    table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(source)
