"""What the tests ask of Lance: table.py make|prose|append|batches|health|disturb|others|judge|look|build PATH."""

import json
import random
import re
import sys
import time
import uuid
from pathlib import Path

import lance
import pyarrow as pa

DIMENSION = 32
QUERIES = {
    "vec_idx": {"nearest": {"column": "vec", "q": [0.5] * DIMENSION, "k": 3}},
    "id_idx": {"filter": "id = 77"},
    "kind_idx": {"filter": "kind = 'kind7'"},
    "text_idx": {"full_text_query": "word77"},
}


def rows(count: int, first: int = 0) -> pa.Table:
    dice = random.Random(first)
    vectors = pa.array([dice.random() for _ in range(count * DIMENSION)], pa.float32())
    ids = range(first, first + count)
    return pa.table(
        {
            "id": ids,
            "kind": [f"kind{i % 10}" for i in ids],
            "text": [f"a word{i} of many" for i in ids],
            "vec": pa.FixedSizeListArray.from_arrays(vectors, DIMENSION),
        }
    )


def make(path: str, count: str) -> None:
    lance.write_dataset(rows(int(count)), path, max_rows_per_file=int(count) // 4)


def prose(path: str) -> None:
    lance.dataset(path).add_columns({"body": "concat(text, ', and enough others to make it a sentence')"})


def append(path: str, times: str) -> None:
    for turn in range(1, int(times) + 1):
        lance.write_dataset(rows(100, turn * 1_000_000), path, mode="append")


def batches(path: str) -> None:
    """Append two batches of about 9 MB."""
    for _ in range(2):
        lance.write_dataset(rows(65_000, lance.dataset(path).count_rows()), path, mode="append")


def health(path: str) -> None:
    ds = lance.dataset(path)
    print(json.dumps({"fragments": len(ds.get_fragments()), "versions": len(ds.version_refs())}))


def compact_until_it_lands(path: str, target_rows: int) -> None:
    """Lance asks for a retry if the commit of an index comes first."""
    while True:
        try:
            lance.dataset(path).optimize.compact_files(target_rows_per_fragment=target_rows)
        except OSError as error:
            if "preempted by concurrent transaction CreateIndex" not in str(error):
                raise
        else:
            return


def disturb(path: str) -> None:
    """Append, delete and compact. Pauses between compactions double, so that any build gets its turn."""
    for turn in range(1, 10_000):
        lance.write_dataset(rows(100, turn * 1_000_000), path, mode="append")
        lance.dataset(path).delete(f"id = {100 + turn}")
        if turn.bit_count() == 1:
            compact_until_it_lands(path, 1000 * turn)
        print(turn, flush=True)
        time.sleep(0.3)


def others(path: str, seed: str) -> None:
    """Write and tend a table, as users do. Some of it fails, as the store is slow and others win."""
    dice = random.Random(f"{seed}{path}")
    for turn in range(1, 10_000):
        try:
            ds = lance.dataset(path)
            match dice.randrange(8):
                case 0:
                    ds.optimize.compact_files(target_rows_per_fragment=1000 * turn)
                case 1 | 2:
                    ds.optimize.optimize_indices()
                case 3:
                    ds.delete(f"id = {turn}")
                case _:
                    lance.write_dataset(rows(20, turn * 1_000_000), path, mode="append")
        except (OSError, RuntimeError, ValueError):
            pass
        time.sleep(dice.random())


def judge(path: str, file: str) -> None:
    """Print the jobs of which the table shows something else than the master said, and indexes that are there twice."""
    ds = lance.dataset(path)
    history = [(ref["version"], ds.read_transaction(ref["version"]).uuid) for ref in ds.version_refs()]
    jobs = json.loads(Path(file).read_text(encoding="utf-8"))
    for job in jobs:
        own, name, state = uuid.UUID(job["intent"]["uuid"]), job["target"]["index_name"], job["state"]
        ids = {str(uuid.uuid5(own, f"attempt-{n}")) for n in range(1, 100)}
        landed = [version for version, tx in history if tx in ids]
        if job["intent"]["mutation"] == "DROP":
            after = [version for version, _ in history if version > job["snapshot"]["dataset_version"]]
            gone = any(name not in names(ds.checkout_version(version)) for version in after)
            right = gone if state == "COMMITTED" else state == "UNKNOWN" or not landed
        else:
            right = len(landed) == (state == "COMMITTED") and state != "UNKNOWN"
        if not right:
            print(f"job {job['job_id']} is {state}, and its commits are {landed}")
    for version, _ in history:
        for index in ds.checkout_version(version).describe_indices():
            covered = [fragment for segment in index.segments for fragment in segment.fragment_ids]
            if len(covered) != len(set(covered)):
                print(f"version {version} has {index.name} twice")


def names(ds: lance.LanceDataset) -> set[str]:
    return {index.name for index in ds.describe_indices()}


def look(path: str, name: str) -> None:
    """Tell how many indexes have a name, and what a query makes of it."""
    ds = lance.dataset(path)
    found = {"indexes": len([index for index in ds.describe_indices() if index.name == name]), "rows": ds.count_rows()}
    if found["indexes"]:
        query = ds.scanner(**QUERIES[name])
        found["covered"] = ds.stats.index_stats(name)["num_indexed_rows"]
        found["segments"] = ds.stats.index_stats(name)["num_indices"]
        found["used"] = bool(re.search(rf"\b{name}\b|\bMatchQuery", query.explain_plan()))
        found["results"] = query.to_table().num_rows
    print(json.dumps(found))


def build(path: str, column: str, kind: str) -> None:
    """Tell how many seconds pylance alone takes to build and commit an index with a worker's parameters."""
    ds = lance.dataset(path)
    name, began = f"bare_{column}", time.perf_counter()
    if kind == "ivf_pq":
        ds.create_index(
            column, "IVF_PQ", name, num_partitions=max(1, ds.count_rows() // 8192), num_sub_vectors=2, replace=True
        )
    else:
        ds.create_scalar_index(column, {"btree": "BTREE", "fts": "INVERTED"}[kind], name, replace=True)
    print(time.perf_counter() - began)


if __name__ == "__main__":
    COMMANDS = [make, prose, append, batches, health, disturb, others, judge, look, build]
    next(c for c in COMMANDS if c.__name__ == sys.argv[1])(*sys.argv[2:])
