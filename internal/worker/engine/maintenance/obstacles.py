"""Finds out which fragments keep a group from being rewritten, so that the others still are."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from lance import LanceDataset

from engine.damage import gates, misread
from engine.damage.archive import Archive
from engine.damage.versions import History, Roots
from engine.failures import PROVIDE_DICTIONARY
from engine.job import Job
from engine.lancelib import errors
from engine.message import TABLE, Message, Reason, lancemaster
from engine.readback.indexes import WrongAnswersError
from engine.readback.rewrites import WrongRowsError
from engine.report import some

Runs = list[list[int]]  # of neighbouring fragments
Trial = Callable[[list[int]], WrongRowsError | None]  # rewrites some fragments, and returns why that has failed
SHOWN = 3  # causes
NEWER_LANCE = "upgrade lancemaster once it has a newer Lance"


class Obstacles:
    """The fragments that a job leaves out, since their rewrite fails or would change an answer."""

    def __init__(self) -> None:
        self.archive = Archive()
        self._causes: dict[str, tuple[Message, set[int]]] = {}  # by their text, without the numbers in it

    def unreadable(self, job: Job, ds: LanceDataset, chosen: set[int]) -> set[int]:
        """Return those of the chosen fragments whose files are archived, or would be read wrongly."""
        archived = gates.check_compaction(job, ds, chosen, self.archive)
        version = History(Roots(job.table)).at(ds.version) if misread.is_possible(ds) else None
        if not version:
            return archived
        online = [f for f in version.fragments.values() if f.id in chosen - archived]
        wrong, what = misread.fragments(version, online, ds.lance_schema.fields())
        self._add(
            wrong, Message(Reason.NOT_COMPACTABLE, f"cannot be rewritten: our Lance misreads {what}", NEWER_LANCE)
        )
        return archived | wrong

    def add_index(self, error: WrongAnswersError, fragments: set[int]) -> None:
        what = f"cannot be rewritten, since {error.index or 'an index'} would not survive that: {error}"
        rebuild = lancemaster("index", "create", TABLE, "COLUMN", "--name", error.index or "NAME", "--replace")
        if errors.says(errors.first_cause(error), errors.NO_DICTIONARY):
            self._add(fragments, Message(Reason.NOT_COMPACTABLE, what, PROVIDE_DICTIONARY))
        elif not self.archive.is_cause_of(error):
            self._add(fragments, Message(Reason.NOT_COMPACTABLE, what, "rebuild that index with", rebuild))

    def divide(self, group: list[int], why: WrongRowsError, trial: Trial) -> Runs:
        """Return the runs of a failed group that are worth another try.

        Each is shorter than the group, since halving ends at a fragment that fails alone, or at two halves that fail
        only together.
        """
        if len(group) == 1:
            cure = f"delete those rows and insert them again, or {NEWER_LANCE}"
            if not self.archive.is_cause_of(why):
                self._add(group, Message(Reason.NOT_COMPACTABLE, f"cannot be rewritten: {why}", cure))
            return [[], []]
        first, second = group[: len(group) // 2], group[len(group) // 2 :]
        left, right = (self.divide(half, own, trial) if (own := trial(half)) else [half] for half in (first, second))
        if (left, right) == ([first], [second]):
            what = f"cannot be merged with the rows before: {why}"
            self._add(second[:1], Message(Reason.NOT_COMPACTABLE, what, NEWER_LANCE))
            return [first, second]
        return [*left[:-1], left[-1] + right[0], *right[1:]]

    def _add(self, fragments: Iterable[int], why: Message) -> None:
        self._causes.setdefault(re.sub(r"\d+", "", why.detail), (why, set()))[1].update(fragments)

    def notices(self) -> list[Message]:
        found = [why.after(f"{named(ids)} ") for why, ids in self._causes.values() if ids]
        return found[:SHOWN] + self.archive.notes("some fragments stay, since ")


def named(ids: set[int]) -> str:
    return f"fragment{'s' if len(ids) > 1 else ''} {some([str(number) for number in sorted(ids)])}"
