"""A cleanup removes what nothing needs, no more than Lance would, and as much as the master has forecast."""

import contextlib
import re

from lance import LanceOperation

from engine.lancelib.manifest import HINT
from engine.tests.opinion import disputed
from robustness import reading, require
from robustness.checks.retention import WITNESSES
from robustness.model import BRANCH, CLONE, Result
from robustness.table import Table, of_kind


def checked(table: Table, **fields: object) -> Result:
    """Have the driver remove all old versions."""
    model = table.model
    keep = lent_versions(table)
    before = set(table.manifests())
    expired = before.difference([table.newest()], keep or [], model.tags.values())
    doomed = files_of(table, expired)
    hint = table.path / HINT
    hint_bytes = hint.stat().st_size if hint.exists() else 0
    with contextlib.ExitStack() as opinion:
        files = [] if model.originals or table.races else opinion.enter_context(disputed(table.path))
        result = table.driver.clean_up(table, **fields)
    require(not files, "a cleanup deletes what Lance would keep", files)
    # It may keep more once files were damaged, or if something else may share them.
    if model.originals or table.raced or model.strays or (table.path / "data").is_symlink():
        return result
    check_files_gone(table, doomed)
    if waits_for_a_write(table, result["message"]):
        return result
    if not (model.statement or model.undeleted):  # all versions are evidence then
        check_versions_gone(table, expired)
    if "forecast" in result:
        done = {"versions": len(before - table.manifests().keys()), "bytes": result["figures"].get("bytes_freed", 0)}
        if not hint.exists():  # an outdated one is no part of a forecast
            done["bytes"] -= hint_bytes
        require(
            done.items() <= result["forecast"].items(), "the master's forecast is wrong", (result["forecast"], done)
        )
        table.outcomes.append("forecast right")
    return result


def lent_versions(table: Table) -> list[int] | None:
    """Return the versions that a master tells a cleanup to keep, or None if none holds a clone's files any more."""
    needed = set().union(*(clone.borrowed for clone in table.model.forks_of(CLONE)))
    needed.difference_update(table.missing(needed))
    cloned = table.model.origins(CLONE)
    kept = set(table.model.origins(BRANCH))
    for number in sorted(table.manifests(), key=lambda number: (number in cloned, number), reverse=True):
        if needed and (lent := needed & table.files_of(number)):
            kept.add(number)
            needed -= lent
    return None if needed else sorted(kept)


def waits_for_a_write(table: Table, message: str) -> bool:
    """The new file of a failed write looks like that of a running one, which our commit could make fail.

    So does the index file of a killed job, to any worker but its own. The deletion file of a stale handle's first try
    may yet be committed, as far as a cleanup can tell once a compaction has followed it.
    """
    file = r"\S+/\S+\.lance" + (r"|_indices/\S+" if "kill during a job" in table.outcomes else "")
    named = re.search(rf"somebody is preparing a commit.*? ({file})", message)
    if not named and table.model.held:
        named = re.search(r"a compaction has overtaken (_deletions/\S+), which may yet be committed", message)
    if not named or not (table.path / named[1]).exists():
        return False
    return not any(named[1] in table.files_of(number) for number in table.manifests())


def files_of(table: Table, numbers: set[int]) -> set[str]:
    """Return the files of some versions, as far as the model has seen them. It sees only the last one of each step."""
    files = set(table.transactions_of(numbers))
    for number in numbers.intersection(table.model.versions):
        files.update(table.model.versions[number].files)
    return files


def check_versions_gone(table: Table, expired: set[int]) -> None:
    """Allow a few witnesses without data of their own, and the last overwrite or restore."""
    kept = table.manifests().keys()
    left = expired & kept
    if not left or table.model.sync or not table.suits_pylance():  # the commit that replaces witnesses may have to wait
        return
    ds = table.open()
    for number in sorted(left, reverse=True):
        if isinstance(reading.operation(ds, number), (LanceOperation.Overwrite, LanceOperation.Restore)):
            left.remove(number)
            break
    own = set().union(*map(table.files_of, left)).difference(*map(table.files_of, kept - left))
    require(len(left) <= WITNESSES and not of_kind(own, "data"), "a cleanup leaves versions that nothing needs", left)


def check_files_gone(table: Table, files: set[str]) -> None:
    """Check that those of some files are gone which no version names any more."""
    kept = table.manifests()
    dead = files.difference(table.missing(files), table.transactions_of(kept))
    for number in kept:
        if dead:
            dead -= table.files_of(number)
    require(not dead, "a cleanup removes versions but leaves their files", dead)
