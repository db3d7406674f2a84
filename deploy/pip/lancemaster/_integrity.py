"""Verifies and repairs tables, and takes jobs back. Like `run`, these need no running master."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal, TypedDict

from lancemaster._program import Failed, Folder, Process, Timeout, flags
from lancemaster._results import JSON, Job

if TYPE_CHECKING:
    from typing_extensions import Unpack

DAMAGED = 6  # exit status


class Session(TypedDict, total=False):
    """The flags that choose the master, as for `run`."""

    addr: str
    data: Folder
    python: Folder
    timeout: Timeout


@dataclass(frozen=True)
class Verified:
    """What `verify` or `repair` says of one table."""

    table: str
    state: Literal["healthy", "damaged", "repaired", "failed", "skipped", "unfinished"]
    findings: list[JSON]  # the damaged files
    steps: list[str]  # of its repair
    rows_lost: int  # by that repair
    unknown_commits: int  # lost, too, with rows that cannot be counted; then `rows_lost` is a lower bound
    job: int | None  # of a repair: what `undo` takes
    raw: JSON = field(repr=False)
    key: JSON | None = None  # its columns and duplicates, if it is known

    @classmethod
    def of(cls, t: JSON) -> Verified:
        report = t.get("report", {})
        plan = report.get("plan", {})
        loss = plan.get("loss", {})
        return cls(
            table=t["table"],
            state=t["state"],
            findings=report.get("findings", []),
            steps=[step["text"] for step in plan.get("steps", [])],
            rows_lost=loss.get("rows_lost", 0),
            unknown_commits=loss.get("unknown_commits", 0),
            job=t.get("job_id"),
            raw=t,
            key=report.get("key"),
        )


def check(words: list[str], tables: Folder, env: Mapping[str, str] | None) -> list[Verified]:
    """Damage is a result, not an error."""
    words = [*words, "--stop-with-stdin", "--", os.fspath(tables)]
    try:
        return Process(words, env or {}, lambda found: [Verified.of(t) for t in found["tables"]]).result()
    except Failed as failed:
        if failed.status != DAMAGED:
            raise
        return list(failed.result)


def verify(
    tables: Folder,
    *,
    read_data: float = 0,
    copy: Folder | None = None,
    env: Mapping[str, str] | None = None,
    **options: Unpack[Session],
) -> list[Verified]:
    """Look for damaged files. `read_data` is the share of the rows to decode; True is all.

    `copy` is a backup of the table or of a folder of tables, with which the repairs are planned.
    """
    return check(["verify", *flags(read_data=float(read_data) or None, **{"from": copy}, **options)], tables, env)


def repair(  # noqa: PLR0913 - the flags of one command
    tables: Folder,
    *,
    yes: bool = False,
    read_data: float = 0,
    copy: Folder | None = None,
    strategy: Literal["rollback", "drop-fragments"] | None = None,
    env: Mapping[str, str] | None = None,
    **options: Unpack[Session],
) -> list[Verified]:
    """Repair tables in the way that loses least, with files from `copy` first. Without `yes`, only return the plans."""
    chosen = flags(read_data=float(read_data) or None, strategy=strategy, **{"from": copy}, **options)
    return check(["repair", "--yes" if yes else "--dry-run", *chosen], tables, env)


def undo(
    job: int,
    folder: Folder | None = None,
    *,
    dry_run: bool = False,
    env: Mapping[str, str] | None = None,
    **options: Unpack[Session],
) -> Job:
    """Take back a build, a rebuild, a drop or a repair. `folder` is where it ran, unless you give `addr`.

    It never asks. With `dry_run` it changes nothing, and returns the job that it would take back.
    """
    where = [] if folder is None else [os.fspath(folder)]
    words = ["undo", "--stop-with-stdin", *flags(dry_run=dry_run or None, **options), "--", str(job), *where]
    if dry_run:
        return Process(words, env or {}, lambda plan: Job.of(plan["undoes"])).result()
    return Process(words, env or {}, Job.of).result()
