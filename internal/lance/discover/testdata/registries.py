"""Writes registries as older versions of Lance keep them, in fragments with deletions. Prints their tables as JSON."""

import json
import sys

import lance
import pyarrow as pa


def rows(names: list[str]) -> pa.Table:
    ids = [f"shop${name}" for name in names]
    locations = [f"0123abcd_{name}" for name in ids]
    return pa.table({"object_id": ids, "object_type": ["table"] * len(ids), "location": locations})


found = {}
for version in ("2.0", "2.1", "2.2"):
    uri = f"{sys.argv[1]}/{version}/__manifest"
    lance.write_dataset(rows([f"t{i}" for i in range(9000)]), uri, data_storage_version=version, max_rows_per_file=8000)
    ds = lance.write_dataset(rows(["50%25"]), uri, mode="append")
    if version == "2.1":
        ds.update_config({"lance.deletions.inline_max_bytes": "100000"})
    ds.delete("object_id > 'shop$t1' AND object_id != 'shop$t77' AND object_id != 'shop$t8888'")
    found[version] = {row["object_id"]: row["location"] for row in ds.to_table().to_pylist()}
print(json.dumps(found))
