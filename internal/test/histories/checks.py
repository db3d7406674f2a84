"""Compares what the application sees with the model."""

from __future__ import annotations

import shutil
from collections.abc import Iterable

import lance

import reading
from client import CallFailed
from model import BRANCH, ORIGINAL, Fork, Rows, Schema, Violation
from table import Table, tag_file
from values import FIRST_KEY, NEIGHBOURS, WORDS, Row

Answer = list[list[int]]


def as_rows(answer: Answer) -> Rows:
    return frozenset(Row(*row) for row in answer)


def some(rows: Rows) -> str:
    return f"{len(rows)} (ids {', '.join(str(row.id) for row in sorted(rows)[:4])})" if rows else "0"


def compare(symptom: str, answer: Answer, expected: Iterable[Row]) -> None:
    found = as_rows(answer)
    right = frozenset(expected)
    duplicates = len(answer) - len(found)
    if found != right or duplicates:
        detail = f"{some(right - found)} missing, {some(found - right)} unexpected, {duplicates} duplicates"
        raise Violation(symptom, f"of {len(right)} rows, {detail}")


def differences(expected: Schema, found: Schema) -> dict[tuple[str, str], str]:
    """Describe each entry that differs."""
    described = {}
    for key in sorted(expected.keys() | found.keys()):
        if expected.get(key) != found.get(key):
            described[key] = f"{' '.join(key)} is {found.get(key, 'absent')} instead of {expected.get(key, 'absent')}"
    return described


def compare_schema(symptom: str, ds: lance.LanceDataset, expected: Schema) -> None:
    different = differences(expected, reading.schema(ds))
    if different:
        raise Violation(symptom, ", ".join(different.values()))


def every_root(table: Table) -> None:
    ds = table.record_version()
    answers(table)
    compare_schema("wrong columns or metadata", ds, table.model.schema)
    extra_values(table, ds)
    tags(table)
    for fork in table.model.forks:
        fork_is_whole(table, fork)
        origin_is_unchanged(table, fork)


def version_grows(table: Table) -> None:
    newest = table.newest()
    if newest < table.model.version:
        raise Violation("a version number is free again", f"{table.model.version} was the newest, now {newest} is")
    table.model.version = newest


def answers(table: Table) -> None:
    """Check a scan, and one query of each index."""
    rows = table.model.rows
    found = table.call("query", sorted(table.model.indexed))
    compare("wrong rows", found["scan"], rows)
    if "id" in found:
        compare("wrong hits of the BTREE", found["id"], (row for row in rows if row.id >= FIRST_KEY))
    if "kind" in found:
        compare("wrong hits of the BITMAP", found["kind"], (row for row in rows if row.kind == 1))
    if "text" in found:
        for name in ("text", "tight text"):
            compare("wrong hits of a text search", found[name], (row for row in rows if row.text == WORDS[0]))
    if "vector" in found:
        hits = as_rows(found["vector"])
        nearest = sorted(rows, key=lambda row: (row.distance, row not in hits))
        compare("wrong hits of a vector search", found["vector"], nearest[:NEIGHBOURS])
        # Otherwise a fault in a far row would be blamed on the later step that removes nearer ones.
        compare("wrong hits of a vector search", found["every vector"], rows)


def extra_values(table: Table, ds: lance.LanceDataset) -> None:
    wrong = reading.unfilled(ds) - table.model.unfilled
    if wrong:
        raise Violation("wrong values in an added column", some(table.model.rows_in(wrong)))


def tags(table: Table) -> None:
    """Check that no tag names other rows, and that a whole version survives even if its tag was damaged."""
    for name, number in table.model.tags.items():
        whole = table.is_whole(number)
        by_number = whole and table.is_damaged(tag_file(name))
        try:
            found = table.call("scan", number if by_number else name)
        except CallFailed as failure:
            if whole:
                raise Violation("a tagged version is gone", f"{name}, version {number}: {failure}") from failure
            continue
        compare("a tag has other rows", found, table.model.versions[number].rows)
        ds = lance.dataset(table.path, version=number if by_number else name)
        compare_schema("a tag has other columns or metadata", ds, table.model.versions[number].schema)


def fork_is_whole(table: Table, fork: Fork) -> None:
    """Check a fork. A repair mends the branches too, but another table fails until its damaged files are back."""
    gone = [file for file in table.missing(fork.borrowed) if not table.is_damaged(file)]
    if gone:
        raise Violation(f"files of the {fork.kind} are gone", f"{fork.name} needs {len(gone)}, such as {gone[0]}")
    try:
        ds = table.open(fork)
        found = reading.rows(ds)
    except reading.UNREADABLE as error:
        if fork.kind != BRANCH and any(map(table.is_damaged, fork.borrowed)):
            return
        raise Violation(f"the {fork.kind} cannot be read", f"{fork.name}: {error}") from error
    compare(f"the {fork.kind} has other rows", found, fork.rows)
    compare_schema(f"the {fork.kind} has other columns or metadata", ds, fork.schema)


def origin_is_unchanged(table: Table, fork: Fork) -> None:
    """Check that the version which a branch or a clone was made from is either as it was, or not there."""
    version = table.model.versions[fork.origin]
    if fork.kind == ORIGINAL or not table.is_damaged(version.manifest):
        return
    try:
        ds = lance.dataset(table.path, version=fork.origin)
        found = reading.rows(ds)
    except reading.UNREADABLE:
        return
    symptom = f"the version that a {fork.kind} was made from has other content"
    compare(symptom, found, version.rows)
    compare_schema(symptom, ds, version.schema)


def writable(table: Table) -> None:
    """Append to a copy, since a commit to the table would change what the next steps meet."""
    shutil.copytree(table.path, table.scratch, copy_function=shutil.copyfile)
    try:
        table.client.call("append", table.scratch, [Row(-1, 0, 0)])
    finally:
        shutil.rmtree(table.scratch)


def indexes(table: Table, expected: set[str]) -> None:
    table.record_version()
    if table.model.indexed != expected:
        raise Violation("wrong indexes", f"on {sorted(table.model.indexed)} instead of {sorted(expected)}")
