"""Measures a table as its application does: recall, the CPU time of warm queries, and the requests of a cold one."""

from __future__ import annotations

import contextlib
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import lancedb
import numpy as np

from lives import Model
from processes import running, wait
from sets import Vectors

K = 10
GRADED, TIMED, COLD = 300, 30, 4  # queries
TURNS = 3  # of each timed query, of which the fastest counts
KEY, SECRET = "tester", "not-a-secret"

Query = Callable[[Any], Any]  # of a table


def vector_queries(model: Model) -> Vectors:
    """Return held-out vectors of the topics that the table has."""
    _, sources = model.contents()
    return model.data.queries[np.isin(model.data.query_categories, model.data.categories[sources])][:GRADED]


def recall(table: Any, model: Model) -> float:
    """The vectors have length one, so the nearest row has the largest product. A tie is a hit."""
    keys, sources = model.contents()
    queries = vector_queries(model)
    products = queries @ model.data.rows[sources].T
    places = dict(zip(keys.tolist(), range(len(keys)), strict=True))
    hits = 0
    for query, product in zip(queries, products, strict=True):
        found = table.search(query).limit(K).select(["id", "_distance"]).to_arrow()["id"].to_pylist()
        last = np.partition(product, -K)[-K]
        hits += sum(product[places[key]] >= last - 1e-6 for key in set(found))
    return hits / (K * len(queries))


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


def milliseconds(tables: Sequence[Any], asked: Sequence[Query]) -> list[float]:
    """Return the median CPU time for each table. They take turns, so that all meet the same machine."""
    best = []
    for query in asked:
        for table in tables:
            query(table)  # fills the caches
        best.append(np.min([[timed(query, table) for table in tables] for _ in range(TURNS)], axis=0))
    return list(map(float, np.median(best, axis=0)))


def timed(query: Query, table: Any) -> float:
    start = time.process_time()
    query(table)
    return 1000 * (time.process_time() - start)


class Bucket:
    """A folder, as an S3 server serves it."""

    def __init__(self, folder: Path, address: str, log: Path) -> None:
        self.folder = folder
        self.log = log
        self.options = {
            "endpoint": f"http://{address}",
            "allow_http": "true",
            "region": "us-east-1",
            "aws_access_key_id": KEY,
            "aws_secret_access_key": SECRET,
        }

    def cold_reads(self, database: Path, asked: Sequence[Query]) -> float:
        """Return the mean number of requests to open the table and answer one query."""
        uri = f"s3://{database.relative_to(self.folder.parent)}"
        before = self.requests()
        for query in asked[:COLD]:
            query(lancedb.connect(uri, storage_options=self.options, session=lancedb.Session()).open_table("items"))
        return (self.requests() - before) / len(asked[:COLD])

    def requests(self) -> int:
        return sum(" s3_" in line for line in self.log.read_text().splitlines())


@contextlib.contextmanager
def served(server: Path, folder: Path, log: Path) -> Iterator[Bucket]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]

    def silent() -> str:
        with socket.socket() as client:
            return "the S3 server has not started" if client.connect_ex(("127.0.0.1", port)) else ""

    address = f"127.0.0.1:{port}"
    command = (server, "--quiet", "--port", address, "--access-log", log, "posix", folder.parent)
    keys = {"ROOT_ACCESS_KEY": KEY, "ROOT_SECRET_KEY": SECRET}
    with running(*command, env=keys, stdout=subprocess.DEVNULL) as process:
        wait(silent)
        try:
            yield Bucket(folder, address, log)
        finally:
            process.kill()  # its orderly stop waits for idle connections
