"""lancemaster erases some keys from every version. Each root must keep its other rows, and no file may keep a value."""

import dataclasses
from collections.abc import Container, Iterator

import lance

from robustness import reading, require
from robustness.checks import cleanups, compactions, decoding, erasure, roots
from robustness.model import BRANCH, CLONE, Result
from robustness.steps import Trait, only_if, step
from robustness.table import Table
from robustness.values import MARKED, Row, marker, rows_of

ERASED = "erased markers from a tag"
RESUMED = "finished an erasure after a kill"
USED_BY_CLONE = "the clone or permutation"

Scans = dict[str, list[Row]]  # the rows of main, and of each tag and branch, in their order


@step(Trait.OURS)
def erase_rows(table: Table, place: int, count: int, stride: int = 1) -> None:
    """The keys are counted in all that main has ever had, so some may be only in tags."""
    model = table.model
    only_if(model.written and not table.loader and not (table.path / "data").is_symlink())
    only_if(cleanups.lent_versions(table) is not None)
    known = sorted({row.id for row in model.written})
    keys = known[len(known) * place // 100 :][: count * stride : stride]
    where = model.selecting(keys)
    before, contents = scans(table), table.contents()
    doomed = set(covering_segments(table, where))
    in_a_tag = any(row.id in keys for name in model.tags for row in before[name])
    has_markers = any(decoding.survivors(table.path, markers(table, keys)))
    result = table.driver.erase_rows(table, where)
    if "kill" in table.raced and not result["finished"]:
        each_is_whole(table, before, keys)
        table.outcomes.append(RESUMED)
        result = table.driver.erase_rows(table, where)
    if not result["finished"]:
        is_refused(table, result, contents, where)
        return
    forget(table, keys)
    roots.every_root(table)
    if not set(table.raced) - {"kill"}:
        require(scans(table) == without(before, keys), "an erasure changes the order of rows")
        lost = {name: len(rows) - len(without(before, keys)[name]) for name, rows in before.items()}
        right = {name: count for name, count in lost.items() if count}
        require(result["losses"] == right, "an erasure reports other losses", (result["losses"], right))
    for detail in result["holders"]:
        require(any(name in detail for name in model.strays), "an erasure names a holder that is none", detail)
    left = [
        found for found in decoding.survivors(table.path, markers(table, keys)) if found.split()[0] not in model.strays
    ]
    left += [file for file in table.files() if doomed.intersection(file.split("/"))]
    require(not left, "values of erased rows are left", left)
    table.outcomes += [ERASED] if has_markers and in_a_tag else []


def named(table: Table) -> dict[str, lance.LanceDataset]:
    found = {"main": table.open()} | {fork.name: table.open(fork) for fork in table.model.forks_of(BRANCH)}
    return found | {name: table.open(version=name) for name in table.model.tags}


def scans(table: Table) -> Scans:
    return {name: rows_of(ds.to_table(list(Row._fields))) for name, ds in named(table).items()}


def without(before: Scans, keys: Container[int]) -> Scans:
    return {name: [row for row in rows if row.id not in keys] for name, rows in before.items()}


def covering_segments(table: Table, where: str) -> Iterator[str]:
    """Yield the index segments over matching rows. Most encode their values, so no search for markers finds those."""
    for ds in named(table).values():
        addresses = ds.to_table([], where, with_row_address=True, use_scalar_index=False)["_rowaddr"].to_pylist()
        fragments = {address >> 32 for address in addresses}
        for index in ds.describe_indices():
            if not index.name.startswith("__"):
                yield from (segment.uuid for segment in index.segments if fragments.intersection(segment.fragment_ids))


def markers(table: Table, keys: Container[int]) -> set[bytes]:
    """Return the values that no other row has ever had."""
    model = table.model
    rows = model.written | model.written_to_forks
    columns = MARKED & {name for version in model.versions.values() for _, name in version.schema}
    ours = {marker(row, column) for row in rows if row.id in keys for column in columns}
    return ours - {marker(row, column) for row in rows if row.id not in keys for column in columns}


def each_is_whole(table: Table, before: Scans, keys: Container[int]) -> None:
    planned = without(before, keys)
    for name, rows in scans(table).items():
        require(rows in (before[name], planned[name]), "a killed erasure leaves a version half done", name)


def indexed_vectors_left(table: Table, where: str) -> Iterator[int]:
    """Count what the vector index of each named version could be trained on again."""
    for ds in named(table).values():
        for index in (index for index in ds.describe_indices() if index.field_names == ["vector"]):
            covered = {number for segment in index.segments for number in segment.fragment_ids}
            yield sum(f.count_rows() - f.count_rows(where) for f in ds.get_fragments() if f.fragment_id in covered)


def is_refused(table: Table, result: Result, contents: dict[str, bytes], where: str) -> None:
    said = result["message"]
    rows_left = min(indexed_vectors_left(table, where), default=None)
    by_clone = USED_BY_CLONE in said and table.model.forks_of(CLONE)
    after_kill = compactions.POSTPONED in said and "held write failed" not in table.outcomes  # it knows its own
    explained = by_clone or (erasure.may_refuse(table, said, rows_left) and not after_kill)
    require(explained, "nothing explains a refused erasure of rows", said)
    require(table.raced or table.contents() == contents, "a refused erasure of rows has changed the table")
    table.outcomes.append("erasure of rows refused")


def forget(table: Table, keys: Container[int]) -> None:
    """Take the rows out of the model. A clone has none of them in our files, or it would have been named."""
    model = table.model
    for root in (model, *model.forks_of(BRANCH)):
        root.rows -= root.rows_in(keys)
    for fork in model.forks_of(BRANCH):
        fork.borrowed.difference_update(table.missing(fork.borrowed))
    for number, version in model.versions.items():
        if number in table.manifests():
            rows = frozenset(row for row in version.rows if row.id not in keys)
            files = reading.files(table.open(version=number), table.path)
            model.versions[number] = dataclasses.replace(version, rows=rows, files=files)
    if model.held:
        model.held.rows -= model.held.rows_in(keys)
    model.undoable.clear()
