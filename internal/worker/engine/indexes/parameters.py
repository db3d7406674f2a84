"""Finds the parameters of a build."""

from __future__ import annotations

import json
from typing import Any

from lance import LanceDataset

from engine.indexes import definition
from engine.indexes.definition import Definition, Parameters
from engine.indexes.kinds import KINDS
from engine.job import Job
from engine.outcome import Failure, Outcome


def column_of(job: Job, ds: LanceDataset) -> Any:  # the stub of LanceField lacks to_arrow
    column = ds.lance_schema.field_case_insensitive(job.request["column_name"])
    if column is None:
        raise Failure(Outcome.STALE, f"the table has no column {job.request['column_name']!r}")
    return column


def parameters(job: Job, name: str, ds: LanceDataset, rows: int, old: Definition | None) -> Parameters:
    """Read the properties. What they leave out comes from the old index, or else follows from the table."""
    found: Parameters = {}
    kind = KINDS[name]
    for key, text in json.loads(job.request.get("properties_json") or "{}").items():
        if key.lower() == "index_type":
            continue
        try:
            found[key.lower()] = kind.properties[key.lower()](str(text))
        except (KeyError, ValueError) as error:
            raise Failure(Outcome.REFUSED, f"{name} does not take the property {key}={text}") from error
    if old:
        found = old.inherited(name, found) | found
    if name == "INVERTED" and "text_format_version" in job.request:
        found["format_version"] = job.request["text_format_version"]
    if kind.partition and "num_partitions" not in found:
        found |= definition.partitioning(old, name, rows, kind.partition, job.request.get("max_num_partitions", 4096))
    if "num_sub_vectors" in kind.properties:
        dimension = getattr(column_of(job, ds).to_arrow().type, "list_size", 1)
        most = min(-(-dimension // 16), job.request.get("max_num_sub_vectors", 256))
        # About 16 values in each.
        found.setdefault("num_sub_vectors", max(n for n in range(1, most + 1) if dimension % n == 0))
    return found
