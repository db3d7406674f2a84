"""The table of one history: its folder, its application and its model."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import lance

from client import Client
from model import Model, Version, Violation

FOLDERS = {
    "data": "data",
    "deletion": "_deletions",
    "index": "_indices",
    "transaction": "_transactions",
    "manifest": "_versions",
    "tag": "_refs",
}
LAST_VERSION = 2**64 - 1  # the names of manifests count down from it


def of_kind(files: list[str], *kinds: str) -> list[str]:
    folders = tuple(FOLDERS[kind] for kind in kinds)
    return [file for file in files if file.startswith(folders)]


def tag_file(name: str) -> str:
    return f"_refs/tags/{name}.json"


class Table:
    def __init__(self, folder: Path, client: Client, stable: bool) -> None:
        self.path = folder / "tables/t.lance"
        self.backup = folder / "backup/t.lance"
        self.scratch = folder / "scratch/t.lance"
        self.client = client
        self.stable = stable
        self.model = Model()
        self.log: list[str] = []
        self.outcomes: list[str] = []  # of our jobs, for the statistics

    def call(self, function: str, *arguments: object) -> Any:
        return self.client.call(function, self.path, *arguments)

    def files(self) -> list[str]:
        """List Lance's files, without its version hint."""
        found = []
        start = len(str(self.path)) + 1
        for top in FOLDERS.values():
            for folder, _, names in os.walk(self.path / top):
                found += [f"{folder[start:]}/{name}" for name in sorted(names) if "hint" not in name]
        return found

    def contents(self) -> dict[str, bytes]:
        return {file: (self.path / file).read_bytes() for file in self.files()}

    def manifests(self) -> dict[int, str]:
        """Return the manifests by version, the oldest first."""
        found = {}
        for path in self.path.glob("_versions/*.manifest"):
            number = min(int(path.stem), LAST_VERSION - int(path.stem))
            found[number] = f"_versions/{path.name}"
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

    def record_version(self) -> None:
        """Note the files and indexes of the newest version, in an order that does not depend on their random names."""
        model = self.model
        try:
            ds = lance.dataset(self.path)
            indexes = ds.describe_indices()
        except (OSError, ValueError) as error:
            raise Violation("the table does not open", str(error)) from error
        files = []
        for fragment in ds.get_fragments():
            files += [f"data/{file.path}" for file in fragment.data_files()]
            deletions = fragment.deletion_file()
            if deletions:
                files.append(deletions)
        model.indexed = set()
        for index in sorted(indexes, key=lambda index: index.name):
            if index.name.endswith("_idx"):
                model.indexed.add(index.name.removesuffix("_idx"))
            for segment in index.segments:
                paths = sorted(filter(Path.is_file, self.path.glob(f"_indices/{segment.uuid}/*")))
                files += [str(path.relative_to(self.path)) for path in paths]
        model.versions[ds.version] = Version(model.rows, self.manifests()[ds.version], files)
