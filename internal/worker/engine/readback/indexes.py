"""Queries the indexes that a commit changes."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from lance import LanceDataset

from engine import budget
from engine.job import Job
from engine.lancelib import errors
from engine.lancelib.descriptions import type_of
from engine.outcome import Failure
from engine.quality.vectors import is_vector
from engine.readback import filters, recall, text, vectors
from engine.readback.recall import Shortfall
from engine.readback.sample import IndexChange

SEARCHES = {"INVERTED": text.wrong, "MINHASHLSH": text.wrong_duplicates}


class WrongAnswersError(Exception):
    """A change must not land, since an index would then give wrong answers, or too few right ones."""

    def __init__(self, index: str, why: str | Shortfall) -> None:
        super().__init__(str(why))
        self.index = index  # empty if it is not known which
        self.shortfall = why if isinstance(why, Shortfall) else None


def check(job: Job, before: LanceDataset, after: LanceDataset, names: Iterable[str]) -> None:
    """Raise WrongAnswersError unless these indexes answer in a preview as a scan does, or as they did before."""
    job.supervisor.progress("reading the change")
    budget.release()
    for name in names:
        if why := fault(IndexChange(job, before, after, name)):
            raise WrongAnswersError(name, why)


def fault(change: IndexChange) -> str | Shortfall | None:
    try:
        return queried(change)
    except BaseException as error:  # a panic in Lance is no Exception
        if errors.archived_file(error) and change.reads_old_rows:
            return fault(replace(change, reads_old_rows=False))
        if isinstance(error, Failure) or errors.is_our_mistake(error) or not errors.blames_index(error):
            raise
        return "" if failed_before(change) else f"its queries would fail: {errors.brief(error)}"


def failed_before(change: IndexChange) -> bool:
    """A compaction may pass on an index that did not work before. An optimize has to cure it."""
    if not change.moves_rows:
        return False
    try:
        queried(IndexChange(change.job, change.before, change.before, change.name))
    except BaseException as error:  # a panic in Lance is no Exception
        return errors.blames_index(error)
    return False


def queried(change: IndexChange) -> str | Shortfall | None:
    if change.name not in {index.name for index in change.after.describe_indices()}:
        return "Lance would no longer find the index"
    if not change.covered:
        return None
    if is_vector(change.new):
        return vectors.wrong(change) or (recall.shortfall(change) if change.reads_old_rows else None)
    return SEARCHES.get(type_of(change.new), filters.wrong)(change)
