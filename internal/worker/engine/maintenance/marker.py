"""Keeps an empty file in the table whose name is the Lance of its oldest reader.

A cleanup may remove the last version that an old application wrote. Without this marker, a master with another journal
would then take the table for a current one. internal/lance/history.go reads it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from engine.job import Job
from engine.safety import compatibility

FOLDER = "_lancemaster/oldest-reader"


@contextlib.contextmanager
def kept(job: Job, files: list[str]) -> Iterator[None]:
    """Bring the marker up to date before versions go, or on a full disk afterwards. `files` are all of the table's."""
    try:
        update(job, files)
    except (OSError, ValueError):
        yield
        update(job, files)
    else:
        yield


def update(job: Job, files: list[str]) -> None:
    present = {path for path in files if path.startswith(f"{FOLDER}/")}
    wanted = set()
    reader = compatibility.reader(job.request)
    if reader < compatibility.version(compatibility.pylance()):
        wanted.add(f"{FOLDER}/lance-{reader[0]}.{reader[1]}")
    for path in wanted - present:
        job.table.files.write(path, b"")
    for path in present - wanted:
        job.table.files.remove(path)
