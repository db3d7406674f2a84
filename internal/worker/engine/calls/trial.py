"""Decides whether an index earns its place: some call uses it, and none gets worse."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

import pyarrow as pa
from lance import LanceDataset

from engine.calls import filters, history, miniature, readings, texts, upserts
from engine.calls.history import Writes
from engine.calls.verdict import Verdict
from engine.calls.written import Scale
from engine.job import Job
from engine.keys import faults, find
from engine.keys.possible import NEARLY_ALL
from engine.lancelib import errors, fieldpaths
from engine.lancelib.descriptions import Parameters
from engine.outcome import Failure, Outcome
from engine.request import BuildRequest, Calls


class HarmsUpserts(Failure):
    """The index would serve lookups, but upserts may be worse off. One that they ignore can take its place."""

    def __init__(self, index: str, harm: str) -> None:
        super().__init__(Outcome.NOTHING_TO_DO, f"{index} is not built, since {harm}")
        self.harm = harm


def require(job: Job[BuildRequest], ds: LanceDataset, arguments: Parameters) -> None:
    """End the job unless somebody has named the index, or it passes. `arguments` are those of its build."""
    calls = job.request.goal.calls
    if calls is None:
        return
    job.supervisor.progress("choosing")
    if not ds.count_rows() or not ds.lance_schema.field_case_insensitive(job.request.column_name):
        raise Failure(Outcome.STALE, "the column or its rows are gone")
    trial = Trial(job, ds, arguments, calls)
    if objection := trial.objection():
        if trial.serves_lookups:
            raise HarmsUpserts(job.index, objection)
        raise Failure(Outcome.NOTHING_TO_DO, f"{job.index} is not built, since {objection}")


def confirm(job: Job[BuildRequest], tried: LanceDataset, arguments: Parameters) -> None:
    """Repeat the trial after the build, if the application has written meanwhile."""
    if job.request.goal.calls and (newest := job.table.open()).version != tried.version:
        require(job, newest, arguments)


class Trial:
    def __init__(self, job: Job[BuildRequest], ds: LanceDataset, arguments: Parameters, calls: Calls) -> None:
        self.job, self.ds, self.arguments = job, ds, arguments
        self.calls = calls
        self.column = fieldpaths.spelled(ds, job.request.column_name)
        self.path = fieldpaths.path(ds, self.column)
        self.serves_lookups = False  # and only upserts are left to object

    def objection(self) -> str:
        verdict = self.of_texts() if self.calls.text else self.of_values()
        return verdict.harm or ("" if verdict.used else "Lance would use it for none of the application's calls")

    def of_texts(self) -> Verdict:
        prefilters = list(filter(self.ds.lance_schema.field_case_insensitive, self.calls.filters))
        rows = miniature.rows_of(self.ds, {*map(self.root, [self.column, *prefilters])}, texts.BYTES)
        indexes = {self.path: self.arguments}
        return played(lambda: texts.play(*miniature.twins(self.ds, rows, indexes), self.column, prefilters))

    def of_values(self) -> Verdict:
        matches_keys = self.arguments["index_type"] in faults.FIND_KEYS
        if matches_keys and (fault := faults.of_column(self.job, self.ds, self.column)):
            return Verdict(harm=fault)
        writes = Writes(self.job.table, self.ds)
        reads = self.of_filters(writes.deletes_by(self.root(self.column)))
        if self.stands_in() and not reads.used:
            return Verdict(harm=f"a BLOOMFILTER would serve no call, and a BTREE is unsafe: {faults.DROPS}")
        return self.of_key(reads, writes) if matches_keys and not reads.harm else reads

    def of_key(self, reads: Verdict, writes: Writes) -> Verdict:
        """Add what the index does to upserts, if they would use it."""
        self.serves_lookups = reads.used
        if logged := self.logged_harm(writes):
            return Verdict(harm=logged)
        known = find.given(self.ds, self.calls.key) or find.primary(self.ds)
        key = known["columns"] if known else [self.column]
        flat = {field.name for field in self.ds.schema if not pa.types.is_nested(field.type)}
        if self.column not in key or not set(key) <= flat:
            return reads
        if reads.used and not faults.completes(self.ds, self.column, key):
            return reads
        return together([reads, self.of_upserts(writes, key)])

    @functools.cached_property
    def sample(self) -> pa.Table:
        return miniature.rows_of(self.ds, self.ds.schema.names)

    def logged_harm(self, writes: Writes) -> str:
        """Weigh the upserts of some columns that the log has shown. Only the history has their sizes."""
        for some in self.calls.partial_upserts:
            known = find.given(self.ds, some.key)
            if not known or not faults.completes(self.ds, self.column, known["columns"]):
                continue
            key = known["columns"]
            scale = Scale(self.ds, self.sample, key)
            costs = scale.costs(writes.upserts(key, self.calls.whole_upserts))
            if not costs:
                return f"some upserts by {', '.join(key)} send only some columns, and no recent version shows which"
            if harm := scale.harm(costs):
                return harm
        return ""

    def stands_in(self) -> bool:
        """Say whether the index is a BLOOMFILTER in the place of one that upserts would use."""
        return self.arguments["index_type"] == "BLOOMFILTER" and faults.apply_to(self.job)

    def operators(self) -> list[str]:
        """An application that upserts by a key also looks rows up by it, whether or not a log has shown that."""
        key = find.given(self.ds, self.calls.key)
        is_key = self.stands_in() and key is not None and self.column in key["columns"]
        return [*self.calls.operators, "equals"] if is_key else list(self.calls.operators)

    def of_filters(self, deletes: Iterable[str]) -> Verdict:
        named = dict.fromkeys(filters.drawn(self.ds, self.path, self.operators()), "a test filter")
        named |= dict.fromkeys(deletes, "a delete")
        if not named:
            return Verdict()
        others = {name for name in self.ds.schema.names if name.lower() in " ".join(deletes).lower()}
        rows = miniature.rows_of(self.ds, {self.root(self.column), *others})
        indexes = {self.path: self.arguments}
        return played(lambda: filters.play(*miniature.twins(self.ds, rows, indexes), named, self.work_of_filters()))

    def work_of_filters(self) -> readings.Work:
        if self.arguments["index_type"] == "NGRAM":
            return readings.of_substrings(self.ds.count_rows(), self.calls.substring_limit)
        values = self.ds.scanner({"value": self.path}).projected_schema.field(0)
        return readings.of_comparisons(self.ds.count_rows(), is_number=pa.types.is_primitive(values.type))

    def of_upserts(self, writes: Writes, key: list[str]) -> Verdict:
        """Unless the key was learned, it is a guess, which can only speak against the index."""
        is_learned = bool(find.given(self.ds, self.calls.key))
        if not is_learned and not writes.updates:
            return Verdict()
        sample = self.sample
        rows = upserts.unique(sample, key)
        if len(rows) <= (0 if is_learned else NEARLY_ALL * len(sample)):
            return Verdict()
        groups = writes.upserts(key, self.calls.whole_upserts)
        kinds = history.to_play(groups)
        has_nulls = any(sample[name].null_count for name in key) or any(kind.null_keys for kind in kinds)
        if has_nulls and faults.apply_to(self.job):
            return Verdict(harm=faults.DROPS)
        if is_learned and not kinds:
            if not writes.is_whole:
                return Verdict(harm="no recent version shows which columns the upserts send")
            kinds = [history.Upsert(frozenset(rows.column_names), 1, 0)]
        indexes = {name: {"index_type": "BTREE"} for name in key} | {self.column: self.arguments}
        verdict = played(lambda: (upserts.play(self.ds, rows, indexes, kind) for kind in kinds))
        if verdict.used and not verdict.harm:
            scale = Scale(self.ds, sample, key)
            verdict = Verdict(True, scale.harm(scale.costs(groups)))
        return replace(verdict, used=verdict.used and is_learned)

    def root(self, column: str) -> str:
        """Return the top-level column that has a field."""
        return str(re.findall(fieldpaths.NAME, fieldpaths.path(self.ds, column))[0][1:-1].replace("``", "`"))


def played(play: Callable[[], Iterator[Verdict]]) -> Verdict:
    """An error is not quoted, since it may have a filter's values."""
    try:
        return together(play())
    except BaseException as error:  # a panic in Lance is no Exception
        if not errors.blames_index(error):
            raise
        return Verdict(harm=f"a call has failed in its trial ({type(error).__name__})")


def together(verdicts: Iterable[Verdict]) -> Verdict:
    used = False
    for verdict in verdicts:
        if verdict.harm:
            return verdict
        used |= verdict.used
    return Verdict(used)
