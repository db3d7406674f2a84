"""Finds the files that other programs leave among a table's manifests, tags and branches.

Sync tools leave conflict copies, and file servers and desktops leave sidecar files. Lance goes by the names in those
folders, so it fails on some of them. internal/lance/strays.go applies the same rules to the manifests of a table.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from engine.damage.structure import File
from engine.lancelib import manifest, refs
from engine.lancelib.files import Store
from engine.lancelib.manifest import ManifestFile

OF_LANCE = re.compile(r"d?\d+\.manifest")
TAKEN_FOR_VERSION = re.compile(r"\d+\..*manifest")
V2_LENGTH = len(f"{manifest.LAST_VERSION}.manifest")
SKIPS_OTHER_NAMES = (6, 0)  # the first Lance that is measured to skip a name in which it finds no version


@dataclass(frozen=True)
class Stray:
    """A file that is not Lance's, and that Lance stumbles over or that may hold a commit."""

    file: File
    what: str  # it is
    commit: ManifestFile | None = None  # its content, if that is a manifest


def among_manifests(store: Store, prefix: str, strict_reader: bool) -> Iterator[Stray]:
    """Yield those of the table or of a branch. A strict reader is a Lance before SKIPS_OTHER_NAMES."""
    folder = f"{prefix}_versions/"
    names = sorted(path.removeprefix(folder) for path in store.under(folder.rstrip("/")))
    schemes = {scheme_of(name) for name in names if OF_LANCE.fullmatch(name)}
    for name in names:
        file = File(store.uri, folder + name, "manifest")
        if "/" in name:
            if TAKEN_FOR_VERSION.fullmatch(name.rpartition("/")[2]):
                yield Stray(file, "a file of another program, which Lance lists as a version")
        elif is_conflict_copy(name):
            yield Stray(file, "a conflict copy, such as a sync tool leaves", decoded(store.content(file.path)))
        elif strict_reader and misleads(name, schemes):
            yield Stray(file, "a file of another program, with which a Lance before 6 cannot open the table")


def among_refs(store: Store) -> Iterator[Stray]:
    for path in sorted(filter(refs.SIDECAR.fullmatch, store.under(refs.FOLDER))):
        kind = "tag" if path.startswith("_refs/tags/") else "branch"
        yield Stray(File(store.uri, path, kind), f"a file of another program, which Lance takes for a damaged {kind}")


def is_conflict_copy(name: str) -> bool:
    """Sync tools keep the extension of such a copy. Their unfinished files are hidden, as sidecar files are."""
    return name.endswith(".manifest") and not name.startswith(".") and not OF_LANCE.fullmatch(name)


def scheme_of(name: str) -> int:
    """Return the naming scheme that Lance sees in any name, or 0. It takes each d for that of a detached version."""
    if name.startswith("d"):
        return 2
    if not name.endswith("manifest"):
        return 0
    return 2 if len(name.encode(errors="surrogateescape")) == V2_LENGTH else 1


def misleads(name: str, schemes: set[int]) -> bool:
    return bool(schemes) and scheme_of(name) not in {0, *schemes}


def decoded(content: bytes | None) -> ManifestFile | None:
    if not content or not manifest.format_of(content):
        return None
    try:
        stored = ManifestFile(content)
        files_of(stored)
    except (AttributeError, LookupError, TypeError, ValueError):
        return None
    return stored


def files_of(stored: ManifestFile) -> list[str]:
    """Return the data and deletion files that a manifest names in the folder of its own table or branch."""
    return [path for fragment in stored.fragments() for path in manifest.paths_of(fragment, in_bases=False)]
