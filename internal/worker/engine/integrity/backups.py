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
from engine.lancelib import disk, transactions
from engine.lancelib.files import Store, open_store
from engine.lancelib.manifest import LATEST, ManifestFile
from engine.lancelib.table import Table
from engine.message import Message, Reason, note
from engine.outcome import Refusal
from engine.report import counted

OBJECT_VERSIONS = "an earlier object version"
OF_COMMITS = (".lance", ".txn", ".arrow", ".bin")  # the endings of data, transaction and deletion files
TRIES = 4  # versions of one object


@dataclass(frozen=True)
class Backup:
    origin: str
    store: Store
    path: str


class Backups:
    def __init__(self, job: Job, copy: str, notes: list[Message]) -> None:
        self._job = job
        self._notes = notes
        self._versioned = not disk.local(job.table.uri)
        self.copy: Store | None = None
        self.vouched: set[File] = set()  # manifests that need no other proof of being this table's
        self.doubts: dict[File, str] = {}  # of a manifest that would be the newest, and may not have been
        if copy:
            table = Table(copy, job.table.options)
            if not table.bounded(lambda: table.files.under("_versions")):
                why = f"{table.uri} is no table"
                raise Refusal(Reason.INVALID, why, "give --from the folder that holds its _versions")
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
        else:
            known = [number for number, file in found.items() if has_transaction(own, self.copy, history.prefix, file)]
            found = {number: file for number, file in found.items() if number <= max(known, default=0)}
        newest = max(found, default=0)
        if newest > history.hint and (doubt := doubt_of_end(own, self.copy, history.prefix, found[newest], newest)):
            self.doubts[found[newest]] = f"the table goes on from version {newest} of the copy, but {doubt}"
        return found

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
                why = full.message.after(f"earlier object versions of {file.path} were not tried: ")
                self._notes.append(note(why.code, why.detail, why.action))
                return
            target.touch()
            answer = self._job.supervisor.object_version(f"{file.root}/{file.path}", skip, str(target))
            if answer.get("error"):
                self._notes.append(
                    note(Reason.NOT_CHECKED, f"earlier object versions could not be read: {answer['error']}")
                )
                self._versioned = False
            if not answer.get("found"):
                return
            yield Backup(OBJECT_VERSIONS, open_store(self._downloads, None), target.name)


def doubt_of_end(table: Store, copy: Store, prefix: str, manifest: File, number: int) -> str:
    """Say why the table may have had later versions than the last one that a copy gives."""
    if not has_transaction(table, copy, prefix, manifest):
        return "nothing shows whether it had later ones"
    names = filter(None, map(transactions.parse_name, table.under(f"{prefix}_transactions")))
    if later := sum(read >= number for read, _ in names):
        return f"it has {counted(later, 'later transaction')}, whose changes are lost if they were committed"
    return ""


def is_part_of(table: Store, copy: Store, prefix: str) -> bool:
    """Say whether the copy has each file that the table's commits have written. Their names are random."""
    folders = (f"{prefix}data", f"{prefix}_transactions", f"{prefix}_deletions")
    own = {path for folder in folders for path in table.under(folder) if path.endswith(OF_COMMITS)}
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
