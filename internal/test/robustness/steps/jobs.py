"""lancemaster builds, maintains, erases and verifies. None of that may change a row."""

import re
import shutil
import time

from engine.maintenance import tiers
from robustness import present, require
from robustness.checks import cleanups, compactions, erasure, omissions, roots
from robustness.model import CLONE, Result, Undoable
from robustness.steps import Trait, only_if, step
from robustness.table import Table, tag_file
from robustness.values import INDEX_TYPES

ORDERLY = ("done", "nothing_to_do", "refused")
WITHOUT_ORIGIN = "which no version of this table holds any more"  # the master stops a cleanup for a clone
LISTS_INDEX_FILES = 4  # the first Lance whose manifests do
ANY_TIME = Trait.OURS | Trait.WHILE_DAMAGED | Trait.WHILE_SYNCING


def orderly(table: Table, result: Result) -> Result:
    postponed = compactions.POSTPONED in result["message"]  # a dropped file can look like that
    outraced = table.raced and result["outcome"] in ("conflict", "stale", "killed")
    stranded = WITHOUT_ORIGIN in result["message"] and set(table.model.origins(CLONE)) - table.manifests().keys()
    allowed = result["outcome"] in ORDERLY or postponed or outraced or stranded or table.model.incident
    require(allowed, f"{result['mutation']} fails on a whole table", result["message"])
    omissions.explained(table, result)
    if result["mutation"] == "COMPACT":
        compactions.landed(table, result)
    return result


@step(Trait.OURS)
def build(table: Table, column: str) -> None:
    """Create the index of a column, or replace it."""
    model = table.model
    only_if(model.rows and column in model.columns())
    options = {"num_partitions": 1, "metric": "l2"} if column == "vector" else {}
    result = orderly(table, table.driver.build(table, column, INDEX_TYPES[column], options))
    if result["outcome"] == "done":
        model.undoable.append(Undoable(result, column))
        roots.indexes(table, {*model.indexed, column})


@step(Trait.OURS)
def drop(table: Table, column: str) -> None:
    model = table.model
    only_if(column in model.indexed)
    result = orderly(table, table.driver.drop(table, column))
    if result["outcome"] == "done":
        model.undoable.append(Undoable(result, column))
        roots.indexes(table, model.indexed.keys() - {column})


@step(ANY_TIME)
def maintain(table: Table, job: str) -> None:
    """Optimize or compact, or remove all old versions as with --fresh-handles."""
    checked = {"cleanup": cleanups.checked, "compact": compactions.checked}.get(job)
    orderly(table, checked(table) if checked else table.driver.maintain(table, job))
    roots.indexes(table, set(table.model.indexed))


@step(ANY_TIME)
def optimize_named(table: Table, column: str) -> None:
    """Optimize as a rule with --accept-client-bugs does. The engines of earlier releases go by the column."""
    only_if(not table.driver.master)
    orderly(table, table.driver.job(table, "OPTIMIZE", accepts_client_bugs=True, requested_columns=[column]))
    roots.indexes(table, set(table.model.indexed))


@step(ANY_TIME)
def add_segment(table: Table) -> None:
    """Optimize as a rule does whose space budget is spent: the unindexed rows get a segment of their own."""
    only_if(not table.driver.master)
    orderly(table, table.driver.job(table, "OPTIMIZE", merge_floor_bytes=0))
    roots.indexes(table, set(table.model.indexed))


@step(ANY_TIME)
def merge(table: Table) -> None:
    """Merge the small fragments and no others, as a rule does between two compactions. No command asks for that."""
    only_if(not table.driver.master)
    orderly(table, table.driver.job(table, "COMPACT", merge_only=True, merge_floor_bytes=tiers.LIMITS.floor))


@step(ANY_TIME)
def reclaim(table: Table) -> None:
    """Reclaim, and then clean up the idle table once more."""
    for result in table.driver.reclaim(table):
        orderly(table, result)
    cleaned = table.newest()
    orderly(table, cleanups.checked(table))
    require(table.raced or table.newest() == cleaned, "a second cleanup of an idle table commits")
    roots.indexes(table, set(table.model.indexed))


@step(Trait.OURS)
def erase(table: Table, release: str = "") -> None:
    """With "release", then remove just the holders that it has named. Nothing else may keep a value."""
    model = table.model
    only_if(not (table.path / "data").is_symlink())  # the values may be those of the original
    for path in table.path.rglob("*"):
        if path.stat().st_mtime > time.time():  # of later damage, which would never expire
            path.touch()
    named = erasure.checked(table, lambda: [orderly(table, result) for result in table.driver.erase(table)])
    if not (named and release):
        return
    table.races = []  # none has reached its stage
    words = set(re.findall(r"\w+", named))
    kinds = ["tag", "branch", "clone"]  # of which all go, since not each has its name in the message
    kinds = [kind for kind in kinds if re.search(rf"{kind}\d\S* and \d+ more|{erasure.OLDER_CLIENT}", named)]
    for fork in reversed(model.forks[:]):
        if fork.name in words or fork.kind in kinds:
            table.drop(fork)
    for name in sorted({*model.tags, *model.void_tags}):
        if erasure.LOST_TAG in named and table.missing([tag_file(name)]):
            model.tags[name] = table.record_version().version
            table.open().tags.create(name, model.tags[name])
            model.originals.pop(tag_file(name), None)
            model.void_tags.discard(name)
        elif name in model.tags and (name in words or "tag" in kinds) and not table.missing([tag_file(name)]):
            table.open().tags.delete(name)
            del model.tags[name]
    for file in [file for file in model.strays if file in named]:
        (table.path / file).unlink()
        model.strays.remove(file)
    for file in erasure.returned(table) if re.search(erasure.RETURNED, named) else []:  # it lists only a few
        (table.path / file).unlink()
    for folder in erasure.set_aside(table) if ".aside" in named else []:
        shutil.rmtree(folder)
    if erasure.OLDER_CLIENT in named:
        table.driver.erase(table, rewrite=False)
        shutil.rmtree(table.path / "_lancemaster/columns-replaced")
    last = orderly(table, table.driver.erase(table, rewrite=False)[-1])
    is_done = "unerased_since_ms" not in last["figures"] or erasure.SHARED_BLOBS in named
    require(is_done, "an erasure names holders that it had not named", last["message"])
    erasure.nothing_left(table, named)


def examine(table: Table, **options: object) -> Result:
    """Verify the table, and return the report."""
    before = table.contents()
    result = table.driver.verify(table, **options)
    require(result["outcome"] == "done", "VERIFY fails", result["message"])
    require(table.contents() == before, "VERIFY has changed the table")
    return result["integrity"]


def damaged_files(report: Result) -> list[str]:
    return [finding["file"] for finding in report.get("findings", []) if finding["scope"] in ("current", "history")]


@step(ANY_TIME)
def verify(table: Table, expected: str = "") -> None:
    """With "damaged" or "whole", the history insists on that."""
    only_if(expected or not table.model.incident)
    if expected == "damaged":
        damaged = set(present(table.model.incident, "damage in this history").files)
        if int(table.lance.split(".")[0]) < LISTS_INDEX_FILES:  # so nothing tells the name of a missing one
            damaged |= {file.rpartition("/")[0] for file in table.missing(damaged) if file.startswith("_indices/")}
        for options in ({}, {"read_share": 1}):
            found = {finding["file"] for finding in examine(table, **options).get("findings", [])}
            require(found and found <= damaged, "VERIFY misses damage, or blames a whole file", found)
    else:
        blamed = damaged_files(examine(table, read_share=1))
        require(not blamed, "VERIFY finds damage in a whole table", blamed)
