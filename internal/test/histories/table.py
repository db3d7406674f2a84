"""The table of one history: its folder, its application and its model."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import lance

import reading
from client import Client
from model import BRANCH, Fork, Model, Version, Violation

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


def of_kind(files: list[str], *kinds: str) -> list[str]:
    folders = tuple(FOLDERS[kind] for kind in kinds)
    return [file for file in files if file.startswith(folders)]


def tag_file(name: str) -> str:
    return f"_refs/tags/{name}.json"


class Table:
    def __init__(self, folder: Path, client: Client, stable: bool) -> None:
        self.folder = folder
        self.path = folder / "tables/t.lance"
        self.backup = folder / "backup/t.lance"
        self.outdated = folder / "outdated/t.lance"
        self.linked_data = folder / "data"
        self.scratch = folder / "scratch/t.lance"
        self.client = client
        self.stable = stable
        self.model = Model()
        self.log: list[str] = []
        self.outcomes: list[str] = []  # of our jobs, for the statistics

    def call(self, function: str, *arguments: object) -> Any:
        return self.client.call(function, self.path, *arguments)

    def suits_pylance(self) -> bool:
        """With stable row ids, any commit of pylance can add a feature flag that locks an older application out."""
        return not self.stable or self.client.lance == lance.__version__

    def path_of(self, fork: Fork) -> Path:
        """Return the folder of a clone or an original."""
        return self.path.with_stem(fork.name)

    def open(self, fork: Fork | None = None) -> lance.LanceDataset:
        """Open the newest version of main or of a fork with pylance."""
        if not fork:
            return lance.dataset(self.path)
        if fork.kind == BRANCH:
            return lance.dataset(self.path).checkout_version((fork.name, None))
        return lance.dataset(self.path_of(fork))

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
        for path in (self.path / folder).glob("_versions/*.manifest"):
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

    def record_version(self) -> lance.LanceDataset:
        """Note the files and indexes of the newest version, and return it."""
        model = self.model
        try:
            ds = self.open()
            indexes = [index for index in ds.describe_indices() if index.name.endswith("_idx")]
        except reading.UNREADABLE as error:
            raise Violation("the table does not open", str(error)) from error
        model.indexed = {index.name.removesuffix("_idx") for index in indexes}
        model.covered = {index.name.removesuffix("_idx") for index in indexes if index.num_rows_indexed}
        files = reading.files(ds, self.path)
        model.versions[ds.version] = Version(model.rows, model.schema, self.manifests()[ds.version], files)
        return ds
