"""Finds other copies of a damaged file: in a copy of the table, and among the earlier versions of its object."""

from __future__ import annotations

import functools
import shutil
import tempfile
import uuid
import weakref
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from engine.damage.structure import File
from engine.job import Job
from engine.lancelib import disk
from engine.lancelib.files import Store, open_store
from engine.lancelib.table import Table
from engine.outcome import Failure, Outcome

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
        if copy:
            table = Table(copy, job.table.options)
            if not table.bounded(lambda: table.files.under("_versions")):
                why = f"{table.uri} is no table; give --from the folder that holds its _versions"
                raise Failure(Outcome.REFUSED, why)
            self.copy = table.files

    @functools.cached_property
    def _downloads(self) -> str:
        folder = tempfile.mkdtemp()
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        return folder

    def of(self, file: File) -> Iterator[Backup]:
        """Yield the candidates. None of them is checked."""
        if self.copy:
            yield Backup(self.copy.uri, self.copy, name_in(self.copy, file))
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


def name_in(copy: Store, file: File) -> str:
    """The name of a deletion file begins with the id of its fragment, which a rollback or an undo may have changed."""
    if file.kind != "deletion" or copy.size(file.path) is not None:
        return file.path
    folder, _, name = file.path.rpartition("/")
    return next((path for path in copy.under(folder) if path.endswith(name[name.index("-") :])), file.path)
