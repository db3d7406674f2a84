"""Tells from the times of a writer's commits when it is likely to pause. Time is an argument.

A statement leaves no trace while it computes, so the gap before its commit may be work, a pause, or a pause and then
work. Each past gap closes the part of the present one in which a statement like that would be running.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

# All times are seconds.
LONGEST = 7200.0  # that a batch statement is expected to compute unseen
SHORTEST_PAUSE = 30.0  # a shorter gap is taken for work
STOPPED = 120.0  # of silence at least, after which a writer without pauses has stopped
LONGEST_RETRIED = 40.0  # that a write of a retrying client is expected to take unseen
MARGIN = 1.5  # times as long as an earlier one, a statement may take
CONTRAST = 3  # times as long as any statement, a gap has a pause in it
RECURRING = 2  # pauses make a rhythm
ROOM = 3.0  # that a pause has for our commit at least
HOUR = 3600
JITTER, DRIFT = 0.25, 0.02  # of a schedule's period: by how much one gap may miss it, and their mean


@dataclass(frozen=True)
class Rhythm:
    """When a statement may be running, in seconds since the writer's last commit."""

    last: float = 0
    closed: tuple[tuple[float, float], ...] = ()
    pauses: bool = True  # or only the writer's end opens a window
    gap: float = 0  # the usual one, for messages

    def window(self, now: float) -> tuple[float, float]:
        """Return when the present or the next window for a commit opens and closes, unless the writer commits first."""
        opens = max(now - self.last, 0)
        for begin, end in sorted(self.closed):
            if opens < begin:
                return self.last + opens, self.last + begin
            opens = max(opens, end)
        return self.last + opens, math.inf


def of_batches(commits: Sequence[float], lead: float = 0, longest_seen: float = 0) -> Rhythm:
    """Describe a writer that never retries.

    `lead` is the most that its first statement can have taken, and `longest_seen` what one has provably taken.
    """
    gaps = gaps_of(commits)
    shortest = shortest_pause(gaps, longest_seen)
    work = [gap for gap in gaps if gap < shortest]
    pauses = [gap for gap in gaps if gap >= shortest]
    longest = max([longest_seen, *work])
    if len(pauses) < RECURRING:
        unseen = max(longest, 0 if work else min([lead, *gaps[-1:]]))
        stopped = max(STOPPED, min(2 * unseen, LONGEST), 2 * longest_seen)
        return Rhythm(commits[-1], ((0, stopped),), pauses=False, gap=median(work or [unseen]))
    *earlier, present = map(len, bursts(commits, shortest))
    opens = MARGIN * longest
    if present < min(earlier[1:]):  # the job has not made all its usual commits
        opens = max(2 * opens, STOPPED)
    closed = [(0.0, opens)]
    for gap in pauses:
        resumes = max(gap - max(min(gap / 2, LONGEST), MARGIN * longest_seen), MARGIN * longest + ROOM)
        closed.append((resumes, max(gap + min(gap, LONGEST), STOPPED)))
    return Rhythm(commits[-1], tuple(closed), gap=median(pauses))


def shortest_pause(gaps: Sequence[float], longest_seen: float) -> float:
    """Return the length from which a gap has a pause in it."""
    least = max(SHORTEST_PAUSE, CONTRAST * longest_seen)
    ordered = sorted(gaps)
    for at in range(len(ordered) - RECURRING, 0, -1):
        if ordered[at] >= max(least, CONTRAST * ordered[at - 1]):
            return min(ordered[at], max(LONGEST, least))
    if is_scheduled(gaps) and ordered[0] >= MARGIN * longest_seen:
        return ordered[0]
    return max(LONGEST, least)


def is_scheduled(gaps: Sequence[float]) -> bool:
    """Say whether commits keep to the clock, as those of cron do. Statements that follow each other drift."""
    if len(gaps) <= RECURRING:
        return False
    mean = sum(gaps) / len(gaps)
    period = round(mean / HOUR) * HOUR if mean > HOUR else round(mean / 60) * 60
    if not period or (HOUR % period and period % HOUR):
        return False
    return abs(mean - period) <= DRIFT * period and all(abs(gap - period) <= JITTER * period for gap in gaps)


def gaps_of(commits: Sequence[float]) -> list[float]:
    return [later - earlier for earlier, later in itertools.pairwise(commits)]


def bursts(commits: Sequence[float], shortest: float) -> list[list[float]]:
    """Return the commits between each two pauses, with those before the first and after the last."""
    found = [[commits[0]]]
    for earlier, later in itertools.pairwise(commits):
        if later - earlier >= shortest:
            found.append([])
        found[-1].append(later)
    return found


def false_pause(commits: Sequence[float], compactions: Sequence[float], longest_seen: float) -> float:
    """Return the length of what has passed for a pause and is a statement, or 0.

    A long statement that always follows a short one looks like a pause, until a compaction fails it. Its commit is then
    missing from a burst. Jobs also fail by themselves, so that must be the rule after a compaction.
    """
    gaps = gaps_of(commits)
    shortest = shortest_pause(gaps, longest_seen)
    sizes: dict[bool, list[int]] = {False: [], True: []}  # of the complete bursts, by whether they follow a compaction
    for before, burst in itertools.pairwise(bursts(commits, shortest)[:-1]):
        sizes[any(before[-1] < at < burst[0] for at in compactions)].append(len(burst))
    usual = set(sizes[False])
    if len(usual) != 1 or 2 * sum(size < min(usual) for size in sizes[True]) <= len(sizes[True]):
        return 0
    return median(gap for gap in gaps if gap >= shortest)


def of_retried(commits: Sequence[float], most: float) -> Rhythm:
    """Describe a writer that retries, and whose writes have taken `most` seconds or any shorter time."""
    took = 1.25 * most if most <= LONGEST_RETRIED else min(most / 2, LONGEST_RETRIED)
    gaps = gaps_of(commits) or [min(most, LONGEST_RETRIED)]
    closed = []
    for gap in gaps:
        resumes = gap - took if len(commits) > 1 else 0
        closed.append((resumes if resumes >= ROOM else 0, gap + min((MARGIN - 1) * gap, LONGEST_RETRIED)))
    return Rhythm(commits[-1], tuple(closed), pauses=min(closed)[0] > 0, gap=median(gaps))
