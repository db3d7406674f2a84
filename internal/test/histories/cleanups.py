"""The steps in which lancemaster maintains a table and frees its space, with the requests of a master."""

from __future__ import annotations

import checks
import jobs
import spared
from model import Skip, Violation
from table import DAY, Table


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
    before = set(table.manifests())
    fields |= {"keep_from_version": newest, "keep_versions": keep, "admitted_dataset_version": min([newest, *keep])}
    jobs.run(table, "CLEANUP", older_than_ms=0, **fields)
    if leaves_no_doubt(table):
        check_versions_gone(table, {number for number in before if number < newest}.difference(keep))
        check_files_gone(table, before)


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


def check_versions_gone(table: Table, expired: set[int]) -> None:
    left = expired.intersection(table.manifests()).difference(table.model.tags.values())
    if left:
        raise Violation("a cleanup leaves versions that nothing needs", str(sorted(left)))


def check_files_gone(table: Table, before: set[int]) -> None:
    versions = table.model.versions
    kept = table.manifests()
    dead = set()
    for number in before.difference(kept).intersection(versions):
        dead.update(versions[number].files)
    dead.difference_update(table.missing(dead))
    for number in kept:
        if dead:
            dead -= table.files_of(number)
    if dead:
        raise Violation("a cleanup removes versions but leaves their files", f"{len(dead)}, such as {min(dead)}")
