"""Tells when the files of other writers were completed, at the latest.

S3 shows a large file only once it is complete, and dates it by the start of its upload. That may have been hours ago,
so such a file counts from when a job first saw it.
"""

from __future__ import annotations

import contextlib
import json

from engine.lancelib.files import Entry
from engine.outcome import Failure
from engine.safety.activity import Activity

PATH = "_lancemaster/uploads.json"
REMEMBERED = 4096  # files


class Uploads:
    def __init__(self, activity: Activity) -> None:
        self._activity = activity
        self._stored: dict[str, float] | None = None
        self._seen: dict[str, float] = {}  # by this job

    def completed(self, file: Entry, now: float) -> float:
        latest = self._activity.table.files.completed(file)
        if latest == file.modified:
            return latest
        seen = self._sightings().get(file.path) or self._seen.setdefault(file.path, now)
        return min(latest, max(seen, file.modified))

    def remember(self, waited_for: list[Entry]) -> None:
        """Note for later jobs when some files were first seen. Without the note, those only wait longer."""
        new = {file.path: self._seen[file.path] for file in waited_for if file.path in self._seen}
        if not new or new.keys() <= self._sightings().keys():
            return
        there = [(path, at) for path, at in (self._sightings() | new).items() if path in self._activity.files]
        self._stored = dict(there[-REMEMBERED:])
        with contextlib.suppress(Failure, OSError, RuntimeError, ValueError):
            self._activity.table.files.write(PATH, json.dumps(self._stored).encode())

    def _sightings(self) -> dict[str, float]:
        if self._stored is None:
            self._stored = {}
            if PATH in self._activity.files:
                with contextlib.suppress(AttributeError, TypeError, ValueError):  # a damaged file is replaced
                    stored = json.loads(self._activity.table.files.content(PATH) or b"{}")
                    self._stored = {path: float(at) for path, at in stored.items()}
        return self._stored
