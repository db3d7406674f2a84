"""Main, each tag and each fork hold what the model says."""

import contextlib
import shutil

from robustness import reading, require
from robustness.checks import queries
from robustness.checks.rows import content
from robustness.client import CallFailed
from robustness.model import BRANCH, ORIGINAL, Fork
from robustness.table import Table, tag_file
from robustness.values import Row


def every_root(table: Table) -> None:
    ds = table.record_version()
    content(table.model, "main", table.call("scan"), ds, table.model)
    queries.answers(table)
    refs(table)


def refs(table: Table) -> None:
    for name, number in table.model.tags.items():
        tag_is_whole(table, name, number)
    for fork in table.model.forks:
        fork_is_whole(table, fork)
        origin_is_unchanged(table, fork)


def tag_is_whole(table: Table, name: str, number: int) -> None:
    """No tag names other rows, and a whole version survives even if its tag was damaged."""
    whole = table.is_whole(number)
    version = number if whole and table.is_damaged(tag_file(name)) else name
    try:
        scan = table.call("scan", version=version)
        content(table.model, "a tag", scan, table.open(version=version), table.model.versions[number])
    except CallFailed as failure:
        require(not whole, "a tagged version is gone", f"{name}, version {number}: {failure}")


def fork_is_whole(table: Table, fork: Fork) -> None:
    """A repair mends the branches too, but another table fails until its damaged files are back."""
    gone = [file for file in table.missing(fork.borrowed) if not table.is_damaged(file)]
    require(not gone, f"files of the {fork.kind} are gone", f"{fork.name} needs {gone}")
    try:
        content(table.model, f"the {fork.kind}", table.scan(fork), table.open(fork), fork)
    except CallFailed as failure:
        damaged = fork.kind != BRANCH and any(map(table.is_damaged, fork.borrowed))
        require(damaged, f"the {fork.kind} cannot be read", f"{fork.name}: {failure}")


def origin_is_unchanged(table: Table, fork: Fork) -> None:
    """The version that a branch or a clone was made from is either as it was, or not there."""
    version = table.model.versions[fork.origin]
    if fork.kind != ORIGINAL and table.is_damaged(version.manifest):
        with contextlib.suppress(*reading.UNREADABLE):
            ds = table.open(version=fork.origin)
            content(table.model, f"the origin of a {fork.kind}", ds.to_table(blob_handling="all_binary"), ds, version)


def writable(table: Table) -> None:
    """Append to a copy, since a commit to the table would change what the next steps meet."""
    shutil.copytree(table.path, table.scratch, copy_function=shutil.copyfile)
    table.call("append", table.scratch, rows=table.arrow([Row(-1, 0)]))
    shutil.rmtree(table.scratch)


def indexes(table: Table, expected: set[str]) -> None:
    if not table.model.incident:
        table.record_version()
        found = table.model.indexed.keys()
        require(found == expected, "wrong indexes", f"on {sorted(found)} instead of {sorted(expected)}")
