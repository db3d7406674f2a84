"""The steps that make and write the roots which share files with main. They use pylance, which has them all."""

from __future__ import annotations

import shutil

import lance

import reading
from model import BRANCH, CLONE, ORIGINAL, Fork, Skip, Violation
from table import Table, of_kind
from values import Row, arrow, selecting


def fork_of_main(table: Table, kind: str) -> Fork:
    model = table.model
    borrowed = set(model.versions[model.version].files)
    name = f"{kind}{model.next_write()}"
    return Fork(model.rows, model.schema, kind, name, model.version, borrowed)


def branch(table: Table, nested: str = "") -> None:
    """Create a branch of main, or one of the newest branch."""
    model = table.model
    parents = model.forks_of(BRANCH)
    fork = fork_of_main(table, BRANCH)
    if nested and parents:
        parent = parents[-1]
        fork = Fork(parent.rows, parent.schema, BRANCH, fork.name, parent.origin, set(parent.borrowed))
        ds = table.open(parent)
        ds.create_branch(fork.name, (parent.name, ds.version))
    else:
        table.open().create_branch(fork.name)
    model.forks.append(fork)


def clone(table: Table) -> None:
    fork = fork_of_main(table, CLONE)
    table.open().shallow_clone(table.path_of(fork), fork.origin)
    table.model.forks.append(fork)


def linked_copy(table: Table) -> None:
    """Go on with a `cp -r` of a table whose data folder is a link. No job knows that the original is in use."""
    data = table.path / "data"
    if data.is_symlink() or not data.exists():
        raise Skip
    fork = fork_of_main(table, ORIGINAL)
    fork.borrowed = set(of_kind(list(fork.borrowed), "data"))
    data.symlink_to(data.rename(table.linked_data))
    original = table.path.rename(table.path_of(fork))
    shutil.copytree(original, table.path, symlinks=True, copy_function=shutil.copyfile)
    table.model.forks.append(fork)


def fork_write(table: Table, back: int, operation: str) -> None:
    """Append to one of the newest forks, or upsert or delete ten of its rows."""
    model = table.model
    if not model.forks:
        raise Skip
    fork = model.forks[-back:][0]
    if any(map(table.is_damaged, fork.borrowed)):
        raise Skip
    keys = fork.keys_at(30, 10)
    rows = model.new_rows(10) if operation == "append" else model.make_rows(keys)
    replaced = fork.rows_in([row.id for row in rows])
    try:
        write(table.open(fork), operation, rows)
    except reading.UNREADABLE as error:
        raise Violation(f"a write to the {fork.kind} fails", str(error)) from error
    fork.rows = (fork.rows - replaced).union([] if operation == "delete" else rows)
    model.written |= fork.rows
    if replaced:
        model.note_rewrite(fork.name, operation)
    if fork.kind == ORIGINAL:
        fork.borrowed = set(of_kind(reading.files(table.open(fork), table.path_of(fork)), "data"))


def write(ds: lance.LanceDataset, operation: str, rows: list[Row]) -> None:
    if operation == "append":
        ds.insert(arrow(rows, ds.schema))
    elif operation == "upsert":
        ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(arrow(rows, ds.schema))
    else:
        ds.delete(selecting([row.id for row in rows]))


def drop_fork(table: Table) -> None:
    """Delete the newest fork, which cannot be the parent of another."""
    if not table.model.forks:
        raise Skip
    fork = table.model.forks.pop()
    if fork.kind == BRANCH:
        table.open().branches.delete(fork.name)


def forget_destroyed(table: Table) -> None:
    """Accept what the application's own cleanup has done: it knows neither clones nor the original of a linked copy."""
    for fork in list(table.model.forks):
        gone = set(table.missing(fork.borrowed))
        if fork.kind == BRANCH:
            fork.borrowed -= gone
        elif gone:
            table.model.forks.remove(fork)
