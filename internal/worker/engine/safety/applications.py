"""Recognizes common applications by the columns of their tables. internal/job/application reads the same facts."""

from __future__ import annotations

import functools
import json
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import pyarrow as pa
from lance import LanceDataset

Facts = dict[str, Any]


@functools.cache
def known() -> list[Facts]:
    """In the source tree the file is a link. A worker writes its own copy there."""
    return list(json.loads(Path(__file__).with_suffix(".json").read_text())["applications"])


def searching(ds: LanceDataset, column: str) -> Facts:
    """Return the facts of the table's application if its vector queries go to this column, or else none."""
    facts = of(ds)
    return facts if facts.get("vector") == column else {}


def of(ds: LanceDataset) -> Facts:
    has = set(paths(ds.schema))
    for facts in known():
        top_level = {path.partition(".")[0] for path in facts["columns"]}
        if has.issuperset(facts["columns"]) and (not facts.get("only") or len(top_level) == len(ds.schema)):
            return facts
    return {}


def paths(fields: Iterable[pa.Field], parent: str = "") -> Iterator[str]:
    for field in fields:
        yield parent + field.name
        if pa.types.is_struct(field.type):
            yield from paths(field.type, f"{parent}{field.name}.")
