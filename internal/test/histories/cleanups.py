"""The steps in which lancemaster maintains a table and frees its space, with the requests of a master."""

from __future__ import annotations

import contextlib
import re
import runpy

from lance import LanceOperation

import checks
import jobs
import spared
from model import Skip, Violation
from table import DAY, Table, of_kind
from worker import ROOT, Result

WITNESSES = 8  # the most old versions that stay, so that a stale handle still sees their conflicts
# By its path, since the engine under test may be that of an older revision.
disputed = runpy.run_path(str(ROOT / "internal/worker/engine/tests/opinion.py"))["disputed"]


def maintain(table: Table, job: str) -> None:
    if job == "cleanup":
        clean_up(table)
    else:
        jobs.run(table, job.upper())
    if not table.model.incident:
        checks.indexes(table, table.model.indexed)


def clean_up(table: Table, **fields: object) -> None:
    """Remove all old versions, as with --fresh-handles. Check that their files go with them."""
    keep = spared.for_cleanup(table)
    if keep is None:
        raise Skip
    newest = table.newest()
    expired = {number for number in table.manifests() if number < newest}.difference(keep, table.model.tags.values())
    doomed = files_of(table, expired)
    fields |= {"keep_from_version": newest, "keep_versions": keep, "admitted_dataset_version": min([newest, *keep])}
    with disputed(table.path) if not table.model.originals else contextlib.nullcontext([]) as files:
        result = jobs.run(table, "CLEANUP", older_than_ms=0, **fields)
    if files:
        raise Violation("a cleanup deletes what Lance would keep", f"{len(files)}, such as {files[0]}")
    if leaves_no_doubt(table):
        if not waits_for_a_write(table, result):
            check_versions_gone(table, expired)
        check_files_gone(table, doomed)


def reclaim(table: Table) -> None:
    """Do what internal/cli/reclaim.go does, and then clean up the idle table once more."""
    fields = {"reclaim": True, "orphan_age_ms": DAY * 1000}
    clean_up(table, **fields)
    cleaned = table.newest()
    jobs.run(table, "COMPACT", reclaim=True)
    if table.newest() != cleaned:
        clean_up(table, **fields)
        cleaned = table.newest()
    clean_up(table, **fields)
    if table.newest() != cleaned:
        raise Violation("a second cleanup of an idle table commits", f"version {table.newest()}")
    if not table.model.incident:
        checks.indexes(table, table.model.indexed)


def leaves_no_doubt(table: Table) -> bool:
    """A cleanup may keep more once files were damaged, or if another table may share them."""
    return not table.model.originals and not (table.path / "data").is_symlink()


def waits_for_a_write(table: Table, result: Result) -> bool:
    """The new file of a failed write looks like that of a running one, which a barrier could make fail."""
    named = re.search(r"somebody is preparing a commit with (\S+\.lance)", result["message"])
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
        if isinstance(ds.read_transaction(number).operation, (LanceOperation.Overwrite, LanceOperation.Restore)):
            left.remove(number)
            break
    if len(left) > WITNESSES or data_of(table, left) - data_of(table, kept - left):
        raise Violation("a cleanup leaves versions that nothing needs", str(sorted(left)))


def data_of(table: Table, numbers: set[int]) -> set[str]:
    files = set()
    for number in numbers:
        files.update(of_kind(list(table.files_of(number)), "data"))
    return files


def check_files_gone(table: Table, files: set[str]) -> None:
    """Check that those of some files are gone which no version names any more."""
    kept = table.manifests()
    dead = files.difference(table.missing(files), table.transactions_of(kept))
    for number in kept:
        if dead:
            dead -= table.files_of(number)
    if dead:
        raise Violation("a cleanup removes versions but leaves their files", f"{len(dead)}, such as {min(dead)}")
