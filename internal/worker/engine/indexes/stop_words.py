"""Keeps in a full-text index the English words that an older Lance searches for.

An index only says that it drops the stop words of a language, and a newer Lance has a much longer list of them. In the
rows that it has indexed, an older one finds no word such as "down" or "own", and no phrase that has one. So the index
gets the short list as its own, which every Lance obeys.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.indexes import definition
from engine.job import Job
from engine.lancelib import descriptions
from engine.lancelib.descriptions import Parameters
from engine.request import Request
from engine.safety import compatibility

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

LONG_LIST_SINCE = (9, 0)
SHORT_LIST = (
    "a an and are as at be but by for if in into is it no not of on or such that the their then there these they this "
    "to was will with"
)


def for_reader(request: Request, parameters: Parameters) -> Parameters:
    """Return the parameters of a new index."""
    return parameters | {"custom_stop_words": SHORT_LIST.split()} if differ(request, parameters) else parameters


def would_be_lost(job: Job, ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether an optimize would drop words that the application searches for."""
    if descriptions.type_of(index) != "INVERTED" or compatibility.reader(job.request) >= LONG_LIST_SINCE:
        return False
    segment = index.segments[0]
    table = job.table.uri if segment.base_id is None else ds.base_paths()[segment.base_id].path
    stored = definition.stored(job, f"{table}/_indices/{segment.uuid}", "INVERTED")  # the manifest may lack the list
    return differ(job.request, stored or dict(index.details or {}))


def differ(request: Request, parameters: Parameters) -> bool:
    """The tokenizer icu drops the words of all languages, for which no list can stand in."""
    tokenizer = parameters.get("base_tokenizer", "simple")
    return (
        compatibility.reader(request) < LONG_LIST_SINCE
        and parameters.get("remove_stop_words", tokenizer not in definition.NO_WORDS)
        and parameters.get("language", "English") == "English"
        and parameters.get("custom_stop_words") is None
        and not tokenizer.startswith("icu")
    )
