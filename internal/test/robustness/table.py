"""The table of one history: its folder, its application and its model."""

import contextlib
import json
import os
import re
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Protocol

import lance
import pyarrow as pa

from robustness import Failed, present, reading, values
from robustness.batch import Engines
from robustness.client import CallFailed, Client
from robustness.model import BRANCH, ORIGINAL, Fork, Loader, Model, Race, Result, Root, Running, Twin, Version
from robustness.values import Row

MEASURED = Path(__file__).parents[1] / "compatibility/measured"
RETRIES_DELETES = (0, 25)  # the first lancedb that does so
RIGHT_PARTIAL_UPSERTS = (0, 32)  # of a column with a full-text index
FORGETS_OLD_VALUES = (8,)  # the first Lance that does so with stable row ids
FOLDERS = {
    "data": "data",
    "deletion": "_deletions",
    "index": "_indices",
    "transaction": "_transactions",
    "manifest": "_versions",
    "tag": "_refs",
}
BRANCHES = "tree"  # the folder of their own files
DAY = 86_400
LAST_VERSION = 2**64 - 1  # the names of manifests count down from it


def of_kind(files: Iterable[str], *kinds: str) -> list[str]:
    folders = tuple(FOLDERS[kind] for kind in kinds)
    return [file for file in files if file.startswith(folders)]


def tag_file(name: str) -> str:
    return f"_refs/tags/{name}.json"


def release_of(name: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", name)))


CURRENT_RELEASE = max((file.stem for file in MEASURED.glob("lancedb-*")), key=release_of)
CURRENT_NODE_RELEASE = max((file.stem for file in MEASURED.glob("node-*")), key=release_of)


class Clients(Protocol):
    engines: Engines

    def client(self, release: str) -> Client: ...


class Table:
    """Its files are always in a folder, which an S3 server may serve. Lance and lancemaster use its URI."""

    def __init__(self, driver: Any, name: str, release: str, clients: Clients, stable: bool) -> None:
        self.driver = driver
        self.name = f"local/{name}/t"
        self.path: Path = driver.folder / f"tables/{name}/t.lance"
        self.uri = f"{driver.root}tables/{name}/t.lance"
        self.is_local = self.uri == str(self.path)
        self.aside: Path = driver.folder / "aside" / name  # where no master looks
        self.aside.mkdir(parents=True)
        self.backup = self.aside / "backup/t.lance"
        self.outdated = self.aside / "outdated/t.lance"
        self.scratch = self.aside / "scratch/t.lance"
        self.client = clients.client(release)
        self.current = clients.client(CURRENT_RELEASE)
        self.engines = clients.engines
        self.release_name = release
        self.release = release_of(release)
        self.lance = json.loads((MEASURED / f"{release}.json").read_text())["lance"]
        self.stable = stable
        self.model = Model()
        self.twin: Twin | None = None
        self.stale: Root | None = None  # what the second handle sees, while a step goes through it
        self.statement: Running | None = None
        self.hold: contextlib.ExitStack | None = None
        self.hold_id = ""
        self.loader: Loader | None = None
        self.running = contextlib.ExitStack()  # ends all three with the history
        self.races: list[Race] = []
        self.raced: list[str] = []  # the names of the steps that have fallen into this one
        self.last_job = 0  # of the master, that the history has seen
        self.log: list[str] = []
        self.outcomes: list[str] = []  # for the statistics

    @property
    def untouched(self) -> Twin:
        return present(self.twin, "twin before the step keep")

    def call(self, function: str, other: Path | None = None, /, **arguments: object) -> Any:
        return self.client.call(function, other or self.uri, **arguments)

    def search(self, **query: object) -> pa.Table:
        return self.call("search", select=Row._fields, **query)

    def write(self, function: str, **arguments: object) -> None:
        """Have the application change the table, and its twin."""
        handle = "held" if self.stale or self.twin else ""
        if self.twin:
            self.call(function, self.twin.path, handle=handle, **arguments)
        try:
            self.call(function, handle=handle, **arguments)
        except CallFailed as failure:
            # An old release must refresh its handle after any other program's compaction, as after a cron job's.
            is_old = self.twin and function == "delete" and self.release < RETRIES_DELETES
            if not is_old or "operation: Rewrite" not in str(failure):
                raise
            self.call("refresh", handle=handle)
            self.call(function, handle=handle, **arguments)

    def arrow(self, rows: list[Row]) -> pa.Table:
        """A stale handle writes no values for the columns that it does not know."""
        view = self.stale or self.model
        if view.columns() != self.model.columns():
            self.model.unfilled.update(row.id for row in rows)
        return values.arrow(rows, view.fields)

    def note(self, result: Result) -> Result:
        self.outcomes.append(f"{result['mutation']} {result['outcome']}")
        self.log.append(f"    {self.outcomes[-1]}: {result.get('message')}")
        return {"message": "", "figures": {}} | result

    def suits_pylance(self) -> bool:
        """With stable row ids, any commit of pylance can add a feature flag that locks an older application out."""
        return not self.stable or self.lance == lance.__version__

    def finds_old_values(self) -> bool:
        """Say whether the application finds an upserted row by its old values, without any job of ours."""
        return self.stable and release_of(self.lance) < FORGETS_OLD_VALUES

    def address(self, fork: Fork) -> str:
        if fork.kind == BRANCH:
            return f"{self.uri}#{fork.name}"
        return f"{self.aside if fork.kind == ORIGINAL else self.uri.rpartition('/')[0]}/{fork.name}.lance"

    def client_of(self, fork: Fork) -> Client:
        return self.client if fork.own else self.current

    def scan(self, fork: Fork | None) -> pa.Table:
        return self.client_of(fork).call("scan", self.address(fork)) if fork else self.call("scan")

    def open(self, fork: Fork | None = None, version: int | str | None = None) -> lance.LanceDataset:
        if fork and fork.kind == BRANCH:
            return lance.dataset(self.uri).checkout_version((fork.name, None))
        return lance.dataset(self.address(fork) if fork else self.uri, version)

    def drop(self, fork: Fork) -> None:
        self.model.forks.remove(fork)
        if fork.kind == BRANCH:
            self.open().branches.delete(fork.name)
        elif fork.kind != ORIGINAL:
            shutil.rmtree(self.path.with_stem(fork.name))

    def files(self) -> list[str]:
        """List Lance's files, without its version hint."""
        found = []
        start = len(str(self.path)) + 1
        for top in (*FOLDERS.values(), BRANCHES):
            for folder, _, names in os.walk(self.path / top):
                found += [f"{folder[start:]}/{name}" for name in sorted(names) if "hint" not in name]
        return found

    def files_of(self, number: int) -> set[str]:
        """Return the files that a version names, or none if its manifest is damaged."""
        try:
            return set(reading.files(lance.dataset(self.path, version=number), self.path))
        except reading.UNREADABLE:
            return set()

    def transactions_of(self, numbers: Iterable[int]) -> list[str]:
        """Return the transaction files that the manifests of some versions name."""
        manifests = self.manifests()
        content = b"".join((self.path / manifests[number]).read_bytes() for number in numbers)
        return [file for file in of_kind(self.files(), "transaction") if Path(file).name.encode() in content]

    def missing(self, files: Iterable[str]) -> list[str]:
        return sorted(file for file in files if not (self.path / file).exists())

    def contents(self) -> dict[str, bytes]:
        return {file: (self.path / file).read_bytes() for file in self.files()}

    def manifests(self, folder: str = "") -> dict[int, str]:
        """Return the manifests of main, or of the branch in a folder, by version and the oldest first."""
        found = {}
        for path in (self.path / folder).glob("_versions/[0-9]*.manifest"):
            number = min(int(path.stem), LAST_VERSION - int(path.stem))
            found[number] = str(Path(folder, "_versions", path.name))
        return dict(sorted(found.items()))

    def newest(self) -> int:
        return max(self.manifests(), default=0)

    def is_damaged(self, file: str) -> bool:
        """Say whether the history has damaged a file, and it is not back as it was."""
        original = self.model.originals.get(file)
        if original is None:
            return False
        path = self.path / file
        return not path.exists() or path.read_bytes() != original

    def is_whole(self, number: int) -> bool:
        version = self.model.versions[number]
        return not any(map(self.is_damaged, [version.manifest, *version.files]))

    def whole_versions(self) -> list[int]:
        self.record_version()
        return list(filter(self.is_whole, sorted(self.model.versions.keys() & self.manifests().keys())))

    def record_version(self) -> lance.LanceDataset:
        """Note the files and indexes of the newest version, and return it."""
        model = self.model
        try:
            ds = self.open()
            indexes = [index for index in ds.describe_indices() if index.name.endswith("_idx")]
        except reading.UNREADABLE as error:
            raise Failed("the table does not open", str(error)) from error
        model.indexed = {index.name.removesuffix("_idx"): index.index_type.upper() for index in indexes}
        model.fields = ds.schema
        model.covered = {index.name.removesuffix("_idx") for index in indexes if index.num_rows_indexed}
        files = reading.files(ds, self.path)
        model.versions[ds.version] = Version(model.rows, model.schema, self.manifests()[ds.version], files)
        return ds
