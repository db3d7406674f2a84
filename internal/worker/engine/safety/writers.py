"""Answers "may this commit land now?" for each commit that moves or removes rows, and so could fail another's write.

It may not under a hold, while a living writer has uncommitted files, or, if nobody has asked for it just now, outside
the pauses of a writer that cannot retry in time. A short wait is sat out; a longer one postpones the job.
"""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Iterator
from dataclasses import dataclass

from engine.job import Job
from engine.lancelib.files import Entry
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome
from engine.request import Interruption
from engine.safety import holds, rhythm, uncommitted
from engine.safety.activity import Activity, Kind
from engine.safety.statements import Statements, Writer
from engine.safety.uncommitted import Uncommitted, is_data, is_temporary

PATIENCE, POLL = 3.0, 0.1  # seconds; an ordinary write commits within the first
LONG_WAIT = 50  # times that patience, for a pause; a job that has worked for longer waits as long again
PAUSE_POLL = 1.0  # seconds
APPENDS = 32  # the newest, which tell how long one takes
FRESH = 0.5  # seconds for which a listing counts
REST = 10  # or so many times as long as it took, unless the table has a batch writer


class Postponed(Failure):
    """Ends a job, or the rest of it, for the sake of another writer."""

    def __init__(self, why: Message) -> None:
        super().__init__(Outcome.CONFLICT, why.after("postponed: "))


@dataclass(frozen=True)
class Obstacle:
    why: Message
    ends: float = math.inf  # seconds from now, at the earliest
    file: str = ""  # that is not committed
    after: float = 0  # the last commit of a writer without pauses, whose end is awaited
    patient: bool = False  # its end is worth a long wait
    recurs: bool = False  # it is followed by pauses
    is_hold: bool = False


def of(job: Job) -> Writers:
    job.writers = job.writers or Writers(job)
    return job.writers


class Writers:
    """Watches a table's other writers during one job."""

    def __init__(self, job: Job) -> None:
        self.job = job
        self._activity = Activity(job.main)
        self._statements = Statements(self._activity)
        self._uncommitted = Uncommitted(self._activity, job.own, job.interrupted)
        self._reading: tuple[float, Message] | None = None
        self._awaited: set[str] = set()  # deletion files
        self.paused = 0.0  # seconds for which the job has waited for pauses
        self.held: Message | None = None  # names the hold that has postponed the job, or a part of it
        self.commit_lock = holds.CommitLock(job.main)
        self.clear_until = -math.inf  # by the monotonic clock
        self._foreseen_until = -math.inf

    def foresee(self) -> None:
        """Postpone work whose commit could not land. Work need not wait for a pause that is going to come."""
        if time.monotonic() >= max(self.clear_until, self._foreseen_until):
            self.wait(committing=False)

    def wait(self, *, committing: bool) -> bool:
        """Return once nothing is in the way, and say whether that took long. For a commit, its lock then stands."""
        began = time.monotonic()
        limit = began + max(LONG_WAIT * PATIENCE, began - self.job.began if PATIENCE else 0)
        last: Obstacle | None = None
        since = began  # when the present file was first seen
        while True:
            if committing:
                self.commit_lock.take()
            looked = time.monotonic()
            obstacle = self._look(begins_commit=committing and not last)
            if not obstacle:
                return last is not None and looked - began >= PATIENCE
            self.commit_lock.release()
            if obstacle.is_hold:
                self.held = obstacle.why
            now = time.monotonic()
            if now + obstacle.ends >= limit:
                raise Postponed(obstacle.why)
            if obstacle.recurs and not committing:
                return False
            if last and last.after and obstacle.after != last.after and not obstacle.recurs:
                raise Postponed(last.why)  # the writer has gone on without a pause
            if not last or obstacle.file != last.file:
                since = now
            elif not obstacle.patient and looked >= since + PATIENCE:
                raise Postponed(obstacle.why)
            last = obstacle
            if obstacle.patient:
                self.job.supervisor.progress("waiting for a writer")
                time.sleep(max(POLL, min(obstacle.ends or PAUSE_POLL, PAUSE_POLL)))
            else:
                time.sleep(max(looked + POLL - now, 0))
            self.paused += 0 if obstacle.file else time.monotonic() - looked

    def check_holds(self) -> None:
        """Postpone a job on a table that is held."""
        if holds.any_file(self.job.main):
            files = holds.listed(self.job.main)
            if holder := holds.holder(self.job.main, files, time.time() + self.commit_lock.skew(files)):
                self.held = held_by(holder)
                raise Postponed(self.held)

    def reading_since(self) -> tuple[float, Message] | None:
        """Return from when on a running statement may have read its version, which its commit needs, and why."""
        self._look()
        return self._reading

    def _look(self, *, begins_commit: bool = False) -> Obstacle | None:
        activity = self._activity
        began = time.monotonic()
        self.clear_until = self._foreseen_until = -math.inf
        self._reading = None
        activity.update()
        now = time.time() + self.commit_lock.skew(activity.files)
        self.commit_lock.sweep(activity.files)
        if holder := holds.holder(activity.table, activity.files, now):
            return Obstacle(held_by(holder), is_hold=True)
        if copied := self._uncommitted.being_copied(now):
            return Obstacle(preparing(copied))
        writer = self._statements.writer(now)
        is_batch = writer is not None and writer.is_batch
        if not self.job.request.others.unattended or (writer and self._is_announced(writer)):
            writer = None
        files = self._uncommitted.find(now, PATIENCE, beside_batches=is_batch)
        if begins_commit:  # the young ones too must be seen to land, since a statement's would be ignored silently
            self._awaited = {file.path for file in files if file.path.startswith("_deletions/")}
        if file := next((file for file in files if not self._is_about_to_land(file, now)), None):
            self._reading = (self._activity.begun(file) - uncommitted.SILENCE, preparing(file.path))
            recurs = writer is not None and writer.rhythm.pauses and now - file.modified < writer.rhythm.gap
            patient = recurs or (is_temporary(file) and self.job.request.others.unattended)
            return Obstacle(preparing(file.path), 0, file.path, patient=patient, recurs=recurs)
        opens, closes = writer.rhythm.window(now) if writer else (now, math.inf)
        if writer and opens > now + POLL:
            obstacle = between_pauses(writer, opens, now)
            self._reading = (writer.rhythm.last, obstacle.why) if is_batch else None
            return obstacle
        fresh = FRESH if is_batch else max(FRESH, REST * activity.listing_took)
        ended = time.monotonic()
        self.clear_until = ended + min(fresh, closes - now)
        self._foreseen_until = ended + REST * (ended - began)  # a forecast only spares work, so it must cost little
        return None

    def _is_announced(self, writer: Writer) -> bool:
        """Say whether the writer's last commit was made under a hold. Then it will take one again."""
        began, ended = self.job.request.others.held_ms
        spans = [(began / 1000, ended / 1000), holds.last(self._activity.table, self._activity.files)]
        return any(start - 1 <= writer.rhythm.last <= end + 1 for start, end in spans)

    def _is_about_to_land(self, file: Entry, now: float) -> bool:
        """A table that never rests always has such a file. Its writer retries, or only appends."""
        activity = self._activity
        begun = activity.begun(file)
        if file.path.startswith("_indices/") or file.path in self._awaited:
            return False
        is_young = min(begun, activity.last(Kind.UPDATE, Kind.DELETE)) > now - PATIENCE
        if not is_data(file):
            return is_young
        if not is_young:
            longest = max(map(activity.took, activity.of(Kind.APPEND)[-APPENDS:]), default=0)
            is_young = min(begun, activity.last(Kind.APPEND)) > now - PATIENCE - rhythm.MARGIN * longest
        return is_young and not self._uncommitted.adds_columns(file)


class Clearance:
    """The right to make one commit. No hold is granted while it lasts."""

    def __init__(self, job: Job, *, only_holds: bool) -> None:
        self._writers = of(job)
        self._only_holds = only_holds
        self.in_doubt = False  # the commit may still land

    def is_fresh(self) -> bool:
        return self._writers.commit_lock.stands() and (self._only_holds or time.monotonic() < self._writers.clear_until)

    def require(self) -> bool:
        """Return once the commit may land, and say whether that took so long that it outdates all other checks."""
        writers = self._writers
        if self.is_fresh():
            return False
        if not self._only_holds:
            return writers.wait(committing=True)
        writers.commit_lock.take()
        writers.check_holds()
        return False


@contextlib.contextmanager
def clearance(job: Job, *, only_holds: bool = False) -> Iterator[Clearance]:
    """A cleanup moves no row, and a damaged table fails its writers anyway, so those wait only for holds."""
    commit_lock = of(job).commit_lock
    is_nested = commit_lock.stands()
    granted = Clearance(job, only_holds=only_holds)
    try:
        yield granted
    finally:
        if not is_nested:
            commit_lock.release(in_doubt=granted.in_doubt)


@contextlib.contextmanager
def unnamed_indexes(job: Job) -> Iterator[None]:
    """Have Lance write segments whose ids it does not tell. After a failure they must not pass for another writer's."""
    began = time.time()
    try:
        yield
    except BaseException:
        job.interrupted.append(Interruption(int(1000 * began), int(1000 * time.time()), data=False))
        raise


def held_by(holder: str) -> Message:
    return Message(Reason.TABLE_BUSY, f"the table is held by {holder}")


def preparing(path: str) -> Message:
    return Message(Reason.TABLE_BUSY, f"somebody is preparing a commit, which would fail; {path} is not committed yet")


def between_pauses(writer: Writer, opens: float, now: float) -> Obstacle:
    known = writer.rhythm
    state = "is not in a pause" if known.pauses else "has shown no regular pause"
    why = Message(
        Reason.TABLE_BUSY,
        f"{writer.name} {state}, and a commit could fail its next statement",
        "compact the table between its statements, with table compact --wait, or run the writer under a hold",
        lancemaster("hold", TABLE, "--", "COMMAND"),
    )
    if writer.is_new:
        return Obstacle(why, POLL, patient=True, recurs=True)
    if not known.pauses:
        return Obstacle(why, opens - now, after=known.last, patient=True)
    next_commit = known.last + known.gap  # a pause follows that
    return Obstacle(why, max(min(opens, next_commit) - now, 0), patient=True, recurs=True)
