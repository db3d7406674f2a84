"""Measures any index of one version of a table."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from lance import LanceDataset

from engine import budget, figures
from engine.job import Job
from engine.lancelib import descriptions, fieldpaths, pages
from engine.message import Message, Reason, note
from engine.outcome import share, size
from engine.protocol import Measurement, QueryOptions
from engine.quality import columns, entries, filters, moves, options, vectors
from engine.quality.space import GOOD_GRAPHS, Space
from engine.quality.workload import Workload, draw

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

TEXT = "INVERTED"
MANY_ROWS = 100_000  # from which the exact search is a stage of its own


class Exam:
    """The queries of a job. The indexes of a column share them, and so the pass that finds their neighbours."""

    def __init__(self, job: Job, ds: LanceDataset) -> None:
        self.job, self.ds = job, ds
        self.seconds = 0.0
        self.done = self.total = 0  # indexes, where a job measures several
        self._fetches = True  # whole rows can be read
        self._rows = ds.count_rows()
        self._workloads: dict[tuple[str, str, bool, bool], Workload] = {}

    @contextmanager
    def timed(self) -> Iterator[None]:
        before, start = self.seconds, time.monotonic()
        self.job.supervisor.progress("verifying", self.done, self.total, "indexes")
        budget.release()
        yield
        self.seconds = before + time.monotonic() - start

    def workload(self, space: Space, few: bool = False) -> Workload:
        """Return the queries of a column. Few are drawn only if the job has no more yet."""
        subject = (space.column, space.metric, moves.needed(space))
        key = (*subject, few and (*subject, False) not in self._workloads)
        if key not in self._workloads:
            with self.timed():
                table = replace(space, ds=self.ds, segments=None)
                self._workloads[key] = draw(table, self.job.request.goal, self._read, few)
            self.job.supervisor.progress("verifying", self.done, self.total, "indexes")
        return self._workloads[key]

    def _read(self, rows: int) -> None:
        if rows > MANY_ROWS:
            self.job.supervisor.progress("finding exact neighbours", rows, self._rows, "rows")

    def measure(self, ds: LanceDataset, index: IndexDescription) -> Measurement:
        """Query an index. `ds` has the rows of the exam's version: it is that version, or a preview of it."""
        with self.timed():
            sizes = {f"_indices/{segment.uuid}": segment.size_bytes for segment in index.segments}
            found: Measurement = {
                "index": index.name,
                "column": index.field_names[0],
                "type": descriptions.type_of(index),
                "rows": ds.count_rows(),
                "bytes": figures.total(self.job.table, sizes),
            }
            alike = [d for d in ds.describe_indices() if d.fields == index.fields and descriptions.type_of(d) == TEXT]
            if found["type"] == TEXT and len(alike) > 1:
                return found | columns.untested("the column has several full-text indexes, and a search uses only one")
            if not any(fragment.count_rows() for fragment in columns.covered(ds, index)):
                return found | columns.untested("it covers no rows")
            if not vectors.is_vector(index):
                return found | filters.measure(ds, index)
            space = vectors.searched(vectors.space_of(self.job.request, ds, index), index)
            if entries.applies(space, index):
                return found | entries.measure(self.job.table, space, index)
            timed = [fragment.fragment_id for fragment in vectors.scanned_part(space)]
            large = pages.large(self.job.table, self.ds, timed, ds.lance_schema.field(space.column))
            space = replace(space, large_pages=bool(large))
            workload = self.workload(space, few=vectors.is_exact(space, index))
            found |= vectors.measure(self.job.request, space, index, workload)
            self._fetches = found.get("fetches_rows", False)
            found.setdefault("notices", []).extend(self._caveats(space, found))
            return found

    def _caveats(self, space: Space, found: Measurement) -> Iterator[Message]:
        """Say where the application's queries may fare otherwise than those of the measurement."""
        tested = {result.get("column", "").lower() for result in found.get("filters", [])}
        for name in self.job.request.goal.filter_columns if "filters" in found else []:
            if fieldpaths.spelled(space.ds, name).lower() not in tested:
                yield Message(Reason.NOT_CHECKED, f"no filter on {name} could be tested, so only other filters were")
        if not budget.current().caches(found.get("cold_bytes", 0)):
            what = "the query times are overstated, since the job had no room to cache the index"
            yield Message(Reason.NOT_CHECKED, what)
        if space.segments:
            what = "the column has several vector indexes, and a search uses only one"
            yield Message(Reason.INDEX_UNSUITED, what, "drop the others")
        if "HNSW" in found["type"] and space.reader < GOOD_GRAPHS:
            what = (
                "the table is used with a Lance before 11 (lancedb 0.38), which gets a lower recall from HNSW than "
                "was measured here"
            )
            yield Message(Reason.READER_TOO_OLD, what, "upgrade the application, or rebuild the index with --recall")

    def options(self, ds: LanceDataset, index: IndexDescription, enough: float, least: int = 1) -> list[QueryOptions]:
        """Try at least so many query options on a vector index, and more until their recall is enough."""
        with self.timed():
            space = vectors.searched(vectors.space_of(self.job.request, ds, index), index)
            ladder = options.plain_ladder(descriptions.type_of(index), vectors.partitions(ds, index))
            tried = options.tried(space, self.workload(space).plain_lists, ladder, vectors.reads(index), self._fetches)
            return options.until(tried, enough, least)

    def cure_filters(self, ds: LanceDataset, index: IndexDescription, found: Measurement, target: float) -> None:
        """Where filters cost an index its target or its distances, add the query options that help, and a warning."""
        results = found.get("filters", [])
        infinite = any(result.get("infinite_distances") for result in results)
        # Where plain queries miss the target too, filters are worth a word only if they make it worse.
        bar = target if found["recall"] >= target else found["recall"] - found.get("filtered_recall_error", 0)
        low = found.get("filtered_recall", 1) < bar
        if not low and not infinite:
            return
        worst = vectors.worst_filter(found)
        with self.timed():
            space = vectors.searched(vectors.space_of(self.job.request, ds, index), index)
            workload = self.workload(space, vectors.is_exact(space, index))
            recalls = {result["filter"]: result["recall"] for result in results}
            case = min(workload.filtered, key=lambda case: recalls[case.name])
            ladder = options.filtered_ladder(descriptions.type_of(index), vectors.partitions(ds, index))
            tried = options.until(
                options.tried(space, [case.queries], ladder, vectors.reads(index), self._fetches), target
            )
        found["filter_options"] = options.best(tried)
        faults = [f"recall is {share(worst['recall'])} under a filter that keeps {worst['filter']}"] if low else []
        if infinite:
            faults.append("if fewer rows match a filter than the limit asks for, some hits have an infinite _distance")
        advice = options.advice(tried, 0)
        what = f"{faults[0]}; {advice}" + "".join(f". Also, {fault}" for fault in faults[1:])
        cure = f"for an index that needs no query options, rebuild it with --recall {target:g}"
        warning = Message(Reason.INDEX_UNSUITED, what, "" if self.job.request.goal.binds_filters else cure)
        if self.job.request.goal.is_unfiltered:  # so this is what was asked for
            cold = size(found["cold_bytes"])
            gain = f"the index is tuned for searches without a filter. With an empty cache, a search reads {cold}"
            warning = note(Reason.INDEX_UNSUITED, f"{gain}. Filtered searches do worse: {what}")
        found.setdefault("notices", []).append(warning)
