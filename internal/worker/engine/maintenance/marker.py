"""Keeps empty files in the table whose names say what only the versions that a cleanup removes would show.

Without the Lance of its oldest reader, a master with another journal would take the table for a current one.
internal/lance/inspect/history.go reads that, and the plan of the next cleanup reads when the columns were replaced.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator

from engine import pin
from engine.job import Job
from engine.safety import compatibility

OLDEST_READER = "_lancemaster/oldest-reader/"
COLUMNS_REPLACED = "_lancemaster/columns-replaced/"


@contextlib.contextmanager
def kept(job: Job, files: Collection[str], replaced: int) -> Iterator[None]:
    """Bring the markers up to date before versions go, or on a full disk afterwards. `files` are all of the table's."""
    try:
        update(job, files, replaced)
    except (OSError, ValueError):
        yield
        update(job, files, replaced)
    else:
        yield


def update(job: Job, files: Collection[str], replaced: int) -> None:
    present = {path for path in files if path.startswith((OLDEST_READER, COLUMNS_REPLACED))}
    wanted = {f"{COLUMNS_REPLACED}{replaced}"} if replaced else set()
    reader = compatibility.reader(job.request)
    if reader < compatibility.version(pin.PYLANCE):
        wanted.add(f"{OLDEST_READER}lance-{reader[0]}.{reader[1]}")
    for path in wanted - present:
        job.table.files.write(path, b"")
    for path in present - wanted:
        job.table.files.remove(path)
