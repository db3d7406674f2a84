"""Measures one LanceDB release: which probes are right on the untouched twin, and wrong after a job.

A second twin gets the application's own create_index or optimize(), to see which of those faults come with that, too.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import lance

from compatibility import flags, jobs, writes
from compatibility.cases import (
    COMMON,
    FIRST,
    JOBS,
    NO_INDEX,
    NULLS,
    OPTIMIZED,
    RANGE,
    SCORES,
    SEGMENTS,
    STABLE,
    TEXT_SEARCH,
    UNINDEXED,
    VECTOR_SEARCH,
    VECTORS,
    Case,
)
from compatibility.findings import is_python
from compatibility.probes import Probes
from engine.lancelib import manifest
from engine.lancelib.errors import brief
from engine.lancelib.table import Table
from engine.safety.compatibility import version
from robustness import Failed
from robustness.client import Client, Handle

Wrong = dict[str, str]  # "symptom: probe", and the error if there was one
SHARED = "as with its own call. "  # begins the error of a probe that is wrong on the second twin, too
UNUSABLE = "table unusable: any use"
MAINTENANCE = JOBS[1:]
COPIED = ("LABEL_LIST", "NGRAM", "IVF_FLAT")  # for their columns: lists, texts and vectors
MISSING = r"(?i)not ?found|no such file"
PAGED = r"^filter with (limit|offset)"
PATIENCE = 60  # seconds; a call takes less than one, and some releases deadlock
TUNABLE = (0, 25)  # the first measured Lance whose LanceDB for Python has IVF_FLAT and max_iterations
TRIES = 3  # some releases hang at random, on the twin as well


class Release:
    def __init__(self, name: str, client: Client, folder: Path) -> None:
        self.name = name
        self.client, self.folder = client, folder
        self.numbers = itertools.count()
        self.tables: dict[str, Path] = {}
        self.twins: dict[str, Wrong] = {}
        plain = self.plain(Case(NO_INDEX))
        self.lance = flags.writer(plain)
        self.is_tunable = is_python(name) and version(self.lance) >= TUNABLE
        if error := self.probe(plain, Case(NO_INDEX)).get(UNUSABLE):
            raise Failed(f"the probes do not run on an untouched table, so they would excuse any fault: {error}")

    @classmethod
    @contextlib.contextmanager
    def of(cls, environment: Path) -> Iterator[Release]:
        client = Client.of(environment, patience=PATIENCE)
        with tempfile.TemporaryDirectory(prefix="compatibility-") as folder, client:
            yield cls(environment.name, client, Path(folder))

    def use(self, work: Callable[[Handle, Case], Any], table: Path, case: Case) -> Any:
        """Let the application work on a table through one handle."""
        with contextlib.closing(Handle(self.client, table, "application")) as handle:
            if table.exists():
                handle.open()
            return work(handle, case)

    def common_index(self, table: Path, kind: str) -> None:
        """Build one of the indexes that share a table of texts, with LanceDB's defaults."""
        options = {"kind": kind, "num_partitions": 1} if kind in VECTORS else {"kind": kind}
        if kind in VECTORS and not self.is_tunable:
            options |= {"kind": "IVF_PQ", "num_sub_vectors": 4}
        self.client.call("index", table, column=COMMON[kind], **options)

    def place(self) -> Path:
        """Each table has a path of its own, since Lance caches by path."""
        return self.folder / "scratch" / str(next(self.numbers)) / "t.lance"

    def copy(self, table: Path) -> Path:
        return Path(shutil.copytree(table, self.place()))

    def plain(self, case: Case) -> Path:
        """Return the table of a case, without an index."""
        if case.twin not in self.tables:
            table = self.folder / str(next(self.numbers)) / "t.lance"
            self.use(writes.fill, table, case)
            self.client.call("delete", table, where="id % 37 = 36")
            if STABLE in case.features and not lance.dataset(table).has_stable_row_ids:
                raise Failed("it ignores the option for stable row ids")
            self.tables[case.twin] = table
        return self.tables[case.twin]

    def known_flags(self, field: int) -> list[int]:
        table = self.plain(Case(NO_INDEX))
        return [bit for bit in range(flags.BITS) if flags.accepts(self.client, self.copy(table), field, bit)]

    def checks_metric(self) -> bool:
        """Say whether a cosine query gets cosine distances, although the table's index is for another metric."""
        case = Case("IVF_FLAT")
        table = self.copy(self.plain(case))
        jobs.index(table, case)
        probes = Probes(Case(case.type, ("metric=cosine",)), Handle(self.client, table))
        try:
            probes.scan()
            return probes.measures()
        except (Failed, ValueError):  # too few hits have no quantiles
            return False

    def probe(self, table: Path, case: Case, tries: int = TRIES) -> Wrong:
        used = self.copy(table)
        try:
            wrong: Wrong = self.use(lambda handle, _: Probes(case, handle).run(), used, case)
        except Failed as failure:
            return self.probe(table, case, tries - 1) if tries > 1 else {UNUSABLE: str(failure)}
        if index_names(table) - index_names(used):
            wrong["index erased: by its writes"] = ""
        return wrong

    def measure(self, case: Case, wanted: list[str]) -> dict[str, Wrong]:
        """Return what each of the jobs makes worse."""
        try:
            plain = self.plain(case)
        except Failed as failure:  # nothing shows that a job which writes is harmless
            return {job: {"no such table: create": str(failure)} for job in wanted if job != "cleanup"}
        try:
            return self.compare(case, plain, wanted)
        finally:
            shutil.rmtree(self.folder / "scratch", ignore_errors=True)

    def harmless(self, case: Case) -> bool:
        """Say whether no job does harm, without finding out which one would."""
        try:
            plain = self.plain(case)
            ours = self.copy(plain)
            own = functools.cache(lambda: self.own_index(case, plain))
            if attempt(lambda: jobs.index(ours, case)) or self.after_build(case, plain, ours, own):
                return False
            return not self.after_maintenance(case, own() or ours, list(MAINTENANCE))
        except Failed:
            return False

    def compare(self, case: Case, plain: Path, wanted: list[str]) -> dict[str, Wrong]:
        if not case.type:
            harm = self.after_maintenance(case, plain, wanted)
            if "compact" in wanted and not harm.get("compact"):
                harm["compact"] = self.after_copy(case)
            return harm
        own = functools.cache(lambda: self.own_index(case, plain))
        ours = self.copy(plain)
        failed = attempt(lambda: jobs.index(ours, case))
        if SEGMENTS in case.features:
            return {"optimize": failed or self.after_split(case, own() or ours)}
        found: dict[str, Wrong] = {}
        if "build" in wanted:
            found["build"] = failed or self.after_build(case, plain, ours, own)
        built = [probe for probe in found.get("build", ()) if not probe.startswith(RANGE)]
        maintenance = [job for job in MAINTENANCE if job in wanted]
        if case.minor and not built:
            return found
        # Maintenance turns the application's own index into one of ours, so it shows the faults of both.
        if indexed := own():
            return found | self.after_maintenance(case, indexed, maintenance)
        # Another program may have built the index in an older format, which a rewrite would turn into ours.
        if (built or "build" not in wanted) and self.lance != lance.__version__:
            return found | {job: {"cannot build it itself: create": ""} for job in maintenance if job != "cleanup"}
        return found | self.after_maintenance(case, ours, maintenance)

    def own_index(self, case: Case, plain: Path) -> Path | None:
        """Build the index with this release, in its own format."""
        table = self.copy(plain)
        options = case.parameters if case.type in (*VECTORS, "INVERTED") else {}
        options.pop("format_version", None)
        if not self.is_tunable:
            options.pop("max_iterations", None)
        try:
            for column in case.indexed:
                self.client.call("index", table, column=column, kind=case.type, **options)
        except Failed:
            return None
        return table

    def after_build(self, case: Case, plain: Path, ours: Path, own: Callable[[], Path | None]) -> Wrong:
        wrong = self.probe(ours, case)
        if wrong and case.twin not in self.twins:
            self.twins[case.twin] = self.probe(plain, case)
        excused = {probe for probe in self.twins.get(case.twin, ()) if not probe.startswith(TEXT_SEARCH)}
        wrong = {probe: error for probe, error in wrong.items() if probe not in excused}
        indexed = own() if wrong else None
        if wrong and not indexed and case.type in VECTORS:  # every release has a vector index of this type
            indexed = self.own_index(Case("IVF_PQ", case.features), plain)
        if not indexed:
            return wrong
        theirs = self.probe(indexed, case)
        # A text search needs an index, so there the only twin has the application's own.
        return {
            probe: error if is_new(probe, theirs) else SHARED + error
            for probe, error in wrong.items()
            if not (probe.startswith(TEXT_SEARCH) and probe in theirs)
        }

    def trial(self, case: Case, indexed: Path) -> Callable[..., Wrong]:
        """Return a function that runs jobs in a row on a table with new rows, and says what they make worse."""
        twin = self.copy(indexed)
        self.use(writes.grow, twin, case)
        excused = functools.cache(lambda: self.probe(twin, case))

        @functools.cache
        def after_cron() -> Wrong:
            table = self.copy(twin)
            return {} if attempt(lambda: self.use(writes.optimize, table, case)) else self.probe(table, case)

        @functools.cache
        def worse(*row: str, split: bool = False, guarded: bool = False) -> Wrong:
            table = self.copy(twin)
            for job in row:
                work = functools.partial(jobs.maintain, table, job, split)
                if guarded:
                    work = functools.partial(jobs.guarded, table, job, self.lance)
                if failed := attempt(work):
                    return failed
            wrong = {probe: error for probe, error in self.probe(table, case).items() if is_new(probe, excused())}
            return beside_cron(wrong, after_cron()) if wrong else {}

        return worse

    def after_copy(self, case: Case) -> Wrong:
        """The other tables have deleted rows, which rule out a binary copy. These have each common kind of column."""
        for kind in COPIED:
            columns = Case(kind, (*case.features, NULLS))
            twin = self.place()
            self.use(writes.fill, twin, columns)
            table = self.copy(twin)
            if failed := attempt(functools.partial(jobs.copy_pages, table)):
                return failed
            excused = self.probe(twin, columns)
            if wrong := {probe: error for probe, error in self.probe(table, columns).items() if is_new(probe, excused)}:
                return wrong
        return {}

    def after_split(self, case: Case, indexed: Path) -> Wrong:
        return self.trial(case, indexed)("optimize", split=True)

    def after_maintenance(self, case: Case, indexed: Path, wanted: list[str]) -> dict[str, Wrong]:
        """Return what each job makes worse. Unindexed fragments alone are compacted only where all would do harm."""
        if not wanted:
            return {}
        worse = self.trial(case, indexed)
        found = in_a_row(worse, [job for job in wanted if job != UNINDEXED])
        if UNINDEXED in wanted and ("compact" not in wanted or found.get("compact")):
            found[UNINDEXED] = worse(UNINDEXED)
        return found


def in_a_row(worse: Callable[..., Wrong], row: list[str]) -> dict[str, Wrong]:
    """Run the jobs in a row, and the first alone. Only if that does harm, find out which of them does."""
    if not row or not (worse(*row) or worse(row[0])):  # a compaction rewrites what an optimize has written
        return {}
    found: dict[str, Wrong] = {}
    harmless: list[str] = []
    for job in row:
        found[job] = worse(*harmless, job)
        if job == "cleanup":  # it only removes files, so other differences are chance
            found[job] = {probe: error for probe, error in found[job].items() if re.search(MISSING, error)}
        if not found[job]:
            harmless.append(job)
    return found


def beside_cron(wrong: Wrong, cron: Wrong) -> Wrong:
    """Mark the faults that optimize() causes, too. Leave out those that cost no rows, or follow its next call."""
    left = {}
    for probe, error in wrong.items():
        if is_new(probe, cron):
            left[probe] = error
        elif not (probe.partition(":")[0] in SCORES and not error) and not probe.endswith(OPTIMIZED):
            left[probe] = SHARED + error
    return left


def is_shared(wrong: Wrong) -> bool:
    """Which vector searches miss rows depends on the training, so a match with the second twin would be chance."""
    shared = (error.startswith(SHARED) and not probe.startswith(VECTOR_SEARCH) for probe, error in wrong.items())
    return bool(wrong) and all(shared)


def is_new(probe: str, twin: Wrong) -> bool:
    """After writes, the layout decides when a fault of the release shows, so any stage of the twin counts."""
    query, _, stage = probe.partition(" @ ")
    if twin.get(re.sub(PAGED, "filter", probe)):  # a page is sometimes full before the filter reaches its error
        return False
    if stage == FIRST:
        return probe not in twin
    return all(known.partition(" @ ")[0] != query for known in twin)


def attempt(work: Callable[[], object]) -> Wrong:
    try:
        work()
    except BaseException as error:  # a panic in Lance is no Exception
        if isinstance(error, KeyboardInterrupt):
            raise
        return {"the job fails: with our pylance": brief(error)}
    return {}


def index_names(table: Path) -> set[str]:
    return set(manifest.segments(Table(str(table), None), lance.dataset(table)).values())
