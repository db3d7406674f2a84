"""Tells from a table's history whether its rows are changed by a writer that cannot retry in time.

An engine's statement or a backfill is never retried. Lance does retry an update, but first waits up to 3.3 times as
long as the attempt took, and gives up after 30 seconds.
"""

from __future__ import annotations

import contextlib
import json
import math
from dataclasses import asdict, astuple, dataclass, field, replace

from engine.outcome import Failure
from engine.safety import owner, rhythm
from engine.safety.activity import DELETION_NAME, ROW_CHANGES, Activity, Kind, Write
from engine.safety.rhythm import Rhythm

PATH = "_lancemaster/statements.json"
QUICK = 5.0  # seconds that an update may take, and still be retried in time
SLOW = 7.0  # from which it may not
RECENT = 32  # updates that tell whether they are quick
PROOF = 2  # quick ones among them that clear their writer; so does half of them
REMEMBERED = 64  # statements
FORGOTTEN = 31 * 86_400  # seconds
DOUBTED = 64  # updates after a compaction; the next one then finds out whether they are slow
SUCCESSION = 8  # updates at the beginning of a cleaned history, which stand for any number
SHARE = 4  # a job's other commits are at most so many times its statements; more are another writer's


@dataclass
class Memory:
    """What a cleanup, or the many commits of another writer, would make the history forget."""

    statements: list[float] = field(default_factory=list)
    lost: float = 0  # when an update last lost to a compaction, and was not repeated in time
    false_pause: float = 0  # seconds; see rhythm.false_pause
    misled: float = 0  # when that was found


@dataclass(frozen=True)
class Writer:
    rhythm: Rhythm
    name: str  # for messages
    is_batch: bool = False  # or its updates only may be slow
    is_new: bool = False  # it has just begun, and its next updates will tell


class Statements:
    """Finds the writer that a commit has to wait for."""

    def __init__(self, activity: Activity) -> None:
        self.activity = activity
        self._stored: Memory | None = None

    def writer(self, now: float) -> Writer | None:
        activity = self.activity
        updates = activity.of(Kind.UPDATE)[-RECENT:]
        lost = max(self._memory().lost, self._lost_update(now))
        slow = [write for write in updates if activity.took(write) >= SLOW]
        if now - lost < FORGOTTEN and 2 * sum(self._most(write) <= QUICK for write in updates) <= len(updates):
            slow = updates
        found = activity.of(Kind.STATEMENT) + slow
        times = {*self._memory().statements, *(write.at for write in found)}
        statements = sorted(at for at in times if now - at < FORGOTTEN)[-REMEMBERED:]
        self._remember(replace(self._memory(), statements=statements, lost=lost if now - lost < FORGOTTEN else 0))
        backfills = self._backfills()
        statements = sorted({*statements, *(write.at for write in backfills if now - write.at < FORGOTTEN)})
        if not statements:
            return self._doubted(updates, now)
        commits = self._with_other_commits(statements)
        earlier = [write.at for write in activity.of(*ROW_CHANGES) if write.at < commits[0]]
        lead = commits[0] - earlier[-1] if earlier else 0
        seen = max(map(activity.took, found + backfills), default=0)
        seen = max(seen, self._false_pause(commits, seen, now))
        return Writer(rhythm.of_batches(commits, lead, seen), "a writer that cannot retry in time", is_batch=True)

    def _false_pause(self, commits: list[float], seen: float, now: float) -> float:
        """One failed statement is remembered, so that no further one is put at risk."""
        if now - self._memory().misled < FORGOTTEN:
            return self._memory().false_pause
        found = rhythm.false_pause(commits, [write.at for write in self.activity.of(Kind.REWRITE)], seen)
        self._remember(replace(self._memory(), false_pause=found, misled=now if found else 0))
        return found

    def _backfills(self) -> list[Write]:
        """A single one is a migration, which is over once the application writes again."""
        activity = self.activity
        found = [write for write in activity.of(Kind.COLUMNS) if activity.new_files(write)]
        return found if len(found) > 1 else [write for write in found if write.at >= activity.last(*ROW_CHANGES)]

    def _with_other_commits(self, statements: list[float]) -> list[float]:
        """Add the other commits of the same job, such as its inserts."""
        others = [write.at for write in self.activity.of(*ROW_CHANGES) if write.at >= statements[0]]
        commits = sorted({*statements, *others})
        return commits[-REMEMBERED:] if len(commits) <= (1 + SHARE) * len(statements) else statements

    def _doubted(self, updates: list[Write], now: float) -> Writer | None:
        """A slow update leaves the same files as a quick one after a sleep, so only quick successions prove speed."""
        most = [self._most(write) for write in updates]
        if sum(seconds <= QUICK for seconds in most) >= min(len(most) / 2, PROOF):
            return None
        if self._count_since_compaction() >= DOUBTED:
            return None
        took = min(seconds for seconds in most if seconds > QUICK)
        known = rhythm.of_retried([write.at for write in updates], took)
        is_new = len(updates) == 1 and now - known.last < QUICK
        return Writer(known, "a writer whose updates may be slow", is_new=is_new)

    def _count_since_compaction(self) -> float:
        """Count the updates. A short retention keeps only the last of a long succession."""
        activity = self.activity
        compacted = activity.last(Kind.REWRITE)
        count = sum(write.at > compacted for write in activity.of(Kind.UPDATE))
        is_cut = activity.horizon and not compacted and activity.of(*ROW_CHANGES)[0].kind == Kind.UPDATE
        return math.inf if is_cut and count >= SUCCESSION else count

    def _most(self, write: Write) -> float:
        """Return how long a write can have taken: it began after the version that it has read."""
        began = self.activity.committed(write.read)
        return write.at - began if began else 0

    def _lost_update(self, now: float) -> float:
        """Return when a writer last wrote a deletion file for a compacted fragment, and then did not commit soon."""
        activity = self.activity
        compacted = activity.last(Kind.REWRITE)
        if not compacted:
            return 0
        commits = [write.at for write in activity.of(*ROW_CHANGES) if write.kind != Kind.APPEND or write.is_upsert]
        late = [file for file in activity.under("_deletions") if compacted < file.modified < now - SLOW]
        late = [file for file in late if not activity.is_offered(file.path)]
        lost = [file for file in late if not any(0 <= at - file.modified < SLOW for at in commits)]
        rewrite = activity.of(Kind.REWRITE)[-1]
        replaced = activity.replaced_by(rewrite) if lost and activity.is_original(rewrite) else set()
        names = ((file, DELETION_NAME.match(file.path)) for file in lost)
        return max((file.modified for file, name in names if name and int(name["fragment"]) in replaced), default=0)

    def _memory(self) -> Memory:
        if self._stored is None:
            self._stored = Memory()
            if PATH in self.activity.files:
                with contextlib.suppress(TypeError, ValueError):  # a damaged file is replaced
                    stored = Memory(**json.loads(self.activity.table.files.content(PATH) or b"{}"))
                    statements, *others = astuple(stored)
                    self._stored = Memory(list(map(float, statements)), *map(float, others))
        return self._stored

    def _remember(self, memory: Memory) -> None:
        if memory != self._stored:
            self._stored = memory
            with contextlib.suppress(OSError, RuntimeError, Failure):  # a full disk must not stop a cleanup
                owner.check_creates(self.activity.table.uri)
                self.activity.table.files.write(PATH, json.dumps(asdict(memory)).encode())
