"""Says why the plan keeps the whole history for a late delete; see internal/lance/liveness/late.go."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from engine.damage.versions import History, Roots
from engine.integrity.trail import Trail
from engine.job import Job
from engine.lancelib.late import APPLIED, PENDING, Delete, Finder
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.transactions import Operation
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.outcome import Failure
from engine.safety import owner
from engine.safety.plan import Plan


class Evidence:
    def __init__(self, job: Job, plan: Plan) -> None:
        self._job = job
        self._plan = plan
        self._open: list[dict[str, Any]] = []
        self._awaited: list[str] = []
        self.notices: list[Message] = []
        self.undeleted: list[tuple[float, Message]] = []  # for an erasure

    def keep(self) -> None:
        """Keep all versions and the ignored deletion files, if a late delete is open or on its way."""
        found = self._plan.ask("evidence")["evidence"]
        self._open = found["open"]
        self._awaited = found["awaited"]

    def _deletes(self) -> Iterator[Delete]:
        """Read the ignored part of each open delete."""
        plan = self._plan
        lacking = {(late["version"], fragment) for late in self._open for fragment in late["masked"]}
        lacking |= {(late["version"] - 1, fragment) for late in self._open for fragment in late["removed"]}
        finder = Finder(plan.table.files)
        for late in self._open:
            if content := plan.table.files.content(plan.location(late["version"])):
                finder.see(ManifestFile(content))
        last_restore = max(plan.versions_of(Operation.RESTORE), default=0)
        for delete in finder.ignored(lambda version, fragment: (version, fragment) in lacking):
            yield replace(delete, last_restore=last_restore)

    def judge(self) -> None:
        """Say why the versions have stayed. A delete whose rows are gone anyway holds no later cleanup back."""
        for delete in self._deletes():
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
        return dict.fromkeys(self._plan.manifests, self.notices[0]) if self.notices else {}
