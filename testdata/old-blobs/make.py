"""Writes table.lance beside this file. Run it with pylance 8.0.0, whose NULL blobs Lance 9 to 15 read wrongly.

Fragments 0 to 2 have NULL blobs, in a struct beside a score or at the top level. Fragments 3 to 5 have none.
"""

import shutil
from pathlib import Path

import lance
import pyarrow as pa

TABLE = Path(__file__).with_name("table.lance")
ROWS = 4
# The row of each fragment whose blob is NULL, in the struct and at the top level.
NULLS = [(1, None), (0, 2), (None, 3), (None, None), (None, None), (None, None)]


def blobs(null: int | None) -> pa.Array:
    return lance.blob_array([None if row == null else b"x" * row for row in range(ROWS)])


shutil.rmtree(TABLE, ignore_errors=True)
for number, (inner, top) in enumerate(NULLS):
    ids = pa.array(range(number * ROWS, (number + 1) * ROWS))
    fields = [lance.blob_field("image"), pa.field("score", pa.int64())]
    rated = pa.StructArray.from_arrays([blobs(inner), ids], fields=fields)
    schema = pa.schema([("id", pa.int64()), ("rated", rated.type), lance.blob_field("video")])
    rows = pa.Table.from_arrays([ids, rated, blobs(top)], schema=schema)
    lance.write_dataset(rows, TABLE, mode="append" if number else "create", data_storage_version="2.2")
