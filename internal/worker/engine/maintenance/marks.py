"""Notes in a table which job of each journal has last changed it.

A journal that was put back to an earlier state does not know that job, and so finds out that its rules may be outdated.
internal/lance/inspect/marks.go reads the file.
"""

from __future__ import annotations

import contextlib
import json
from typing import Any

from engine.job import Job
from engine.outcome import Failure
from engine.safety import owner

PATH = "_lancemaster/jobs.json"
JOURNALS = 16  # a script that keeps no journal has a new one for each run


def leave(job: Job) -> None:
    """Replace the mark of the job's journal. The job has succeeded, and no failure here may say otherwise."""
    mark = job.request.mark
    if mark is None:
        return
    with contextlib.suppress(OSError, RuntimeError, ValueError, Failure):
        owner.check_creates(job.table.uri)
        others = [other for other in stored(job) if other.get("journal") != mark["journal"]]
        job.table.open()  # a write would bring back the folder of a table that was dropped or set aside
        job.table.files.write(PATH, json.dumps([mark, *others][:JOURNALS]).encode())


def stored(job: Job) -> list[dict[str, Any]]:
    """Return the marks, the newest first. A damaged file has none."""
    try:
        marks = json.loads(job.table.files.content(PATH) or b"[]")
    except ValueError:
        return []
    return [mark for mark in marks if isinstance(mark, dict)] if isinstance(marks, list) else []
