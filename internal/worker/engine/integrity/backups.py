"""Finds other copies of a damaged file: in a copy of the table, and among the earlier versions of its object."""

from __future__ import annotations

import contextlib
import functools
import shutil
import tempfile
import uuid
import weakref
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from engine.damage.structure import CorruptError, File, decoding
from engine.damage.versions import History, manifests_in
from engine.job import Job
from engine.lancelib import disk
from engine.lancelib.files import Store, open_store
from engine.lancelib.manifest import LATEST, ManifestFile
from engine.lancelib.table import Table
from engine.outcome import Reason, Refusal

OBJECT_VERSIONS = "an earlier object version"
TRIES = 4  # versions of one object


@dataclass(frozen=True)
class Backup:
    origin: str
    store: Store
    path: str


class Backups:
    def __init__(self, job: Job, copy: str, notes: list[str]) -> None:
        self._job = job
        self._notes = notes
        self._versioned = not disk.local(job.table.uri)
        self.copy: Store | None = None
        self.vouched: set[File] = set()  # manifests that need no other proof of being this table's
        self.doubts: dict[File, str] = {}  # of manifests that may not be the table's newest
        if copy:
            table = Table(copy, job.table.options)
            if not table.bounded(lambda: table.files.under("_versions")):
                why = f"{table.uri} is no table; give --from the folder that holds its _versions"
                raise Refusal(Reason.INVALID, why)
            self.copy = table.files

    @functools.cached_property
    def _downloads(self) -> str:
        folder = tempfile.mkdtemp()
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        return folder

    def uncopied(self, history: History) -> dict[int, File]:
        """Return the newest manifests of the copy if they belong to this table too, as after a half-done transfer."""
        if not self.copy:
            return {}
        own = history.roots.own
        found = {}
        for number, path in manifests_in(self.copy, history.prefix).items():
            if number > max(history.manifests, default=0):
                found[number] = File(own.uri, path, "manifest")
        if not history.manifests:
            if not is_part_of(own, self.copy, history.prefix):
                return {}
            self.vouched.update(found.values())
            return found
        known = [number for number, file in found.items() if has_transaction(own, self.copy, history.prefix, file)]
        return {number: file for number, file in found.items() if number <= max(known, default=0)}

    def of(self, file: File) -> Iterator[Backup]:
        """Yield the candidates. None of them is checked."""
        if self.copy:
            yield Backup(self.copy.uri, self.copy, name_in(self.copy, file))
        if file.kind == "manifest":
            yield Backup(LATEST, self._job.table.files, LATEST)
        for skip in range(TRIES if self._versioned else 0):
            target = Path(self._downloads, uuid.uuid4().hex + Path(file.path).suffix)
            try:
                disk.require(self._downloads, file.size or 0)
            except disk.NoSpace as full:
                self._notes.append(f"earlier object versions of {file.path} were not tried: {full}")
                return
            target.touch()
            answer = self._job.supervisor.object_version(f"{file.root}/{file.path}", skip, str(target))
            if answer.get("error"):
                self._notes.append(f"earlier object versions could not be read: {answer['error']}")
                self._versioned = False
            if not answer.get("found"):
                return
            yield Backup(OBJECT_VERSIONS, open_store(self._downloads, None), target.name)


def is_part_of(table: Store, copy: Store, prefix: str) -> bool:
    """Say whether the copy has each data and transaction file of the table. Their names are random."""
    folders = (f"{prefix}data", f"{prefix}_transactions")
    own = {path for folder in folders for path in table.under(folder) if path.endswith((".lance", ".txn"))}
    return bool(own) and own <= {path for folder in folders for path in copy.under(folder)}


def has_transaction(table: Store, copy: Store, prefix: str, manifest: File) -> bool:
    with contextlib.suppress(CorruptError), decoding():
        name = ManifestFile(copy.content(manifest.path) or b"").transaction_file
        return bool(name) and table.contains(f"{prefix}_transactions/{name}")
    return False


def name_in(copy: Store, file: File) -> str:
    """The name of a deletion file begins with the id of its fragment, which a rollback or an undo may have changed."""
    if file.kind != "deletion" or copy.size(file.path) is not None:
        return file.path
    folder, _, name = file.path.rpartition("/")
    return next((path for path in copy.under(folder) if path.endswith(name[name.index("-") :])), file.path)
