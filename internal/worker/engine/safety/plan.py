"""Asks the worker which versions and files of a table go. Each deletion of a cleanup is checked against that plan.

The worker decides it, with the code that makes the previews; see internal/lance/liveness. This side adds what takes
Lance: the blobs that rows refer to, and Lance's own opinion of the newest version.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable
from typing import Any, NamedTuple

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import errors, managed, manifest, retired
from engine.lancelib.files import Entry
from engine.lancelib.references import MANIFEST
from engine.lancelib.table import Table
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome
from engine.safety import formats, units
from engine.safety.units import unit


class Dead(NamedTuple):
    released: list[Entry]  # only the versions that go have named them
    unnamed: list[Entry]  # no version names them
    checkpoints: set[str]  # those of the unnamed files from which a build can be resumed


class Plan:
    """It can only come to keep more. Only the files that the table had when it was made are ever deleted."""

    def __init__(self, job: Job, ds: LanceDataset, *, by_lance: bool = False, **terms: object) -> None:
        """`terms` are those of liveness.Terms. `by_lance` asks what Lance's own cleanup may delete."""
        self.table = job.table
        self.ds = ds
        self.manifests: dict[int, str] = {}  # by version; a retired one is not under that path now
        self.transactions: dict[int, str] = {}
        self.operations: dict[int, int] = {}
        self.committed: dict[int, float] = {}  # at the latest
        self.retired: set[int] = set()
        self.going: set[int] = set()
        self.in_table: set[int] = set()  # the versions that go, and whose manifests the last listing had
        self._job = job
        self._by_lance = by_lance
        self._unsent: list[int] = []  # versions that were kept since the last question
        self._tracked: set[str] = set()  # units

        orphan_age = job.request.orphan_age_ms
        terms |= {"opened": ds.version, "lent": list(job.request.keep_versions)}
        terms["orphan_age_ns"] = None if orphan_age is None else orphan_age * 10**6
        made = self.ask("make", terms=terms)
        self.files = {file["path"]: Entry(**file) for file in made["files"]}
        self.retained: int = made["retained"]  # this version and all later ones are within the retention
        self.dropped: dict[str, float] = made["dropped"]  # the files of rows that a repair has dropped, and when
        self.logs = sorted({folder[0] for folder in map(units.MEM_WAL.match, self.files) if folder})  # of MemWALs
        self.blobs = managed.BlobReferences(job.table, self.files)  # of the roots
        self.going = set(made["going"])
        self._take(made)
        self._going_blobs = managed.BlobReferences(job.table, self.files)  # the first dead() reads them
        self._going_blobs.add(map(self.location, sorted(self.going)))
        self._check_opened()

    def ask(self, question: str, **details: object) -> dict[str, Any]:
        """Ask the worker, and take in which versions still go."""
        answer = ask(self._job, question, by_lance=self._by_lance, keep=self._unsent, **details)
        if "going" in answer:
            self.keep(self.going.difference(answer["going"]))
        self._unsent = []
        return answer

    def _take(self, answer: dict[str, Any]) -> None:
        """Take in the versions and the other roots that the worker has found."""
        for version in answer.get("versions", ()):
            number = version["number"]
            former = retired.among([version["manifest"]])
            self.manifests[number] = former[0] if former else version["manifest"]
            self.operations[number] = version["operation"]
            self.committed[number] = version["committed"]
            if version["transaction"]:
                self.transactions[number] = version["transaction"]
            if former:
                self.retired.add(number)
            if number not in self.going:
                self.blobs.add([self.manifests[number]])
        self.blobs.add(answer.get("roots", ()))
        self.in_table = set(answer.get("in_table", ()))

    def _check_opened(self) -> None:
        """Make sure that the worker has read the table that is open here."""
        version = self.ds.version
        transaction = manifest.top(self.ds).get(manifest.TRANSACTION_FILE, b"").decode()
        is_same = self.transactions.get(version, "").removeprefix("_transactions/") == transaction
        if version not in self.manifests or version in self.going or not is_same:
            raise Failure(Outcome.CONFLICT, "the table was replaced while its versions were read", retry=True)
        self._tracked |= tracked_units(self.ds)  # a second opinion, where a mistake would cost most

    def catch_up(self) -> None:
        """Take in the roots that have come since the last call, and open the newest version."""
        opened = self.ds
        if self.table.through_dynamodb:  # to open it completes a commit that only DynamoDB has
            self.ds = self.table.open()
        self._take(self.ask("recheck"))
        if self.ds.version != max(self.manifests):
            self.ds = self.table.open()
        if self.ds.version not in self.manifests:
            self._take(self.ask("recheck"))
        if self.ds is not opened:
            self._check_opened()

    def location(self, version: int) -> str:
        """Return where the manifest of a version is now."""
        path = self.manifests[version]
        return retired.path_of(path) if version in self.retired else path

    def versions_of(self, operation: int) -> list[int]:
        return [version for version, made_by in self.operations.items() if made_by == operation]

    def keep(self, versions: Iterable[int]) -> None:
        """Let some of the versions stay after all. This cannot fail, so it also serves to undo a cleanup."""
        kept = sorted(self.going.intersection(versions))
        if kept:
            self.blobs.add(self.manifests[version] for version in kept)
            self.going.difference_update(kept)
            self._unsent += kept

    def named(self, paths: Collection[str]) -> set[str]:
        """Return those of some files that the manifest of a root names."""
        if not paths:
            return set()
        found = self.ask("named", paths=list(paths)).get("paths", ())
        return {*found, *(path for path in paths if unit(path) in self._tracked)}

    def alive(self, paths: Collection[str]) -> set[str]:
        """Return those of some files that must stay."""
        named = self.named(paths)
        return named.union(path for path in paths if path not in named and self._may_be_needed(path))

    def _may_be_needed(self, path: str) -> bool:
        """Say whether Lance needs a file that the worker knows no reason to keep."""
        if unit(path) in self._tracked or self.may_be_logged(path):
            return True
        return path.endswith(".blob") and self.blobs.may_need(path)

    def may_be_logged(self, path: str) -> bool:
        """Say whether a row that a MemWAL has acknowledged may need a file.

        From Lance 17 on, its blobs lie among the table's. No flag says so, and no version names them before a merge.
        """
        return bool(self.logs) and path.startswith(managed.FOLDER)

    def dead(self) -> Dead:
        answer = self.ask("dead")
        released = [path for path in answer.get("released", ()) if not self._may_be_needed(path)]
        blobs = set(filter(managed.FILE.fullmatch, self.files)).difference(released)
        of_going_rows = set(filter(self._going_blobs.names, blobs - self.alive(blobs)))
        checkpoints = answer.get("checkpoints", [])
        unnamed = [*answer.get("unnamed", ()), *checkpoints]
        return Dead(
            released=[self.files[path] for path in (*released, *sorted(of_going_rows))],
            unnamed=[self.files[p] for p in unnamed if p not in of_going_rows and not self._may_be_needed(p)],
            checkpoints=set(checkpoints),
        )


def ask(job: Job, question: str, **details: object) -> dict[str, Any]:
    details |= {"ask": question, "branch": job.table.branch_name, "now_ns": int(time.time() * 1e9)}
    answer = job.supervisor.plan(job.request, details)
    if failure := answer.get("failure"):
        raise failure_of(job.table, **failure)
    return answer


def dates(job: Job) -> dict[int, float]:
    """Return when each version was committed, at the latest. Unlike a plan, this needs no branch to be whole."""
    return {version["number"]: version["committed"] for version in ask(job, "dates", by_lance=True).get("versions", ())}


def tracked_units(ds: LanceDataset) -> set[str]:
    """Ask Lance what the open version and all later ones name.

    A base that is no table has its data files at the top. It may be the table's own data folder.
    """
    paths = (path for batch in ds.tracked_files(min_version=ds.version) for path in batch["path"].to_pylist())
    return {unit(path if "/" in path else f"data/{path}") for path in paths}


def failure_of(table: Table, kind: str, path: str, detail: str) -> Failure:
    """Return the outcome and the next step for a question without an answer; see internal/worker/plans."""
    if kind == "damaged":
        return damage(table, path, detail)
    archived = Message(Reason.FILE_ARCHIVED, f"{path} is in an archive tier of the store", errors.RESTORE_ARCHIVED)
    failures = {
        "changed": Failure(Outcome.CONFLICT, detail, retry=True),
        "too_new": formats.too_new(detail),
        "archived": Failure(Outcome.REFUSED, archived),
        "denied": Failure(Outcome.DENIED, f"no permission for {table.uri}: {detail}"),
        "link": Failure(Outcome.UNREACHABLE, detail).then("mount it, or remove the link"),
        "unreachable": Failure(Outcome.UNREACHABLE, f"the store of {table.uri} is unreachable: {detail}", retry=True),
    }
    return failures.get(kind, Failure(Outcome.FAILED, f"{table.uri} cannot be read: {detail}", retry=True))


def damage(table: Table, path: str, detail: str) -> Failure:
    is_retired = bool(retired.among([path]))
    if path.startswith("_refs/"):
        return units.damaged_ref(table, path)
    if not is_retired and not MANIFEST.fullmatch(path):
        return units.damaged_manifest(table, path)
    why = f"{table.uri}/{path} cannot be read: {detail}"
    failure = Failure(Outcome.FAILED, why, retry=True)  # a sync may still be writing it
    if is_retired:
        return failure.then("delete it, since its version is removed already")
    return failure.then("see what can be done with", lancemaster("repair", TABLE))
