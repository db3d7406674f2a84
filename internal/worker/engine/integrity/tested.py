"""Commits for a repair or an undo, once a preview has shown the planned rows and working indexes."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass

from lance import LanceDataset, LanceOperation, Transaction
from lance.fragment import FragmentMetadata

from engine import commit
from engine.commit import Guard
from engine.damage.structure import CorruptError, decoding
from engine.damage.versions import CACHE, Version
from engine.integrity import probes
from engine.job import Job
from engine.lancelib import errors
from engine.lancelib.clone import previewed
from engine.lancelib.transactions import derive
from engine.message import TABLE, Command, Reason, lancemaster
from engine.outcome import Failure, Outcome, Refusal
from engine.readback.rows import Rows, named, quoted
from engine.report import counted


@dataclass(frozen=True)
class Planned:
    """A commit on top of a version, and what it has to result in."""

    head: Version
    operation: LanceOperation.BaseOperation
    rows: int
    indexes_of: Version  # has had the resulting indexes
    queried: Collection[str] = ()  # indexes that have to work
    readable: bool = False  # no damage of rows remains


def wrong_indexes(planned: Planned) -> dict[str, str]:
    """Preview a commit. Refuse it if its rows are not the planned ones, and return what is wrong with each index."""
    head = planned.head
    wrong = {}
    try:
        with decoding(), previewed(head.history.table, head.ds, planned.operation, CACHE) as clone:
            rows = clone.count_rows()
            if rows != planned.rows:
                raise CorruptError(f"the table would have {counted(rows, 'row')} instead of {planned.rows:,}")
            if not planned.readable:
                return {}
            had = {file.path for fragment in head.fragments.values() for file in fragment.files}
            restores = isinstance(planned.operation, LanceOperation.Restore)
            for fragment in clone.get_fragments():
                fragment.head(1)
                if not restores and any(file.path not in had for file in fragment.data_files()):
                    decode_all(clone, fragment.metadata)
            for name in planned.queried:
                try:
                    probes.check(clone, name)
                except CorruptError as error:
                    wrong[name] = str(error)
    except CorruptError as error:
        raise Refusal(
            Reason.PREVIEW_FAILED, f"the commit was not made, since it failed in a preview: {error}"
        ) from error
    return wrong


def decode_all(ds: LanceDataset, fragment: FragmentMetadata) -> None:
    """Read a fragment that the commit adds. Lance may write a file that it cannot read."""
    width = sum(file.file_size_bytes or 0 for file in fragment.files) // max(1, fragment.physical_rows)
    for _ in Rows.of(ds, [fragment.id], width).scan(named(map(quoted, ds.lance_schema.fields()))):
        pass


def build(index: str) -> Command:
    """Return the command that builds an index again."""
    return lancemaster("index", "create", TABLE, "COLUMN", "--name", index, "--replace")


def prepare(
    job: Job,
    planned: Planned,
    uid: str,
    *,
    exempt: Collection[Guard] = (),
    rebuild: Callable[[str], None] | None = None,
) -> Callable[[], None]:
    """Test and guard a commit, and return the function that makes it. A wrong index refuses it, or gets a rebuild."""
    for name, why in wrong_indexes(planned).items():
        if not rebuild:
            raise Refusal(Reason.PREVIEW_FAILED, f"{name} failed in a preview: {why}", "build it with", build(name))
        rebuild(name)
    head = planned.head
    job = job.on(head.history.table)
    tx = Transaction(head.number, planned.operation, uuid=uid)
    send = commit.prepare(job, head.ds, tx, exempt=exempt, indexes_of=planned.indexes_of.ds)
    restores = isinstance(planned.operation, LanceOperation.Restore)

    def send_or_conflict() -> None:
        if restores and job.table.open().version != head.number:
            raise conflict()
        try:
            landed = send()
        except OSError as error:
            if errors.is_conflict(error) or errors.says(error, errors.INCOMPATIBLE):
                raise conflict() from error
            raise
        if restores and landed.version != head.number + 1:  # Lance lets a restore overrun every other commit
            overrun = landed.checkout_version(landed.version - 1)
            back = Transaction(landed.version, LanceOperation.Restore(overrun.version), uuid=derive(uid, "back"))
            commit.transaction(job, landed, back, exempt=set(Guard), indexes_of=overrun)  # it has acknowledged rows
            raise conflict()

    return send_or_conflict


def conflict() -> Failure:
    return Failure(Outcome.CONFLICT, "others changed the same rows meanwhile", retry=True)
