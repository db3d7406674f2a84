"""The application makes and writes the roots that share files with main."""

import shutil

from robustness import reading
from robustness.model import BRANCH, CLONE, ORIGINAL, Fork
from robustness.steps import Trait, only_if, step
from robustness.table import Table, of_kind, tag_file
from robustness.values import arrow


@step(Trait.WRITE)
def tag(table: Table, back: int = 1, name: str = "") -> None:
    name = name or f"tag{table.model.next_write()}"
    whole = table.whole_versions()
    only_if(whole)  # a manifest that a repair has made again has other bytes
    number = whole[-back:][0]
    table.call("tag", name=name, version=number)
    table.model.tags[name] = number


@step(Trait.FORK)
def move_tag(table: Table) -> None:
    """Move the newest tag to the newest version."""
    model = table.model
    name = next(reversed(model.tags), "")
    only_if(name and not table.missing([tag_file(name)]))  # a repair may have set it aside
    table.call("tag", name=name, version=model.version, move=True)
    model.tags[name] = model.version
    model.originals.pop(tag_file(name), None)


def add_fork(table: Table, kind: str, own: bool = False, name: str = "") -> Fork:
    model = table.model
    origin = table.record_version().version
    name = name or f"{kind}{model.next_write()}"
    borrowed = set(model.versions[origin].files)
    model.forks.append(Fork(model.rows, model.schema, model.fields, kind, name, origin, borrowed, own))
    return model.forks[-1]


@step(Trait.FORK)
def branch(table: Table, nested: str = "", own: bool = False, name: str = "") -> None:
    """Create a branch of main, or one of the newest branch."""
    parents = table.model.forks_of(BRANCH) if nested else []
    fork = add_fork(table, BRANCH, own, name)
    table.client_of(fork).call("branch", table.address(parents[-1]) if parents else table.uri, name=fork.name)
    if parents:
        vars(fork).update(vars(parents[-1]), name=fork.name, borrowed=set(parents[-1].borrowed))


@step(Trait.FORK)
def clone(table: Table, own: bool = False) -> None:
    if own and ("config", "lance.auto_cleanup.interval") in table.model.schema:
        tag(table)  # without one, maintenance leaves such a table alone
    fork = add_fork(table, CLONE, own)
    table.client_of(fork).call("clone", table.uri, name=fork.name)


@step(Trait.FORK | Trait.LOCAL)
def linked_copy(table: Table) -> None:
    """Go on with a `cp -r` of a table whose data folder is a link. No job knows that the original is in use."""
    data = table.path / "data"
    only_if(data.exists() and not data.is_symlink())
    fork = add_fork(table, ORIGINAL)
    fork.borrowed = set(of_kind(fork.borrowed, "data"))
    data.symlink_to(data.rename(table.aside / "data"))
    original = table.path.rename(table.address(fork))
    shutil.copytree(original, table.path, symlinks=True, copy_function=shutil.copyfile)


@step(Trait.FORK)
def fork_write(table: Table, back: int, operation: str) -> None:
    """Append to one of the newest forks, or upsert or delete ten of its rows."""
    model = table.model
    only_if(model.forks)
    fork = model.forks[-back:][0]
    only_if(not any(map(table.is_damaged, fork.borrowed)))
    keys = fork.keys_at(30, 10)
    rows = model.new_rows(10) if operation == "append" else model.make_rows(keys)
    data = {"rows": arrow(rows, table.open(fork).schema)}
    arguments = {"append": data, "upsert": data | {"key": "id"}, "delete": {"where": fork.selecting(keys)}}
    table.client_of(fork).call(operation, table.address(fork), **arguments[operation])
    replaced = fork.rows_in([row.id for row in rows])
    fork.rows = (fork.rows - replaced).union([] if operation == "delete" else rows)
    model.written_to_forks |= fork.rows
    if replaced:
        model.note_rewrite(fork.name, operation)
    if fork.kind == ORIGINAL:
        fork.borrowed = set(of_kind(reading.files(table.open(fork), table.path), "data"))


@step(Trait.FORK)
def drop_fork(table: Table) -> None:
    """Delete the newest fork, which cannot be the parent of another."""
    only_if(table.model.forks)
    table.drop(table.model.forks[-1])
