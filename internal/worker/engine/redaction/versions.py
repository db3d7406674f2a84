"""Reads the versions of a table and of its branches, by the paths of their manifests."""

from __future__ import annotations

import functools
import math
import re
from collections import Counter
from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from dataclasses import dataclass

from lance import LanceDataset

from engine.damage import versions
from engine.damage.structure import File
from engine.damage.versions import History, Roots
from engine.erasure.commits import parents_of, with_parents
from engine.lancelib import access, disk, forks, manifest, private, protobuf, relative, sources
from engine.lancelib.deletions import Deletions
from engine.lancelib.files import Entry
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.refs import Ref
from engine.lancelib.table import Table, new_session
from engine.outcome import Failure, Outcome
from engine.safety import formats, units

# A prefix is the folder of a branch, and empty for the main one. No branch has a folder of Lance in its name.
MANIFEST = re.compile(r"(?P<prefix>tree/(?:(?!_indices/)[^/]+/)+)?_versions/(?P<detached>d?)(?P<number>\d+)\.manifest")
MAIN = "main"
BATCH = 64  # manifests that are read at once

Offsets = AbstractSet[int]  # of rows in their fragment


class OvertakenError(Exception):
    """Others have changed a version since it was read. The erasure reads the table again."""


@dataclass(frozen=True, order=True)
class Name:
    """What people call a version."""

    kind: str  # branch, tag or pin
    name: str

    def __str__(self) -> str:
        return f"the {self.kind} {self.name}"


class Version:
    def __init__(self, tree: Tree, path: str, stored: ManifestFile) -> None:
        self.tree = tree
        self.path = path
        self.stored = stored
        self.prefix = prefix_of(path)
        self.names = tree.names.get(path, [])
        self.is_head = tree.heads.get(self.prefix) == path
        self.history = tree.history(self.prefix)
        self.fragments = sources.fragments_in(stored.message)
        if any(map(relative.is_relative, forks.bases(stored).values())):
            relative.follow(self.history.table.uri, self._handle(stored))
        self.described = versions.Version(self.history, self.open(), stored)
        self.indexed_fields = functools.cache(self._indexed_fields)

    def __str__(self) -> str:
        if self.names:
            return str(self.names[0])
        return f"version {self.stored.version}" + (f" of the branch {self.history.branch}" if self.prefix else "")

    def located(self, stored: ManifestFile) -> ManifestFile:
        """Spell out the bases of a manifest, since a relative path depends on the working directory."""

        def spelled(base: bytes) -> bytes:
            root, prefix = self.tree.roots.split(dict(protobuf.fields(base))[manifest.BASE_PATH].decode())
            path = f"{disk.local(root) or root}/{prefix}".rstrip("/")
            return protobuf.replaced(base, {manifest.BASE_PATH: path.encode()})

        return stored.with_message(protobuf.mapped(stored.message, manifest.BASES, spelled))

    def open(self, fragments: dict[int, bytes] | None = None) -> LanceDataset:
        """Return a handle without indexes, which may have other fragments. It must not commit."""
        stored = self.stored if fragments is None else self.stored.with_fragments(fragments)
        return self._handle(self.located(stored))

    def _handle(self, stored: ManifestFile) -> LanceDataset:
        message = stored.with_fields({manifest.INDEX_SECTION: None}).message
        table = self.history.table
        options = access.arguments(table.options)
        return LanceDataset(table.uri, **options, serialized_manifest=message, session=new_session())

    def data_files(self, fragment: int) -> list[File]:
        """Return those of a fragment in the order of its manifest, without overlays."""
        metadata = self.described.fragments[fragment]
        return self.described.data_files(metadata)[: len(metadata.files)]

    def deletion_file(self, fragment: int) -> File | None:
        return self.described.deletion_file(self.described.fragments[fragment])

    def deleted(self, fragment: int) -> Offsets:
        key = self.deletion_file(fragment) or tuple(protobuf.repeated(self.fragments[fragment], manifest.DELETIONS))
        if key not in self.tree.deletions:
            reader = Deletions(self.history.table, self.described.ds)
            self.tree.deletions[key] = reader.of({fragment: self.fragments[fragment]})[fragment]
        return self.tree.deletions[key]

    @functools.cached_property
    def units(self) -> set[str]:
        """Return what it names, in whichever base."""
        named = {units.unit(path) for path in self.stored.index_paths()}
        return named.union(*map(units.fragment_units, self.fragments.values()))

    def _indexed_fields(self, index: str) -> set[int]:
        """Return the fields of an index, with those inside them."""
        parents = parents_of(self.stored)
        own = {field for segment in self.described.segments if segment.name == index for field in segment.fields}
        return {field for field in parents if own & with_parents({field}, parents)}

    def base_of(self, prefix: str) -> int | None:
        """Return the base under which it reaches the files of a branch. Raise KeyError if it has none."""
        if prefix == self.prefix:
            return None
        own = (self.tree.table.uri, prefix)
        for number, path in forks.bases(self.stored).items():
            if self.tree.roots.split(path) == own:
                return number
        raise KeyError(prefix)

    def reaches(self, prefix: str) -> bool:
        try:
            self.base_of(prefix)
        except KeyError:
            return False
        return True


class Tree:
    """One listing of a table."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.roots = Roots(table)
        self.files: dict[str, Entry] = table.files.inventory(table.open())
        self.deletions: dict[object, Offsets] = {(): private.bitmap_of([])}  # by their files
        self.history = functools.cache(lambda prefix: History(self.roots, branch_of(prefix)))
        listed = [found for found in map(MANIFEST.fullmatch, self.files) if found]
        # A branch comes after the one that it has forked from, since it begins with that version's number.
        listed.sort(key=lambda found: (bool(found["prefix"]), number_of(found), found["prefix"] or ""))
        self.paths = [found[0] for found in listed]
        numbered = {(found["prefix"] or "", number_of(found)): found[0] for found in listed}
        self.heads = {prefix: path for (prefix, number), path in numbered.items() if number < manifest.DETACHED}
        self.names = {path: [Name("branch", branch_of(prefix) or MAIN)] for prefix, path in self.heads.items()}
        for tag in (ref for ref in units.roots(table) if ref.kind == "tag"):
            branch = tag.target[0]
            if path := numbered.get((f"tree/{branch}/" if branch else "", tag.content["version"])):
                self.names.setdefault(path, []).append(name_of(tag))

    def read(self, paths: list[str]) -> Iterator[Version]:
        """Yield the versions in order. One that a cleanup has removed meanwhile is left out."""
        for first in range(0, len(paths), BATCH):
            batch = paths[first : first + BATCH]
            for path, content in zip(batch, self.table.files.each(batch, self.table.files.content), strict=True):
                if content is not None:
                    yield self.version(path, content)
                elif path in self.names:
                    raise Failure(Outcome.CONFLICT, "somebody else is cleaning up the table", retry=True)

    def version(self, path: str, content: bytes) -> Version:
        try:
            manifest.split(content)
        except ValueError as error:
            raise units.damaged_manifest(self.table, path) from error
        stored = ManifestFile(content)
        formats.check_manifest(path, stored)
        return Version(self, path, stored)

    @functools.cached_property
    def sizes_beside(self) -> Counter[str]:
        """Return the bytes in each folder, such as that of a data file's blobs or of an index segment."""
        sizes: Counter[str] = Counter()
        for path, file in self.files.items():
            sizes[path.rpartition("/")[0]] += file.size
        return sizes

    def is_own(self, file: File) -> bool:
        return file.root == self.table.uri


def prefix_of(path: str) -> str:
    """Return the folder of the branch that has a manifest, a data file, a deletion file or an index segment."""
    return "".join(f"{part}/" for part in path.split("/")[:-2]) if path.startswith("tree/") else ""


def branch_of(prefix: str) -> str:
    return prefix.removeprefix("tree/").rstrip("/")


def number_of(found: re.Match[str]) -> int:
    number = int(found["number"])
    return number if found["detached"] else min(number, manifest.LAST_VERSION - number)


def name_of(tag: Ref) -> Name:
    return Name("pin" if tag.expires < math.inf else "tag", tag.name)
