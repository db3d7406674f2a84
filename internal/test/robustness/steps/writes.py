"""The application writes rows and indexes. Each step changes the model once its write is acknowledged."""

import contextlib
import shutil
from collections.abc import Sequence
from typing import Any

import lance
from lance.indices import IndexConfig

from robustness import reading, require, values
from robustness.client import CallFailed
from robustness.model import BRANCH, Root
from robustness.steps import Trait, only_if, perform, step
from robustness.table import RIGHT_PARTIAL_UPSERTS, Table, tag_file
from robustness.values import Row, arrow, word

PQ_ROWS = 256  # the fewest on which it trains
PENDING_REMAPS = "has pending remaps"  # after a deferred compaction, Lance refuses an optimize() that finds work


@step(Trait.WRITE)
def create(table: Table, count: int, *features: str, dimension: int = values.DIMENSION) -> None:
    model = table.model
    rows = model.new_rows(count)
    table.write("create", rows=arrow(rows, values.schema(features, dimension)), stable=table.stable)
    ds = table.open()
    model.rows = frozenset(rows)
    model.schema = reading.schema(ds)  # each release adds its own config
    model.fields = ds.schema
    require(ds.has_stable_row_ids == table.stable, "the table has the wrong kind of row ids")
    require("blob" not in features or any(table.path.rglob("*.blob")), "the table has no blob files")


@step(Trait.WRITE | Trait.WHILE_DAMAGED)
def append(table: Table, count: int) -> None:
    model = table.model
    only_if(not model.incident or (table.path / "data").exists())
    rows = model.new_rows(count)
    try:
        table.write("append", rows=table.arrow(rows))
    except CallFailed:
        only_if(not model.incident)
        raise
    model.rows = model.rows.union(rows)
    if model.incident:
        model.incident.synced_rows = model.incident.synced_rows.union(rows)


def keys_at(table: Table, place: int, count: int) -> Sequence[int]:
    """A stale handle rewrites only keys that it sees. For those, a rebased and a retried write have the same result."""
    if not table.stale:
        return table.model.keys_at(place, count)
    only_if(table.stale.rows)
    return sorted(row.id for row in table.stale.rows_in(table.stale.keys_at(place, count)))


@step(Trait.WRITE)
def upsert(table: Table, place: int, count: int, new: int = 0) -> None:
    model = table.model
    keys = keys_at(table, place, count)
    rows = model.make_rows(keys) + (model.new_rows(new) if new else [])
    table.write("upsert", rows=table.arrow(rows), key=model.key())
    model.rewrite("upsert", (model.rows - model.rows_in(keys)).union(rows))


@step(Trait.WRITE)
def partial_upsert(table: Table, place: int, count: int, column: str = "") -> None:
    """Write one column, or all but the note. With an index on the key, Lance replaces them in place."""
    model = table.model
    old = model.rows_in(model.keys_at(place, count))
    only_if(old and column in ("", *model.columns()))
    write = model.next_write()
    rows = [row.patched(column, write) if column else Row(row.id, write, row.note) for row in sorted(old)]
    columns = [name for name in model.columns() if name in (model.key(), "patches", column or name) and name != "note"]
    table.write("upsert", rows=table.arrow(rows).select(columns), key=model.key(), inserts=False)
    model.patched.update(row.id for row in rows)
    model.rewrite("upsert", (model.rows - old).union(rows), columns)


@step(Trait.WRITE)
def rewrite_texts(table: Table, place: int, count: int) -> None:
    """Upsert the texts alone, unless the release would then find wrong rows by itself."""
    only_if(table.release >= RIGHT_PARTIAL_UPSERTS and not table.finds_old_values())
    partial_upsert(table, place, count, "text")


@step(Trait.WRITE)
def update(table: Table, place: int, count: int) -> None:
    model = table.model
    keys = keys_at(table, place, count)
    note = model.next_write()
    new = {name: values.value(Row(0, 0, note), name) for name in ("note", "remark") if name in model.columns()}
    table.write("update", where=model.selecting(keys), values=new)
    old = model.rows_in(keys)
    model.rewrite("update", (model.rows - old).union(row._replace(note=note) for row in old), new)


@step(Trait.WRITE)
def delete(table: Table, place: int, count: int, stride: int = 1) -> None:
    delete_keys(table, *keys_at(table, place, count * stride)[::stride])


@step(Trait.WRITE)
def delete_keys(table: Table, *keys: int) -> None:
    model = table.model
    table.write("delete", where=model.selecting(keys))
    model.named.update(keys)
    model.rewrite("delete", model.rows - model.rows_in(set(keys)))


@step(Trait.WRITE)
def delete_extremes(table: Table) -> None:
    """Delete the rows whose values an index may also have as centroids or bounds."""
    rows = sorted(table.model.rows)
    only_if(rows)
    largest = max(rows[-20:], key=lambda row: word(row, "remark"))
    delete_keys(table, *(row.id for row in rows if row == largest or (row.id + 1) % values.OUTLIERS == 0))


@step(Trait.WRITE)
def delete_unwanted(table: Table) -> None:
    """Delete by a negated filter on the captions."""
    model = table.model
    only_if("caption" in model.columns())
    table.write("delete", where=values.UNWANTED)
    model.rewrite("delete", frozenset(row for row in model.rows if not values.is_unwanted(row)))


@step(Trait.WRITE)
def overwrite(table: Table, count: int) -> None:
    rows = table.model.make_rows(range(count))
    table.write("append", rows=table.arrow(rows), mode="overwrite")
    table.model.rewrite("overwrite", frozenset(rows))


@step(Trait.WRITE)
def restore(table: Table, back: int) -> None:
    model = table.model
    older = table.whole_versions()[:-1]
    only_if(older)
    model.restored = older[-back:][0]
    table.log.append(f"    to version {model.restored}")
    table.write("restore", version=model.restored)
    model.schema = model.versions[model.restored].schema
    model.rewrite("restore", model.versions[model.restored].rows)


@step(Trait.WRITE)
def hold(table: Table) -> None:
    """Open the application's second handle, which sees no commit of others until it writes."""
    table.call("open", handle="held")
    table.model.held = Root(table.model.rows, table.model.schema, table.model.fields)


@step(Trait.WRITE)
def held(table: Table, *words: str) -> None:
    """Take a step through the second handle. It may fail, and must then change nothing."""
    model = table.model
    only_if(model.held)
    table.stale = model.held
    try:
        perform(table, *words)
        table.outcomes.append("held write done")
        model.held = Root(model.rows, model.schema, table.open().schema)
    except CallFailed as failure:
        table.log.append(f"    opened again, since {failure}")
        table.outcomes.append("held write failed")
        hold(table)
        if words[0] == "append":  # which must work now
            table.stale = model.held
            perform(table, *words)
    finally:
        table.stale = None


@step(Trait.WRITE)
def index(table: Table, column: str, kind: str = "", if_missing: bool = False, **options: object) -> None:
    model = table.model
    only_if(len(model.rows) >= (PQ_ROWS if "PQ" in kind else 2 if kind else 1))
    only_if(column in model.columns() and not (if_missing and column in model.indexed))
    arguments: dict[str, object] = {"column": column, "kind": kind or values.INDEX_TYPES[column]}
    arguments |= ({"num_partitions": 2 if kind else 1} if column == "vector" else {}) | options
    table.write("index", **arguments)
    model.recipes[column] = arguments
    model.doubtful.discard(column)


@step(Trait.WRITE)
def lance_index(table: Table, path: str, kind: str) -> None:
    """Build an index with pylance, which has every type."""
    column = path.partition(".")[0]
    only_if(column in table.model.columns() and len(table.model.rows) >= PQ_ROWS)
    if column == "vector":
        table.open().create_index(column, kind, replace=True, num_partitions=2, num_sub_vectors=2)
    else:
        config: Any = IndexConfig("json", {"path": "owner", "target_index_type": "btree"}) if kind == "JSON" else kind
        table.open().create_scalar_index(path, config, name=f"{column}_idx")
    table.model.doubtful.discard(column)


@step(Trait.WRITE)
def drop_index(table: Table, column: str) -> None:
    only_if(column in table.model.indexed)
    table.write("drop_index", name=f"{column}_idx")


@step(Trait.WRITE)
def optimize(table: Table, retention: str = "") -> None:
    """Its cleanup knows of no other table, no other handle, and no tag that a repair has set aside."""
    model = table.model
    before = table.manifests()
    try:
        table.write("optimize", cleanup=retention == "cleanup")
    except CallFailed as failure:
        only_if(model.optimizable or PENDING_REMAPS not in str(failure))
        if "tagged version" not in str(failure):  # LanceDB refuses to clean up around a tag
            raise
    manifests = table.manifests()
    for name, number in list(model.tags.items()):
        if table.is_damaged(tag_file(name)) and number not in manifests:
            del model.tags[name]
            model.void_tags.add(name)
    if before.keys() - manifests.keys():
        model.held = None
    for fork in list(model.forks):
        if fork.kind == BRANCH:
            fork.borrowed.difference_update(table.missing(fork.borrowed))
        elif table.missing(fork.borrowed):
            table.drop(fork)


@step(Trait.WRITE)
def defer(table: Table, threshold: int = 10) -> None:
    """Compact with defer_index_remap. Only pylance offers that, so the application must be on the same Lance."""
    only_if(not table.stable and table.lance == lance.__version__)
    table.open().optimize.compact_files(defer_index_remap=True, materialize_deletions_threshold=threshold / 100)
    shutil.copytree(table.path, table.scratch, copy_function=shutil.copyfile)
    table.model.optimizable = False
    with contextlib.suppress(CallFailed):
        table.call("optimize", table.scratch)
        table.model.optimizable = True
    shutil.rmtree(table.scratch)
