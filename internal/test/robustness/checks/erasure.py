"""After an erasure no file has a removed value, unless its holder is named.

BLOOMFILTER, MINHASHLSH and FM cannot be decoded, so they must have been built after the last removal.
"""

from collections.abc import Callable
from pathlib import Path

import lance

from robustness import require
from robustness.checks import compactions, decoding, omissions, queries
from robustness.model import Result
from robustness.table import Table, of_kind, release_of, tag_file
from robustness.values import MARKED, Row, marker, rows_of, vector

# Their files cannot be decoded to values, so the model follows whether each was built after the last removal.
HASHED = ("BLOOMFILTER", "MINHASHLSH", "FM")
SHARED_BLOBS = "has managed blobs of removed rows"
OLDER_CLIENT = "clients before Lance 15 after a change of columns"
NOTHING_REMOVED = "the newest version has no removed values"
RETURNED = "has dropped, which are back in|has rows that a repair has dropped"
LOST_TAG = "a tag that a repair has set aside"
PQ_ROWS = 256  # that its training needs
OPENS_EMPTY_VECTOR_INDEXES = (7,)


def checked(table: Table, erase: Callable[[], list[Result]]) -> str:
    """Erase, and return what it says of holders."""
    model = table.model
    had_markers = any(decoding.survivors(table.path, removed(table)))
    before = observe(table)
    rows, written = set(model.rows), len(model.written)
    results = erase()
    said = " ".join(result["message"] for result in results)
    rebuilt = {column for column in model.indexed if f"rebuilt {column}_idx" in said}
    if table.raced:
        if (rows, written) == (model.rows, len(model.written)):  # the race has removed no value
            model.doubtful -= rebuilt
        return ""
    after = observe(table)
    require(after == before, "an erasure changes hits or indexes", f"from {before} to {after}")
    figures = results[-1]["figures"]
    deciding = results if "unwritten_since_ms" in figures else results[-2:]  # a reclaim may erase before its other jobs
    if any(result["outcome"] not in ("done", "nothing_to_do") for result in deciding):
        require(may_refuse(table, said), "nothing explains a refused erasure", said)
        unfinished = "unwritten_since_ms" in figures or results[-1]["outcome"] == "refused"
        require(unfinished, "a refused erasure passes for done")
        return ""
    model.doubtful -= rebuilt
    left = list(decoding.in_indexes(table.open(), table.path))
    left += [column for column in model.doubtful if model.indexed.get(column) in HASHED]
    require(not left, "the newest version has removed values", left)
    named = [notice["detail"] for notice in results[-1].get("notices", []) if notice["code"] == "NOT_ERASED"]
    require(bool(named) == ("unerased_since_ms" in figures), "the figures of an erasure contradict its holders")
    for detail in named:
        require(any(name in detail for name in holders(table)), "an erasure names a holder that is none", detail)
    if not named:
        nothing_left(table)
        table.outcomes += ["erased markers"] if had_markers else []
        again = table.driver.erase(table)
        require(table.raced or finds_nothing(again), "a second erasure has found work")
    table.outcomes += ["holders named"] if named else [f"erased {kind}" for kind in model.indexed.values()]
    return " ".join(named)


def may_refuse(table: Table, said: str, rows_left: int | None = None) -> bool:
    """`rows_left` is what an erasure of rows would leave in the smallest vector index of any version."""
    rows = len(table.model.rows) if rows_left is None else rows_left
    kind = table.model.indexed.get("vector", "")
    postponed = compactions.may_have_leftovers(table) and compactions.POSTPONED in said
    unlucky = kind.endswith("Q") and "it has a recall of" in said  # training is random
    fewest = PQ_ROWS if kind.endswith("PQ") else 1
    untrainable = rows < fewest and f"at least {fewest} row" in said
    needs_training = release_of(table.lance) < OPENS_EMPTY_VECTOR_INDEXES
    unwritable = omissions.has_fragile_rows(table) and "cannot be rewritten" in said
    unindexable = omissions.has_fragile_index(table) and "caption_idx may have removed values" in said
    if unwritable or unindexable:
        return True
    return postponed or unlucky or (untrainable and needs_training) or "the table is used with Lance" in said


def finds_nothing(results: list[Result]) -> bool:
    """A reclaim may also merge fragments. Where an older Lance allows no compaction, its cleanup alone tells."""
    if said := [result["message"] for result in results if result["mutation"] == "COMPACT"]:
        return NOTHING_REMOVED in said
    return bool(results[-1]["answer"]["tables"][0]["erasure"]["erased"])


def holders(table: Table) -> list[str]:
    model = table.model
    possible = [*model.tags, *model.strays, *returned(table), *(fork.name for fork in model.forks)]
    possible += [folder.name for folder in set_aside(table)]
    if table.missing(map(tag_file, [*model.tags, *model.void_tags])):
        possible.append(LOST_TAG)
    if table.lance != lance.__version__:
        possible.append(OLDER_CLIENT)
    if any(("schema", "lance.blob.managed") in version.schema for version in model.versions.values()):
        possible.append(SHARED_BLOBS)
    return possible


def set_aside(table: Table) -> list[Path]:
    """Return the earlier tables of this name that a repair has given up."""
    return list(table.path.parent.glob(f".{table.path.name}.*.aside"))


def returned(table: Table) -> list[str]:
    """Return the files of rows that are whole again after their damage, and that the newest version lacks."""
    current = table.files_of(table.newest())
    files = of_kind(table.model.originals, "data", "deletion")
    return [file for file in files if file not in current and not table.is_damaged(file)]


def nothing_left(table: Table, named: str = "") -> None:
    shared = decoding.blob_files(table.open()) if SHARED_BLOBS in named else ()  # the message lists only a few
    left = [found for found in decoding.survivors(table.path, removed(table)) if not found.startswith(shared)]
    require(not left, "removed values are left, and their holder is not named", left)


def removed(table: Table) -> set[bytes]:
    model = table.model
    markers = {marker(Row(key, 0), "key") for key in model.named}
    for column in MARKED & {name for version in model.versions.values() for _, name in version.schema}:
        markers.update(marker(row, column) for row in model.written)
        if column in model.columns():
            markers.difference_update(marker(row, column) for row in model.rows)
    return markers


def observe(table: Table) -> list[object]:
    """Return how the indexes are built, and hits of the vector index, which the model cannot tell if it is inexact."""
    built = {}
    for index in table.open().describe_indices():
        if not index.name.startswith("__"):
            # The histories name the number of partitions, so each training derives their size from its rows.
            details = (index.details or {}) | {"runtime_hints": None, "target_partition_size": None}
            built[index.name] = (index.index_type, index.field_names, details)
    samples = queries.samples(table) if "vector" in table.model.columns() else []
    return [built, *(rows_of(table.search(near=vector(row).tolist(), **queries.THOROUGH)) for row in samples)]
