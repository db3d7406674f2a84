"""Chooses what to do about the damaged fragments of a newest version."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from lance import LanceOperation
from lance.fragment import FragmentMetadata

from engine.damage.structure import File
from engine.damage.versions import Version
from engine.integrity import crash, miscopies, recovery, takeback
from engine.integrity.lineage import shared_rows
from engine.integrity.recovery import Recovery
from engine.integrity.survey import Survey, of
from engine.integrity.swap import Swap, towards
from engine.integrity.takeback import Write
from engine.lancelib import transactions
from engine.lancelib.history import SAME_ROWS
from engine.lancelib.staging import is_placeholder
from engine.report import Loss, counted, some
from engine.safety import compatibility

ROLLBACK, DROP = "rollback", "drop-fragments"
TAKE_BACK = "take-back"  # has no name for users: it is chosen where it loses least, unless they ask for another
TRIES = 64  # older versions, each without the damage that is known so far
BEARS_RENUMBERING = (15, 0)  # the first Lance that keeps working after an indexed fragment gets a new id
SETTLED_WEIGHT = 100  # rows of the last writes before a crash that one older row is worth


@dataclass
class Way:
    """One commit that makes the newest version whole."""

    strategy: str  # empty if nothing is lost
    operation: Callable[[], LanceOperation.BaseOperation]
    steps: list[tuple[str, str]]  # action and text
    loss: Loss = field(default_factory=Loss)
    settled_rows: int = 0  # lost rows that were in the table, maybe with other values, before the damaged commits
    needs_consent: bool = False  # even after a crash: it is not proven, or gives up more than the damaged commits
    base: Version | None = None  # of a rollback
    restores: Version | None = None  # the same, if it comes back with its indexes
    removed: list[int] = field(default_factory=list)  # fragments whose rows the indexes still have

    @property
    def losses(self) -> list[str]:
        """Return the texts of the steps that lose something."""
        return [text for action, text in self.steps if action != "recover_rows"]


class Rows:
    def __init__(self, survey: Survey, head: Version, mended: set[File]) -> None:
        self.survey, self.head, self.mended = survey, head, mended
        self.miscopies = [] if head.history.branch or any(map(survey.is_miscopied, mended)) else survey.miscopies
        found = {f.id: self._damaged(f) for f in head.fragments.values()}
        self.damage = {number: files for number, files in found.items() if files}
        self.recoveries: dict[int, list[Recovery]] = {}
        for number, files in self.damage.items():
            ways = [recovery.find(survey, head, head.fragments[number], file, mended) for file in files]
            if all(ways):
                self.recoveries[number] = list(filter(None, ways))
        self.lost = [head.fragments[number] for number in self.damage if number not in self.recoveries]
        self.lost_files = [file for f in self.lost for file in self.damage[f.id]]
        self.crashed = all(file.path in survey.past.crashed for file in self.lost_files) or self._looks_crashed()

    def _damaged(self, fragment: FragmentMetadata) -> list[File]:
        damaged = self.survey.damaged(self.survey.files_of(self.head, fragment))
        return [file for file in damaged if file not in self.mended and not self.survey.is_miscopied(file)]

    def ways(self) -> list[Way]:
        """Return the possible repairs, the one that loses least first."""
        if not self.lost:
            return [self._drop(None)]
        base = self._whole_version()
        if self._all_gone() and not (base and base.rows):
            return []
        found = [] if self._all_gone() else [self._drop(base)]
        found += [self._rollback(base)] if base else []
        # After a crash an application expects to lose its last writes, but no older rows.
        empty = all(self.survey.damages[file].problem == "empty" for file in self.lost_files)
        after_crash = self.crashed or (empty and self._unsynced())
        # A lost manifest may hide a compaction. Then the rows that seem to go are those that seem to come back.
        same_rows = base is not None and self._has_gap(base)
        far_back = base is not None and base.number + 1 not in self.head.history.manifests  # as a tag after a cleanup

        def cost(way: Way) -> tuple[int, int, int]:
            lost = way.loss.rows_lost - (way.loss.rows_returned if same_rows else 0)
            if way.strategy == DROP:
                harm = way.settled_rows * SETTLED_WEIGHT
            else:
                harm = min(way.loss.readable_rows_lost, max(lost, 0)) * (SETTLED_WEIGHT if far_back else 1)
            return harm if after_crash else 0, lost, way.settled_rows

        found.sort(key=cost)
        # A rollback that gives up only damaged commits does the same, and leaves the rows in their indexes.
        if found[0].strategy == ROLLBACK and not found[0].needs_consent:
            return found
        writes = self._writes() if not self.survey.options.strategy else []
        if not writes:
            return found
        back, best = self._take_back(base, writes), found[0].loss
        # It also drops the other damaged fragments, which may be large.
        is_worse = back.loss.rows_lost > best.rows_lost and back.loss.readable_rows_lost > best.readable_rows_lost
        return found if is_worse and found[0].strategy == ROLLBACK else [back, *found]

    def _writes(self) -> list[Write]:
        """Find the updates whose lost files cost fewer rows if they are taken back."""
        writes: list[Write] = []
        covered: set[int] = set()
        for fragment in self.lost:
            file = self.damage[fragment.id][0]
            if fragment.id in covered or file.kind != "data":
                continue
            write = takeback.find(self.survey, self.head, fragment, file, self.mended)
            if not write or fragment.id not in write.removed or write.removed & (covered | self.recoveries.keys()):
                continue
            loss = write.loss(self.head, set())
            if loss.rows_lost - loss.rows_returned < sum(f.num_rows for f in self.lost if f.id in write.removed):
                writes.append(write)
                covered |= write.removed
        return writes

    def _take_back(self, base: Version | None, writes: list[Write]) -> Way:
        way = self._drop(base, writes)
        way.strategy = TAKE_BACK
        way.needs_consent = True
        unreadable = {f.id for f in self.lost if not self._readable(f)}
        for write in writes:
            loss = write.loss(self.head, unreadable)
            way.steps.append((ROLLBACK, write.text(self.head, loss)))
            way.loss += loss
            way.removed += sorted(write.removed)
        return way

    def _since(self, base: Version) -> Sequence[Version] | None:
        """Return the later versions, unless one is missing."""
        return self.head.history.since(base.number, self.head.number)

    def _has_gap(self, base: Version) -> bool:
        later = self._since(base)
        return later is None or any(is_placeholder(v.manifest) or not v.transaction() for v in later)

    def _all_gone(self) -> bool:
        """Without any data file, a disk is more likely to be missing than the rows. A restored file counts."""
        files = [file for f in self.head.fragments.values() for file in self.head.data_files(f)]
        missing = {file for file in self.survey.damaged(files) if self.survey.damages[file].problem == "missing"}
        return set(files) <= missing - self.mended

    def _unsynced(self) -> bool:
        return crash.explains(self.survey, self.head.history, self.lost_files)

    def _all_destroyed(self, base: Version) -> bool:
        """Say whether each commit since a version has either changed no rows, or has a damaged file."""
        later = self._since(base)
        if later is None:
            return False
        for before, version in itertools.pairwise([base, *later]):
            kind = transactions.kind(version.transaction())
            if is_placeholder(version.manifest) or kind in SAME_ROWS:
                continue
            if kind == "Restore" or transactions.is_ours(version.manifest.transaction_file):
                return False  # it has brought older rows back, and written none that a crash could destroy
            if not self.survey.damaged(row_files(version) - row_files(before)):
                return False
        return True

    def _looks_crashed(self) -> bool:
        """Say whether the damage is what a power cut leaves: unsynced files, up to the very last write."""
        if not self._unsynced():
            return False
        survey, history = self.survey, self.head.history
        newest = history.manifests[max(history.manifests)]
        uses = [(file, number) for number, damaged in self.damage.items() for file in damaged]
        indexes = [(file, None) for s in self.head.segments for file in survey.damaged(survey.files_in(s))]
        last = max(history.first(file, number, self.head.number) for file, number in (*uses, *indexes))
        return last == self.head.number or bool(survey.damaged(filter(None, [newest, self.head.transaction_file()])))

    def _whole_version(self) -> Version | None:
        history = self.head.history
        known = ((file, f.id) for f in self.lost for file in self.damage[f.id] if file.kind != "blob")
        before = min(
            (history.first(file, number, self.head.number) for file, number in known), default=self.head.number
        )
        for version in itertools.islice(history.before(before), TRIES):
            if self.survey.is_sound(version, version.fragments.values(), self.mended):
                return version
        return None

    def _readable(self, fragment: FragmentMetadata) -> bool:
        files = self.head.data_files(fragment)
        return any(f not in self.damage.get(fragment.id, []) or self.survey.damages[f].decoded for f in files)

    def _only_rows(self, fragment: FragmentMetadata) -> frozenset[int] | None:
        """Return the offsets of the damaged rows, if the others can stay."""
        offsets = [self.survey.damages[file].offsets for file in self.damage[fragment.id]]
        return None if None in offsets else frozenset().union(*filter(None, offsets))

    def _is_append(self, fragment: FragmentMetadata) -> bool:
        history, file = self.head.history, self.head.data_files(fragment)[0]
        made = history.at(history.first(file, fragment.id, self.head.number))
        tx = made.transaction() if made else None
        if not tx or not (tx.read_version == 0 or isinstance(tx.operation, LanceOperation.Append)):
            return False
        # If the manifest that brought the file is gone, this is a later commit.
        return any(f.files[0].path == fragment.files[0].path for f in getattr(tx.operation, "fragments", []))

    def _drop(self, base: Version | None, writes: Sequence[Write] = ()) -> Way:
        """Drop the lost fragments, but for those of some writes, which are taken back."""
        lost = [f for f in self.lost if not any(f.id in write.removed for write in writes)]
        way = Way(DROP if lost else "", lambda: self._without(lost, writes), [])
        for miscopy in self.miscopies:
            text = f"take {counted(miscopy.rows, 'row')} back from version {miscopy.source.number}"
            way.steps.append(
                ("recover_rows", f"{text}; they move to the end of the table, and are indexed again later")
            )
            way.removed += sorted(miscopy.copies)
        if self.recoveries:
            sources = sorted({found.source.number for ways in self.recoveries.values() for found in ways})
            what = f"{fragments(list(self.recoveries))}{of(self.head.history)}"
            text = (
                f"write the damaged files of {what} again, from the same rows in version {some([*map(str, sources)])}"
            )
            doubt = max(found.doubt for ways in self.recoveries.values() for found in ways)
            if doubt:
                text += f"; that is not proven: {doubt}"
                way.needs_consent = True
            way.steps.append(("recover_rows", text))
        for fragment in lost:
            only = self._only_rows(fragment)
            rows = fragment.num_rows if only is None else len(only)
            way.loss += Loss(rows, rows if self._readable(fragment) else 0)
            if rows == fragment.num_rows:
                way.removed.append(fragment.id)
            if not self._is_append(fragment) or (base and fragment.id in base.fragments):
                way.settled_rows += rows
        if lost:
            partly = any(self._only_rows(f) is not None for f in lost)
            what = f"{'the damaged rows of ' if partly else ''}{fragments([f.id for f in lost])}"
            way.steps.append(("drop_fragments", f"drop {what}{of(self.head.history)}, which {way.loss}"))
        return way

    def _without(self, lost: list[FragmentMetadata], writes: Sequence[Write]) -> LanceOperation.BaseOperation:
        swap = Swap()
        miscopies.put_back(self.miscopies, self.head, swap)
        for number, ways in self.recoveries.items():
            fragment = self.head.fragments[number]
            for found in ways:
                fragment = found.apply(fragment)
            swap.changed.append(fragment)
        for write in writes:
            swap.removed += sorted(write.removed)
            swap.written += write.copy(self.head)
        for fragment in lost:
            only, opened = self._only_rows(fragment), self.head.ds.get_fragment(fragment.id)
            if only and opened and (rest := opened.delete_rows(sorted(only))):
                swap.changed.append(rest)
            else:
                swap.removed.append(fragment.id)
        return swap.operation(self.head)

    def _rollback(self, base: Version) -> Way:
        head = self.head
        shared, patched = shared_rows(base, head)
        kept = sum(shared.values())
        readable = sum(f.num_rows - shared[f.id] for f in head.fragments.values() if self._readable(f))
        loss = Loss(head.rows - kept, readable, base.rows - kept)
        written = [
            file
            for number, then in base.fragments.items()
            if shared.get(number)
            for file in {*head.data_files(head.fragments[number])} - {*base.data_files(then)}
        ]
        replaced = bool(self._kinds_since(base) & {"Overwrite", "Restore", ""})  # with the metadata of their rows
        same_metadata = base.manifest.schema_metadata == head.manifest.schema_metadata
        same_schema = base.ds.lance_schema == head.ds.lance_schema and (same_metadata or not replaced)
        text = f"go back to version {base.number}{of(head.history)}, which {loss}"
        if loss.rows_lost and loss.rows_returned and self._has_gap(base):
            text += "; these may be the same rows, since a commit in between is unknown"
        if written or patched or not same_schema:
            text += "; columns that were added or rewritten since are as they were then"
        way = Way(ROLLBACK, lambda: LanceOperation.Restore(base.number), [], loss, base=base)
        way.needs_consent = any(file not in self.survey.damages for file in written) or not self._all_destroyed(base)
        then = {s.name for s in base.segments}
        now = {s.name for s in head.segments}
        swap = towards(base, head, indexed_alike=base.segments == head.segments)
        if same_schema and then <= now and self._indexes_bear(swap, then, now):
            way.operation = lambda: swap.operation(head)
            way.removed = swap.removed
            if swap.added and head.segments:
                unindexed = sum(f.num_rows for _, f in swap.added)
                text += f"; {counted(unindexed, 'row')} will be unindexed until an optimize"
        else:
            way.restores = base
            text += "; the indexes are as they were then, and applications must open the table again"
            if now - then:
                text += f"; {some(sorted(now - then))} must then be created again"
                way.needs_consent = True
            configured = not same_metadata and "UpdateConfig" in self._kinds_since(base)
            if configured or (base.ds.config(), base.ds.metadata) != (head.ds.config(), head.ds.metadata):
                text += "; the table's config and metadata have changed since, and must then be set again"
                way.needs_consent = True
        way.steps.append((ROLLBACK, text))
        return way

    def _kinds_since(self, base: Version) -> set[str]:
        """Name the operations of the later commits. An unknown one has an empty name."""
        later = self._since(base)
        return {""} if later is None else {transactions.kind(version.transaction()) for version in later}

    def _indexes_bear(self, swap: Swap, then: set[str], now: set[str]) -> bool:
        """Say whether a swap suits the indexes. Else the rollback is Lance's restore, which open handles notice."""
        if self.head.ds.has_stable_row_ids and now:  # an index would find the rows of a renumbered fragment twice
            return False
        # Once an indexed fragment is renumbered, searches, upserts or the next optimize fail in several older releases.
        older = compatibility.reader(self.survey.job.request) < BEARS_RENUMBERING
        return not (older and swap.added and now and now == then)


def row_files(version: Version) -> set[File]:
    return {file for fragment in version.fragments.values() for file in version.files_of(fragment)}


def fragments(numbers: list[int]) -> str:
    listed = some([str(number) for number in numbers], 8)
    return f"fragment {listed}" if len(numbers) == 1 else f"{counted(len(numbers), 'fragment')} ({listed})"
