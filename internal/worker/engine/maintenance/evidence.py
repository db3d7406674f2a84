"""Keeps the history while a late delete needs it; see lancelib/late.py. internal/lance/liveness/late.go predicts it.

Such a delete is followed through all versions since its compaction, and it is rare. So none goes at all.
"""

from __future__ import annotations

import contextlib
import math
import re
import time
from dataclasses import replace

from engine.damage.versions import History, Roots
from engine.integrity.trail import Trail
from engine.job import Job
from engine.lancelib.late import APPLIED, GIVEN_UP, PENDING, Delete, Finder
from engine.lancelib.references import References
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.outcome import Failure
from engine.safety import owner
from engine.safety.liveness import Liveness

AWAITED = 86_400  # seconds for which the writer of a deletion file may still commit it
DELETION_FILE = re.compile(r"_deletions/(\d+)-(\d+)-\d+\.(?:arrow|bin)")


class Evidence:
    def __init__(self, job: Job, live: Liveness, references: References, finder: Finder) -> None:
        self._job = job
        self._live = live
        self._references = references
        self._finder = finder
        self._deletes: list[Delete] = []
        self._awaited: list[str] = []
        self.notices: list[Message] = []
        self.undeleted: list[tuple[float, Message]] = []  # for an erasure

    def keep(self) -> None:
        """Keep all versions and the ignored deletion files, if a late delete is open or on its way."""
        live = self._live
        found = self._finder.ignored(self._lacks)
        self._deletes = [one for one in found if not {one.mark(APPLIED), one.mark(GIVEN_UP)} & live.files.keys()]
        self._awaited = self._find_awaited()
        live.keep_files(path for delete in self._deletes for path in delete.deletion_files())
        if self._deletes or self._awaited:
            live.keep(set(live.going))

    def _lacks(self, version: int, fragment: int) -> bool:
        is_there = version in self._live.manifests and version not in self._live.retired_earlier
        return is_there and not self._references.has_fragment(version, fragment)

    def _find_awaited(self) -> list[str]:
        """Return the uncommitted deletion files that a compaction has overtaken. A retry would have committed."""
        compactions = self._finder.replaced_since_last_delete()
        if not compactions:
            return []
        committed = self._references.dates().committed
        replaced = {fragment: committed.get(version, math.inf) for fragment, version in compactions.items()}
        orphan_age = self._job.request.orphan_age_ms
        young = time.time() - (AWAITED if orphan_age is None else min(AWAITED, orphan_age / 1000))
        found = []
        for file in self._live.files.values():
            name = DELETION_FILE.fullmatch(file.path)
            is_overtaken = name and file.arrived > young and file.modified <= replaced.get(int(name[1]), 0)
            if name and is_overtaken and not self._finder.has_changed(int(name[1]), since=int(name[2])):
                found.append(file.path)
        return sorted(set(found).difference(self._references.paths(sorted(self._live.manifests)))) if found else []

    def judge(self) -> None:
        """Say why the versions have stayed. A delete whose rows are gone anyway holds no later cleanup back."""
        for delete in self._deletes:
            history = History(Roots(self._job.table))
            found = Trail(history, delete).follow(max(history.whole))
            what = f"kept all versions for the late delete of version {delete.version}"
            if found.rows or found.doubts:
                cure = "apply it or give it up with"
                self.notices.append(Message(Reason.TABLE_DAMAGED, what, cure, lancemaster("repair", TABLE)))
                still = f"the rows that version {delete.version} was meant to delete may still be in the table"
                self.undeleted.append(
                    (delete.committed, replace(self.notices[-1], code=Reason.NOT_ERASED, detail=still))
                )
            else:
                self.notices.append(note(Reason.NOT_WORTHWHILE, f"{what}, whose rows are gone", "clean up again"))
            with contextlib.suppress(Failure, OSError, ValueError):  # the versions then stay
                owner.check_creates(self._job.table.uri)
                self._job.table.files.write(delete.mark(PENDING if found.rows or found.doubts else APPLIED), b"")
        if self._awaited:
            what = f"kept all versions, since a compaction has overtaken {self._awaited[0]}, which may yet be committed"
            cure = "wait a day for their removal, or if that writer is dead, remove them now with"
            self.notices.append(
                note(Reason.TABLE_BUSY, what, cure, lancemaster("reclaim", TABLE, "--orphan-age", "1s"))
            )

    def versions(self) -> dict[int, Message]:
        """Return the versions that stay, each with the reason."""
        return dict.fromkeys(self._live.manifests, self.notices[0]) if self.notices else {}
