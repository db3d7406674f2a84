"""Tables that an optimize or a compaction of pylance 15 would harm. Each function writes one, as it is before that."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

import lance
import numpy as np
import pyarrow as pa

SHAPES = pa.list_(pa.struct([("rings", pa.list_(pa.list_(pa.int32()))), ("kind", pa.string())]))
NAME = "zorbas"
RENAMED = range(0, 200, 20)  # the rows that lose it


def appends(
    uri: str, kind: pa.DataType, parts: list[list[Any]], metadata: dict[str, str] | None = None, **options: Any
) -> lance.LanceDataset:
    """Write a fragment for each list of values, with the columns id and c."""
    schema, start = pa.schema([("id", pa.int64()), pa.field("c", kind, metadata=metadata)]), 0
    for part in parts:
        rows = pa.table({"id": range(start, start + len(part)), "c": part}, schema)
        ds = lance.write_dataset(rows, uri, mode="append" if start else "create", **options)
        start += len(part)
    return ds


def values(uri: str, column: str = "c", **options: Any) -> dict[int, Any]:
    rows = lance.dataset(uri).to_table({"id": "id", "value": column}, **options)
    return dict(zip(rows["id"].to_pylist(), rows["value"].to_pylist(), strict=True))


def nested_nulls(uri: str, **options: Any) -> None:
    """Once an empty list and a NULL struct share a page, the column cannot be read."""
    parts: list[list[Any]] = [[[{"rings": [[i, 1], [2]], "kind": "area"}]] * 3 for i in range(12)]
    parts[2][1], parts[9][1] = [], [None]
    appends(uri, SHAPES, parts, **options)


def old_blobs(uri: str) -> None:
    shutil.copytree(Path(__file__).parents[4] / "testdata/old-blobs/table.lance", uri)


def constant_leaf(uri: str) -> None:
    """Without its deleted rows, the first fragment has a required leaf of one value beside a NULL row."""
    point = pa.struct([pa.field("visible", pa.bool_(), nullable=False)])
    varied = [None, {"box": [{"visible": False}] * 2}, {"box": [{"visible": True}] * 2}]
    appends(uri, pa.struct([("box", pa.list_(point, 2))]), [varied] * 3).delete("id % 3 = 2")


def legacy_statistics(uri: str) -> None:
    """A page with one value and a NULL gets statistics by which filters take the NULL for that value."""
    appends(uri, pa.string(), [["b"]] * 11 + [[None]], data_storage_version="legacy")


def packed_list(uri: str) -> None:
    kind = pa.list_(pa.struct([("k", pa.int64()), ("v", pa.int64())]))
    appends(uri, kind, [[[{"k": i, "v": -i}]] for i in range(12)], {"lance-encoding:packed": "true"})


def required_field(uri: str) -> None:
    """Fragment 30 has deleted rows for which a required field of a struct has no value. Its rewrite fails."""
    kind = pa.list_(pa.struct([("p", pa.int32())]))
    ds = appends(uri, kind, [[[{"p": i}] for i in range(rows)] for rows in [5] * 30 + [6000] + [5] * 30])
    ds.delete("id >= 150 AND id < 6100")
    added = pa.list_(pa.struct([pa.field("z", pa.int32(), nullable=False)]))
    ds.add_columns(pa.table({"c": pa.array([[{"z": i}] for i in range(ds.count_rows())], added)}).to_reader())


def texts(ids: range, *, named: bool) -> pa.Table:
    words = [f"a{i % 97} b{i % 89} c{i}" + (f" {NAME}" if named and i % 20 == 0 else "") for i in ids]
    return pa.table({"id": ids, "text": words})


def renamed_texts(uri: str, way: str = "upsert", **options: Any) -> None:
    """The texts of the small first fragment are rewritten in place, and some lose a name."""
    lance.write_dataset(texts(range(200), named=True).append_column("x", [range(200)]), uri, **options)
    ds = lance.write_dataset(texts(range(200, 4000), named=True).append_column("x", [range(3800)]), uri, mode="append")
    ds.create_scalar_index("text", "INVERTED")
    ds.create_scalar_index("id", "BTREE")
    if way == "upsert":
        ds.merge_insert("id").when_matched_update_all().execute(texts(RENAMED, named=False))
        return
    rewritten, fields = ds.get_fragments()[0].update_columns(texts(RENAMED, named=False), "id")
    update = lance.LanceOperation.Update(updated_fragments=[rewritten], fields_modified=fields)
    lance.LanceDataset.commit(uri, update, read_version=ds.version)


def hits(uri: str, word: str) -> list[int]:
    return sorted(lance.dataset(uri).to_table(["id", "_score"], full_text_query=word)["id"].to_pylist())


def fm_with_nulls(uri: str) -> None:
    ds = appends(uri, pa.string(), [[f"a b word {i} c d" for i in range(300)]])
    ds.create_scalar_index("c", "FM")
    ds.insert(pa.table({"id": range(300, 310), "c": [None if i % 2 else "word" for i in range(10)]}))


def clustered(start: int, count: int, centres: range, spread: float = 0.3) -> pa.Table:
    """Draw vectors around some of 64 fixed centres. Those from 32 on lie far from the others."""
    dice = np.random.default_rng(start)
    middles = np.random.default_rng(0).normal(size=(64, 16)) + 9 * np.repeat([0, 1], 32)[:, None]
    points = (middles[dice.choice(centres, count)] + spread * dice.normal(size=(count, 16))).astype("float32")
    return pa.table(
        {"id": range(start, start + count), "vector": pa.FixedSizeListArray.from_arrays(points.ravel(), 16)}
    )


def grown(uri: str, kind: str, rows: int, centres: range, **parameters: Any) -> None:
    """Index 1,000 vectors, and append more."""
    ds = lance.write_dataset(clustered(0, 1000, range(32)), uri)
    ds.create_index("vector", kind, num_partitions=1, **parameters)
    ds.insert(clustered(1000, rows, centres))


def recall(uri: str) -> float:
    ds = lance.dataset(uri)
    queries = ds.to_table(["vector"])["vector"].to_pylist()[:: ds.count_rows() // 40]

    def nearest(query: list[float], **options: Any) -> set[int]:
        asked = {"column": "vector", "q": query, "k": 10, **options}
        return set(ds.to_table(["id", "_distance"], nearest=asked)["id"].to_pylist())

    return sum(len(nearest(query) & nearest(query, use_index=False)) for query in queries) / (10 * len(queries))
