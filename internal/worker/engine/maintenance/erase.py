"""The compaction that makes a version without any removed value. A cleanup then deletes the versions before it.

On a busy table no version is without them for long, so a job answers for what was removed before it began.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine import commit
from engine.erasure import ledger
from engine.indexes import shelf
from engine.job import ROUNDS, Job
from engine.lancelib import descriptions, entries, errors, fieldpaths, manifest
from engine.lancelib.conflicts import Conflicts
from engine.maintenance import compaction, rebuilds, segments, tiers, waste
from engine.maintenance.erased import ledger_of
from engine.maintenance.purge import fragments_of
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.outcome import Failure, Outcome
from engine.protocol import Result, done_result
from engine.report import counted
from engine.safety import compatibility, readers
from engine.safety.features import Features
from engine.safety.writers import Writers

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

IDLE = note(Reason.NOT_WORTHWHILE, "the newest version has no removed values")
OPENS_EMPTY_VECTOR_INDEXES = (7, 0)
AGAIN = "try again when the table is less busy"


def compact(job: Job) -> Result:
    """Do a compaction of either kind."""
    return Erasure(job).run() if job.erasure is not None else compaction.compact(job)


class Erasure:
    """One such compaction."""

    def __init__(self, job: Job) -> None:
        self.job = job
        self.first = job.table.open()
        self.ledger = ledger_of(job, self.first)
        self.files = data_files(waste.wasteful(self.first))  # that have to go
        self.cured: set[str] = set()  # indexes
        self.done: list[str] = []
        self.notices: list[Message] = []  # of the last rewrite
        self.obstacles: list[Failure] = []

    def run(self) -> Result:
        due = self.ledger.begin()
        if not due:
            return {"outcome": Outcome.NOTHING_TO_DO, "message": str(IDLE), "notices": [IDLE]}
        try:
            self.rewrite()
            self.cure_indexes()
            if any(notice.code == Reason.OTHER_WORK_FIRST for notice in self.notices):  # they waited for an index
                self.rewrite()
            self.check_fragments()
            if self.obstacles:
                *others, last = self.obstacles
                raise last.after([*map(str, others)])
            self.leave_predicate()
            self.finish(due)
        except Failure as failure:
            raise failure.after(self.done) from failure
        if not self.done:
            return {"outcome": Outcome.NOTHING_TO_DO, "message": str(IDLE), "notices": [IDLE]}
        return done_result(self.done, self.notices)

    def left(self, ds: LanceDataset) -> set[int]:
        """Return the fragments that still have one of the files."""
        return {number for number, f in compaction.metadata(ds).items() if data_files({number: f}) & self.files}

    def choose(self, _: Job, ds: LanceDataset, fragments: list[tiers.Fragment]) -> list[tiers.Group]:
        return waste.groups(fragments, self.left(ds))

    def rewrite(self) -> None:
        if self.left(self.job.table.open()):
            result = compaction.compact(self.job, self.choose)
            self.notices = result["notices"]
            if result["outcome"] == Outcome.DONE:
                self.done.append(result["parts"].detail)

    def check_fragments(self) -> None:
        left = self.left(self.job.table.open())
        if not left:
            return
        why = next((n for n in self.notices if n.code in (Reason.NOT_COMPACTABLE, Reason.READER_TOO_OLD)), None)
        why = why or next((n for n in self.notices if n.code == Reason.OTHER_WORK_FIRST), None)
        lead = f"removed values stay in {counted(len(left), 'fragment')}"
        if why:
            cure = readers.UPGRADE if why.code != Reason.NOT_COMPACTABLE else "write their rows again"
            self.obstacles.append(Failure(Outcome.REFUSED, why).within(lead).then(cure))
        else:
            self.obstacles.append(Failure(Outcome.CONFLICT, f"{lead} that others were changing").then(AGAIN))

    def cure_indexes(self) -> None:
        for name in self.doubtful():
            try:
                self.cure(name)
            except rebuilds.ObstacleError as error:
                why = Message(Reason.NOT_ERASED, f"{name} may have removed values, and cannot be rebuilt: {error}")
                drop = lancemaster("index", "drop", TABLE, name)
                cure = "change that, or create the index anew after you have dropped it with"
                self.obstacles.append(Failure(Outcome.REFUSED, why).then(cure, drop))
            except rebuilds.OvertakenError:
                self.obstacles.append(Failure(Outcome.CONFLICT, f"others were changing {name}").then(AGAIN))

    def doubtful(self) -> list[str]:
        """Return the indexes that may have values which were removed before the job began."""
        ds = self.job.table.open()
        self.ledger.advance(self.job.table, ds.version)
        had = {index.name for index in self.first.describe_indices()}
        found = []
        for name, parts in ledger.indexes_of(manifest.stored(self.job.table, ds.version)[1]).items():
            is_new = name not in had and all(part.read_version >= self.first.version for part in parts)
            if not is_new and name not in self.cured and name not in self.ledger.clean:
                found.append(name)
        return found

    def cure(self, name: str) -> None:
        """Take the cheapest way that is proven to work. A merge keeps the training of a vector index."""
        job = self.job
        ds = job.table.open()
        index = described(ds, name)
        version = ds.version
        if not has_only_live_rows(job, ds, index):
            version = self.merge(ds, index) or self.rebuild(name)
        self.cured.add(name)
        self.ledger.prove(job.table, name, ds.version, version)
        self.ledger.save(job.table)

    def merge(self, ds: LanceDataset, index: IndexDescription) -> int:
        """Return the version in which a merge has left only live rows, or 0."""
        job, kind = self.job, descriptions.type_of(index)
        if not descriptions.is_vector(kind) or index.name in descriptions.spoiled(ds):
            return 0
        if readers.objection(job.request, "optimize", kind, Features.of(ds, index), {}):
            return 0
        job.supervisor.progress(f"optimizing {index.name}")
        merged = segments.Index(job, job.table.open(), index.name)
        read = ds.checkout_version(merged.ds.version)
        try:
            merged.optimize(len(merged.segments))
        except OSError as error:
            if errors.is_conflict(error):
                raise rebuilds.OvertakenError from error
            if not errors.says(error, errors.TRAINED_APART):
                raise
        if not has_only_live_rows(job, read, merged.description):
            return 0
        self.done.append(f"took removed rows out of {index.name}")
        return int(merged.ds.version)

    def rebuild(self, name: str) -> int:
        job = self.job
        ds = job.table.open()
        index = described(ds, name)
        shelf.Shelf(job.table, shelf.folder_of(name)).empty()  # its parts may be from before the removal
        is_vector = descriptions.is_vector(descriptions.type_of(index))
        old_reader = compatibility.reader(job.request) < OPENS_EMPTY_VECTOR_INDEXES
        if ds.count_rows() or (is_vector and old_reader):
            version = rebuilds.run(job, name)
        else:
            version = rebuilds.empty(job, ds, name)
        self.done.append(f"rebuilt {name}")
        return version

    def leave_predicate(self) -> None:
        """No cleanup removes the newest version, so the one that quotes values needs a successor."""
        table = self.job.table
        for _ in range(ROUNDS):
            ds = table.open()
            last = ledger.read(table, ds.version)
            if ds.version > self.first.version or (last and not last.quotes_values):
                return
            if file := Writers(table).at_work(ds):
                raise Failure(Outcome.CONFLICT, f"postponed: somebody is preparing a commit with {file}").then(AGAIN)
            if commit.barrier(self.job, ds, Conflicts()):
                self.done.append("committed a version without the last predicate")
        raise Failure(Outcome.CONFLICT, f"others won the commit {ROUNDS} times").then(AGAIN)

    def finish(self, due: ledger.Removal) -> None:
        table = self.job.table
        late = self.doubtful()
        ds = self.first.checkout_version(self.ledger.version)
        if late or self.left(ds) or not self.ledger.close(due, time.time()):
            raise Failure(Outcome.CONFLICT, "others have brought back removed values", retry=True)
        self.ledger.save(table)


def data_files(fragments: dict[int, FragmentMetadata]) -> set[str]:
    return {file.path for fragment in fragments.values() for file in fragment.files}


def described(ds: LanceDataset, name: str) -> IndexDescription:
    index = next((d for d in ds.describe_indices() if d.name == name), None)
    if not index:
        raise rebuilds.OvertakenError
    return index


def has_only_live_rows(job: Job, ds: LanceDataset, index: IndexDescription) -> bool:
    """Say whether each entry of a vector index is that of another live row. It has no values outside its entries."""
    kind = descriptions.type_of(index)
    if not descriptions.is_vector(kind):
        return False
    valid = f"{fieldpaths.quoted(index.field_names[0])} IS NOT NULL"
    for segment in index.segments:
        try:
            ids = pa.chunked_array(list(entries.row_ids(job.table, ds, kind, segment)), pa.uint64())
        except entries.UnknownFormatError:
            return False
        covered = fragments_of(ds, [segment])
        found = 0
        if covered and len(ids):
            live = ds.scanner(columns=[], with_row_id=True, fragments=covered, filter=valid).to_table()["_rowid"]
            found = pc.sum(pc.is_in(live, ids)).as_py() or 0
        if found != len(ids):
            return False
    return True
