"""Tries whether this pylance builds each type of index, and refuses the commit of a job that was ended."""

from __future__ import annotations

import json
import re
import sys
import uuid
from typing import Any

import lance
import pyarrow as pa
from lance.commit import CommitConflictError
from lance.query import MinHashQuery

from engine import commit, pin
from engine.attempts import Attempts, error_of
from engine.indexes.build import build
from engine.indexes.create import attempt, create
from engine.job import Job
from engine.lancelib.errors import brief
from engine.lancelib.kinds import NEEDED
from engine.outcome import Failure, Outcome
from engine.protocol import Supervisor
from engine.request import BuildRequest, CreateRequest
from engine.settle import settle

Query = tuple[str, dict[str, Any]]  # a column, and a scan that finds one row by its index

EQUAL: Query = ("number", {"filter": "number = 299"})
NEAREST: Query = ("vector", {"nearest": {"column": "vector", "q": [10.0, 0.0, 5.0, 299.0, 0, 0, 0, 0], "k": 1}})
QUERIES: dict[str, Query] = {
    "BTREE": EQUAL,
    "BITMAP": ("word", {"filter": "word = 'word299'"}),
    "INVERTED": ("word", {"full_text_query": "word299"}),
    "LABEL_LIST": ("words", {"filter": "array_has_any(words, ['word299'])"}),
    "NGRAM": ("word", {"filter": "contains(word, 'word299')"}),
    "ZONEMAP": EQUAL,
    "BLOOMFILTER": EQUAL,
    "FM": ("word", {"filter": "contains(word, 'word299')"}),
    "MINHASHLSH": ("word", {"nearest": MinHashQuery("word299", "word"), "limit": 1}),
    "JSON": ("document", {"filter": "json_get_int(document, 'number') = 299"}),
    "RTREE": ("place", {"filter": "st_intersects(place, st_geomfromtext('POINT(299 0)'))"}),
}


def job_on_new_table(uri: str, column: str, index_type: str) -> Job[BuildRequest]:
    vectors = pa.array([[i % 17, i % 13, i % 7, i, 0, 0, 0, 0] for i in range(300)], pa.list_(pa.float32(), 8))
    words = [f"word{i}" for i in range(300)]
    table = pa.table({"number": range(300), "word": words, "words": [[word] for word in words], "vector": vectors})
    documents = pa.array([json.dumps({"number": i}) for i in range(300)], pa.json_())
    place = pa.field("place", pa.string(), metadata={"ARROW:extension:name": "geoarrow.wkt"})
    table = table.append_column("document", documents).append_column(place, [[f"POINT({i} 0)" for i in range(300)]])
    request = CreateRequest(
        job_uuid=str(uuid.uuid4()),
        dataset_uri=uri,
        admitted_dataset_version=lance.write_dataset(table, uri).version,
        index_name="tried",
        column_name=column,
        index_type=index_type,
        properties={"path": "number"} if index_type == "JSON" else {},
    )
    return Job(request, Supervisor())


def works(uri: str, index_type: str) -> bool:
    """Build, commit and query an index on a small table."""
    column, query = QUERIES.get(index_type, NEAREST)
    try:
        job = job_on_new_table(uri, column, index_type)
        if index_type == "BTREE":  # the whole job; to verify each type would delay the start by seconds
            create(job)
        else:
            attempts, ds = Attempts(job), job.table.open()
            commit.transaction(job, ds, attempt(attempts, ds, build(job, ds)))
        scanner = lance.dataset(uri).scanner(**query)
        if scanner.to_table().num_rows != 1 or not re.search(
            r"tried|\bMatchQuery|MinHashSearch", scanner.explain_plan()
        ):
            raise Failure(Outcome.FAILED, f"pylance {lance.__version__}: a query does not use {index_type}")
    except BaseException as error:  # a panic in Lance is no Exception
        if index_type in NEEDED:
            raise
        print(f"this worker builds no {index_type}: {brief(error)}", file=sys.stderr)
        return False
    return True


def check_seal(uri: str) -> None:
    """See whether this Lance refuses an attempt of a sealed job."""
    job = job_on_new_table(uri, "number", "BTREE")
    attempts, ds = Attempts(job), job.table.open()
    late = commit.prepare(job, ds, attempt(attempts, ds, build(job, ds)))
    if settle(job)["outcome"] != Outcome.SEALED or not isinstance(error_of(late), CommitConflictError):
        why = f"pylance {lance.__version__} commits a job that was ended"
        raise Failure(Outcome.FAILED, why).then(f"install {pin.PYLANCE}")
