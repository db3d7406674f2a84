"""Names the files that manifests need, for the audit of an erasure and for a job that discards its own files.

What a cleanup deletes is decided elsewhere; see plan.py.
"""

from __future__ import annotations

import functools
import re

from engine.lancelib import managed, manifest, refs
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.references import MANIFEST
from engine.lancelib.refs import Ref
from engine.lancelib.table import Table
from engine.message import TABLE, lancemaster
from engine.outcome import Failure, Outcome
from engine.safety.formats import check_manifest

# The files that manifests or rows can name, and the temporary files that become such.
OF_LANCE = re.compile(
    r"""data/[^/]+\.lance | data/[^/]+/[^/]+\.blob | _deletions/[^/]+\.(arrow|bin) | _transactions/[^/]+\.txn
    | _indices/[0-9a-f-]{36}/.+ | _blobs/[0-9a-f-]{36}\.blob
    | (data|data/[^/]+|_blobs|_deletions|_transactions|_versions)/(\.tmp[^/]+ | [^/]+\#\d+)""",
    re.VERBOSE,
)
MEM_WAL = re.compile(r"_([^/]+_)?mem_wal/")  # the folder of a MemWAL, which has an id from Lance 15 on
BRANCH_MANIFEST = re.compile(r"tree/.+/_versions/\d+\.manifest")


def unit(path: str) -> str:
    """Name what a file is kept with: an index segment is one unit, and so are a data file and its blobs."""
    if path.startswith("_indices/"):
        return "/".join(path.split("/", 2)[:2])
    if path.endswith(".blob") and not path.startswith(managed.FOLDER):
        return path.rpartition("/")[0]
    return path.removesuffix(".lance")


def roots(table: Table) -> list[Ref]:
    """Read the tags and the branches. A damaged one may need any version."""
    found = refs.read_all(table.files)
    if damaged := next((ref for ref in found if not ref.content), None):
        raise damaged_ref(table, damaged.path)
    return found


def damaged_ref(table: Table, path: str) -> Failure:
    kind = "tag" if path.startswith("_refs/tags/") else "branch"
    why = f"{table.uri}/{path} is damaged, so it is not known which version the {kind} needs"
    return Failure(Outcome.DAMAGED, why).then("see what can be done with", lancemaster("repair", TABLE))


def damaged_manifest(table: Table, path: str) -> Failure:
    why = f"nothing was removed: {table.uri}/{path} is damaged, so it is not known which files it needs"
    failure = Failure(Outcome.DAMAGED, why)
    if MANIFEST.fullmatch(path) or BRANCH_MANIFEST.fullmatch(path):
        return failure.then("see what can be done with", lancemaster("repair", TABLE))
    return failure.then("restore it, or delete it if nobody needs that version")


def stored_units(table: Table, path: str) -> set[str]:
    """Read what a manifest names. Lance would leave out a branch's inherited indexes, and needs its ref."""
    content = table.files.content(path)
    if content is None:
        return set()
    try:
        if not manifest.format_of(content):
            raise ValueError("it has no footer")
        stored = ManifestFile(content)
        units = set(map(unit, stored.own_paths())).union(*map(fragment_units, stored.fragments()))
    except (AttributeError, LookupError, TypeError, ValueError) as error:
        raise damaged_manifest(table, path) from error
    check_manifest(path, stored)
    return units


@functools.lru_cache(maxsize=1 << 14)
def fragment_units(fragment: bytes) -> tuple[str, ...]:
    """Most fragments are the same in many manifests."""
    return tuple(map(unit, manifest.paths_of(fragment)))
