"""Measures a table as its application does: recall, the CPU time of warm queries, and the requests of a cold one."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import lancedb
import numpy as np

from life.lives import Model
from recall.sets import Vectors
from robustness.meter import Truth

K = 10
GRADED, TIMED, COLD = 300, 30, 4  # queries
TURNS = 3  # of each timed query, of which the fastest counts

Query = Callable[[Any], Any]  # of a table


def vector_queries(model: Model) -> Vectors:
    """Return held-out vectors of the topics that the table has."""
    _, sources = model.contents()
    return model.data.queries[np.isin(model.data.query_categories, model.data.categories[sources])][:GRADED]


def recall(table: Any, model: Model) -> float:
    keys, sources = model.contents()
    queries = vector_queries(model)
    truth = Truth(model.data.rows[sources], queries, "l2", K)
    places = dict(zip(keys.tolist(), range(len(keys)), strict=True))
    recalls = []
    for number, query in enumerate(queries):
        found = table.search(query).limit(K).select(["id", "_distance"]).to_arrow()["id"].to_pylist()
        recalls.append(truth.recall(number, [places[key] for key in found]))
    return statistics.fmean(recalls)


def queries(model: Model) -> dict[str, list[Query]]:
    """Return queries of each kind. All fetch their rows."""
    keys, sources = model.contents()
    drawn = np.random.default_rng(2).integers(0, len(keys), TIMED)
    texts = model.rows(keys[drawn], sources[drawn])["text"].to_pylist()
    words = [" ".join(sorted(filter(str.isalpha, text.split()), key=len)[-2:]) or "kind" for text in texts]
    return {
        "vector": [lambda t, q=q: t.search(q).limit(K).to_arrow() for q in vector_queries(model)[:TIMED]],
        "text": [lambda t, q=q: t.search(q, query_type="fts").limit(K).to_arrow() for q in words],
        "key": [lambda t, q=q: t.search().where(f"id = {q}").limit(K).to_arrow() for q in keys[drawn]],
    }


@dataclass
class Bucket:
    """A folder, as an S3 server serves it."""

    folder: Path
    options: dict[str, str]
    log: Path  # of its requests

    def cold_reads(self, database: Path, asked: Sequence[Query]) -> float:
        """Return the mean number of requests to open the table and answer one query."""
        uri = f"s3://{database.relative_to(self.folder.parent)}"
        before = self.requests()
        for query in asked[:COLD]:
            query(lancedb.connect(uri, storage_options=self.options, session=lancedb.Session()).open_table("items"))
        return (self.requests() - before) / len(asked[:COLD])

    def requests(self) -> int:
        return sum(" s3_" in line for line in self.log.read_text().splitlines())
