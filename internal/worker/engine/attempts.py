"""Commits a change to an index at most once.

A job has a guard, the id of an index that never was. Each attempt removes it, and so does the seal that ends the job.
Lance refuses a commit if a newer version has removed the same id. So only one of them lands, whatever is still on its
way to the store.
"""

from __future__ import annotations

import time
from collections import ChainMap
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from lance import Index, LanceDataset, Transaction
from lance.commit import CommitConflictError

from engine import failures
from engine.job import Job
from engine.lancelib import disk, errors, manifest
from engine.lancelib.errors import brief
from engine.lancelib.transactions import derive, parse_name, read, removed, stub
from engine.outcome import Failure, Outcome
from engine.protocol import Result

PAUSES: tuple[float, ...] = (1, 5, 20)  # seconds before the same commit is sent again


class Attempts:
    """The ids of a job's commits, and what the table's history says of them."""

    def __init__(self, job: Job) -> None:
        self.job = job
        self.table = job.table
        self.admitted = job.admitted
        self.admitted_id: str | None = job.request.admitted_transaction
        own = job.request.job_uuid
        self.guard = derive(own, "guard")
        self.seal = derive(own, "seal")
        self.ids = [derive(own, f"attempt-{n + 1}") for n in range(job.request.attempt)]

    def gap(self, ds: LanceDataset) -> str:
        """Say what is missing of the history since admission; without it, nothing can be committed or proven."""
        there = {ref["version"] for ref in ds.version_refs()}
        if not there.issuperset({self.admitted, *range(self.admitted, ds.version)}):
            return f"the versions since {self.admitted} are not all there: they were cleaned up, or it is another table"
        first = self.id_of(ds, self.admitted)
        self.admitted_id = self.admitted_id or first
        if first and first != self.admitted_id:
            return f"version {self.admitted} is not the one that the job was submitted for"
        return ""

    def id_of(self, ds: LanceDataset, version: int) -> str | None:
        """Return the id of a version's transaction. If its file is damaged or lost, the manifest still has the name."""
        try:
            tx = read(ds, version)
        except (OSError, ValueError):
            if name := parse_name(manifest.stored(self.table, version)[1].transaction_file):
                return name[1]
            raise
        return tx.uuid if tx else None

    def check_history(self, ds: LanceDataset) -> None:
        if gap := self.gap(ds):
            raise Failure(Outcome.STALE, gap).then("submit the job again")

    def commits(self, ds: LanceDataset, after: int) -> dict[int, Transaction]:
        """Read what was committed after a version, up to the one that is open."""
        versions = [ref["version"] for ref in ds.version_refs() if after < ref["version"] <= ds.version]

        def read_all(part: list[int]) -> dict[int, Transaction | None]:
            own = self.table.open()  # one dataset serves one thread
            return {version: read(own, version) for version in part}

        share = 50 if disk.local(self.table.uri) else 8  # in an object store, each version takes several round trips
        threads = min(len(versions) // share + 1, 16)
        with ThreadPoolExecutor(threads) as pool:
            found = dict(ChainMap(*pool.map(read_all, [versions[i::threads] for i in range(threads)])))
        return {version: tx for version in versions if (tx := found[version])}

    def end(self, ds: LanceDataset, after: int) -> tuple[int, Transaction] | None:
        """Find the commit that ended the job: the one that removed its guard."""
        for version, tx in self.commits(ds, after).items():
            if any(index.uuid == self.guard for index in removed(tx)):
                return version, tx
        return None

    def segments(self, ds: LanceDataset) -> list[Index]:
        name = self.job.index
        seen = [s.uuid for d in ds.describe_indices() if d.name == name for s in d.segments]
        # pylance ignores the damaged vector index of an old writer.
        stored = manifest.segments(self.table, ds) if self.job.damaged else {}
        ignored = [uid for uid in self.job.damaged if stored.get(uid) == name and uid not in seen]
        return [stub(uid, name) for uid in seen + ignored]

    def gone(self, ds: LanceDataset, commits: dict[int, Transaction]) -> int:
        """Find a version without the index, or return 0."""
        return next((version for version in commits if not self.segments(ds.checkout_version(version))), 0)

    def commit(self, tx: Transaction, send: Callable[[], object]) -> int:
        """Commit, and return the version, or 0 after a conflict. What Lance says is a hint; the table decides."""
        heard = ""
        for tried, pause in enumerate((*PAUSES, 0)):
            error = error_of(send)
            heard = brief(error) if error else "Lance reported success, but the table does not show it"
            refusal = error if error and failures.refused_for_sure(error, self.table) else None
            try:
                for version, found in self.commits(self.table.open(), tx.read_version).items():
                    if found.uuid == tx.uuid:
                        self.job.landed = True
                        return version
                if has_lost(error, last=tried == len(PAUSES)):
                    return 0
            except Exception as unread:
                heard = brief(unread)
            else:
                if refusal and not tried:  # no earlier send is still on its way
                    raise refusal
            if refusal:
                break
            time.sleep(pause)
        raise Failure(Outcome.UNKNOWN, f"it is not known whether the commit succeeded: {heard}", retry=True)


def has_lost(error: BaseException | None, last: bool) -> bool:
    """A commit that only found no gap between other writes is still valid, and to send it again spares a build."""
    if error and errors.says(error, errors.OUTRACED):
        return last
    return isinstance(error, CommitConflictError)


def error_of(send: Callable[[], object]) -> BaseException | None:
    """Offer a commit once, and return the error that Lance raised."""
    try:
        send()
    except BaseException as error:  # a panic in Lance is no Exception
        return error
    return None


def success(message: str, version: int, tx: Transaction) -> Result:
    return {"outcome": Outcome.DONE, "message": message, "version": version, "transaction": tx.uuid}
