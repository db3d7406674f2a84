"""Keeps deletions out of a linked folder that another table may use too. `cp -r` copies the link, not the folder."""

from __future__ import annotations

import time
from collections.abc import Iterable
from pathlib import Path

from engine.job import Job
from engine.lancelib import disk
from engine.lancelib.files import Entry, birth_time
from engine.message import Reason
from engine.outcome import Refusal
from engine.safety import writers
from engine.safety.plan import Plan

FOLDERS = ("data", "_deletions", "_indices", "_blobs")


def linked(job: Job) -> list[Path]:
    """Return the folders of the table that are links to a place outside of it."""
    table = disk.local(job.table.uri)
    links = [table / name for name in FOLDERS if (table / name).is_symlink()] if table else []
    return [link for link in links if not link.resolve().is_relative_to(link.parent.resolve())]


def check(job: Job, plan: Plan, going: Iterable[Entry]) -> None:
    """Refuse to delete files through a link, if there is a sign of another table. The master looks for that table."""
    folders = {file.path.partition("/")[0] for file in going}
    for link in linked(job):
        if link.name in folders and (sign := copied(link, plan) or foreign_file(link, plan)):
            raise Refusal(
                Reason.FOREIGN_FILES,
                f"nothing was removed: {link} is a link to {link.resolve()}, which another table may use too, since "
                f"{sign}",
                "give this table a copy of that folder, or mount it in place of the link if it is not shared",
            )


def check_all(job: Job) -> None:
    if linked(job):
        plan = Plan(job, job.table.open(), by_lance=True, only=[])
        check(job, plan, plan.files.values())


def copied(link: Path, plan: Plan) -> str:
    """A table's folder is made before any of its files, unless it is a copy."""
    table = link.parent
    born = birth_time(table)
    if not born:
        return "the file system does not tell whether this table is a copy"
    for path in plan.files:
        if path.startswith(f"{link.name}/") and 0 < birth_time(table / path) < born:
            return f"{path} is older than this table's folder"
    return ""


def foreign_file(link: Path, plan: Plan) -> str:
    def unnamed() -> list[Entry]:
        return [file for file in plan.dead().unnamed if file.path.startswith(f"{link.name}/")]

    if any(file.arrived > time.time() - writers.PATIENCE for file in unnamed()):  # an ordinary write is about to commit
        time.sleep(writers.PATIENCE)
        plan.catch_up()
    complete = [file.path for file in unnamed() if file.path.endswith((".lance", ".idx"))]
    there = [path for path in complete if (link.parent / path).exists()]
    return f"no version of this table names {there[0]}" if there else ""


def leads_outside(job: Job, path: str) -> bool:
    """Say whether a link further down leads to a file. Lance makes none, so what is behind it is somebody else's."""
    table = disk.local(job.table.uri)
    parts = path.split("/")
    return table is not None and any(table.joinpath(*parts[:length]).is_symlink() for length in range(2, len(parts)))
