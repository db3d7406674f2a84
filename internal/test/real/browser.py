"""The tables that the pages are tested with: browser.py lake FOLDER, names FOLDER NAME, or grow TABLE ROWS."""

import itertools
import sys
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa

DIMENSION = 64
TEAMS = ["recommendations", "customer-support", "fraud_detection", "search-relevance", "catalog_enrichment"]
SUBJECTS = ["product_description_embeddings", "conversation_transcript_chunks", "clickstream-session-features"]
PLACES = ["eu-central-1_production", "us-east-2_production", "ap-southeast-1_staging", "us-west-2_backfill"]


def rows(count: int, first: int = 0) -> pa.Table:
    """Return rows whose vectors lie near a few dimensions, as embeddings do."""
    basis = np.random.default_rng(0).normal(size=(12, DIMENSION))
    dice = np.random.default_rng(first + 1)
    vectors = dice.normal(size=(count, 12)) @ basis + dice.normal(scale=0.3, size=(count, DIMENSION))
    flat = pa.array(vectors.astype(np.float32).ravel())
    return pa.table({"id": range(first, first + count), "vector": pa.FixedSizeListArray.from_arrays(flat, DIMENSION)})


def lake(folder: str) -> None:
    """Write 300 tables with long names, one that is worth indexing, two that are damaged, and one in another folder."""
    root = Path(folder)
    for n, (team, subject, place, version) in enumerate(itertools.product(TEAMS, SUBJECTS, PLACES, range(1, 6))):
        path = root / "teams" / team / f"{subject}_{place}_v{version}.lance"
        lance.write_dataset(rows(10 + n * 37 % 400), path)
        if n % 9 == 0:
            lance.write_dataset(rows(50), path, mode="overwrite")
    lance.write_dataset(rows(60_000), root / "shop" / "products.lance")
    lance.write_dataset(rows(100), root / "scratch" / "experiment.lance")
    for name, files in {"reviews": "data/*", "returns": "_versions/*.manifest"}.items():
        path = root / "shop" / f"{name}.lance"
        lance.write_dataset(rows(5000), path)
        for file in path.glob(files):
            file.write_bytes(b"x" * file.stat().st_size)


def long_names(folder: str, name: str) -> None:
    """Write a table whose index has its name. That of the column leaves room for a rule's "_idx"."""
    ds = lance.write_dataset(rows(100).rename_columns([name[:-4], "vector"]), Path(folder, f"{name}.lance"))
    ds.create_scalar_index(name[:-4], "BTREE", name=name)
    lance.write_dataset(rows(100), Path(folder, "brief.lance"))


def grow(path: str, count: str) -> None:
    lance.write_dataset(rows(int(count), lance.dataset(path).count_rows()), path, mode="append")


if __name__ == "__main__":
    if sys.argv[1] == "lake":
        lake(sys.argv[2])
    elif sys.argv[1] == "names":
        long_names(sys.argv[2], sys.argv[3])
    else:
        grow(sys.argv[2], sys.argv[3])
