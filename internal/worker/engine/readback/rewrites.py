"""Reads what a compaction has written: its data files, and the index segments that it has remapped."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, NoReturn

from lance import LanceDataset, LanceOperation
from lance.optimize import RewriteResult

from engine import failures
from engine.job import Job
from engine.lancelib import errors, rehearsal, remap
from engine.lancelib.clone import previewed
from engine.lancelib.derived import ObstacleError
from engine.lancelib.descriptions import type_of
from engine.outcome import Failure, Outcome
from engine.readback import indexes, rows
from engine.readback.indexes import WrongAnswersError
from engine.readback.rows import Rows

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription


class WrongRowsError(Exception):
    """Says why some fragments cannot be rewritten together. Trying again would not help."""


@contextlib.contextmanager
def blaming_rows(job: Job, what: str) -> Iterator[None]:
    """Take an unexplained error for one of Lance with these rows. An archived file is in their way alone, too."""
    try:
        yield
    except (ObstacleError, WrongAnswersError, WrongRowsError):
        raise
    except BaseException as error:  # a panic in Lance is no Exception
        if not errors.archived_file(error) and not failures.is_fault_of_lance(error, job.table):
            raise
        raise WrongRowsError(f"{what}: {errors.brief(error)}") from error


@contextlib.contextmanager
def blaming_indexes(job: Job, ds: LanceDataset, results: list[RewriteResult]) -> Iterator[None]:
    """Take such an error of a remap for one of the indexes. Lance does not say which."""
    names = over(ds, results)
    try:
        with blaming_rows(job, "the remap fails") if names else contextlib.nullcontext():
            yield
    except WrongRowsError as error:
        raise WrongAnswersError(names[0] if len(names) == 1 else "", str(error)) from error


def check_rows(job: Job, ds: LanceDataset, result: RewriteResult, width: int) -> None:
    """Raise WrongRowsError unless the new fragments have the rows that `ds` has in their sources."""
    job.supervisor.progress("reading the change")
    old = [fragment.id for fragment in result.original_fragments]
    # Lance numbers them. Its commit of a compaction would also remap the indexes, which comes later.
    swap = LanceOperation.Update(old, [], [replace(fragment, id=0) for fragment in result.new_fragments])
    paths = [fragment.files[0].path for fragment in result.new_fragments]
    with previewed(job.table, ds, swap) as preview, blaming_rows(job, "the copy cannot be read"):
        new = {fragment.data_files()[0].path: fragment for fragment in preview.get_fragments()[-len(paths) :]}
        sources, copies = Rows.of(ds, old, width), Rows(preview, [new[path] for path in paths], width)
        sampled = rows.pays_to_sample(sources) and rows.has_copied_pages(job.table, sources, copies)
        if difference := rows.difference(sources, copies, ds.lance_schema.fields(), sampled=sampled):
            raise WrongRowsError(f"in the copy, {difference}")


def check_remap(job: Job, ds: LanceDataset, results: list[RewriteResult]) -> None:
    """Read the indexes before a commit by Lance itself. Without a preview, that must not land."""
    try:
        with blaming_indexes(job, ds, results), rehearsal.previewed_remap(job.table, ds, results) as preview:
            check_indexes(job, ds, results, preview)
    except ObstacleError as error:
        raise WrongAnswersError("", str(error)) from error


def check_indexes(job: Job, ds: LanceDataset, results: list[RewriteResult], preview: LanceDataset) -> None:
    """Raise WrongAnswersError unless the indexes over the rewritten fragments answer in a preview as before."""
    names = over(ds, results)
    for index in ds.describe_indices():
        if index.name in names and is_passed_over(index, results, preview):
            raise_cause(job, ds, index.name)
    indexes.check(job, ds, preview, names)


def is_passed_over(index: IndexDescription, results: list[RewriteResult], preview: LanceDataset) -> bool:
    """Say whether an index has lost rows that Lance should have remapped. With stable row ids, it remaps none."""
    if preview.has_stable_row_ids or type_of(index) in remap.PASSED_OVER:
        return False
    had = {number for segment in index.segments for number in segment.fragment_ids}
    moved = [result for result in results if had.issuperset(f.id for f in result.original_fragments)]
    after = [one for one in preview.describe_indices() if one.name == index.name]
    has = {number for one in after for segment in one.segments for number in segment.fragment_ids}
    return len(has - had) < sum(len(result.new_fragments) for result in moved)


def raise_cause(job: Job, ds: LanceDataset, name: str) -> NoReturn:
    """Open an index again. If a remap cannot, Lance only logs the error, and takes the rows out of the index."""
    try:
        ds.stats.index_stats(name)
    except BaseException as error:  # a panic in Lance is no Exception
        is_missing = errors.says(error, errors.NO_FILE)  # by damage, or by another program's cleanup
        if is_missing or (errors.may_pass(error) and not errors.archived_file(error)):
            raise
        raise WrongAnswersError(name, f"it cannot be opened: {errors.brief(error)}") from error
    why = OSError(f"the index {name} could not be opened for its remap")
    raise Failure(Outcome.FAILED, failures.unexplained(why, job.table), retry=True)


def over(ds: LanceDataset, results: list[RewriteResult]) -> list[str]:
    """Name the indexes that cover some of the rewritten fragments."""
    fragments = {fragment.id for result in results for fragment in result.original_fragments}
    found = [index for index in ds.describe_indices() if index.fields and not index.name.startswith("__lance")]
    return [index.name for index in found if any(fragments.intersection(s.fragment_ids) for s in index.segments)]
