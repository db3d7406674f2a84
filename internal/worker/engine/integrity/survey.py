"""Looks for the damaged files of a table. It writes nothing."""

from __future__ import annotations

import math
import time
from collections.abc import Container, Iterable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from lance.fragment import FragmentMetadata

from engine.damage import refs
from engine.damage.archive import Archive
from engine.damage.reading import Reader, check_file
from engine.damage.structure import CorruptError, Damage, File, inspect, unlisted_files
from engine.damage.versions import History, Roots, Segment, Version, is_newer
from engine.integrity import harms, layouts, lockout, miscopies
from engine.integrity.backups import Backups
from engine.integrity.manifests import Manifests
from engine.integrity.miscopies import Miscopy
from engine.integrity.probes import probe
from engine.integrity.record import Past
from engine.integrity.relatives import Relatives
from engine.integrity.window import Window
from engine.job import Job
from engine.lancelib import disk, late, manifest
from engine.lancelib.descriptions import type_of
from engine.lancelib.fields import has_blobs
from engine.lancelib.files import LocalStore
from engine.lancelib.staging import is_placeholder
from engine.message import Message, Reason, note
from engine.outcome import Failure, Outcome
from engine.report import counted, some
from engine.request import Options
from engine.safety.diskwatch import open_elsewhere

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

# Each manifest lists all fragments, so the history grows with the square of the commits. It is followed until so many
# fragments were seen, where each version counts for some more.
HISTORY, PER_VERSION = 150_000, 100
COMPARED = 256 << 20  # bytes of compacted fragments, unless all data is read
HINTED = 1000  # missing manifests that a version hint can stand for
QUIET = 2.0  # seconds that a damaged file must have been left alone


@dataclass(frozen=True)
class Use:
    """The newest version that needs a file, and what for."""

    history: History
    version: int = 0
    fragment: int | None = None
    index: str = ""
    current: bool = True


class Survey:
    def __init__(self, job: Job, options: Options) -> None:
        self.job, self.options = job, options
        self.roots = Roots(job.table)
        self.refs = job.table.bounded(lambda: refs.read_all(self.roots.own))  # before the versions that they name
        branches = [ref for ref in self.refs if ref.file.kind == "branch"]
        self.histories = [History(self.roots), *(History(self.roots, ref.name) for ref in branches)]
        self.closed = {ref.name for ref in branches if ref.damage}  # Lance opens no version of these
        self.heads: dict[History, Version] = {}  # the newest versions with whole manifests
        self.uses: dict[File, Use] = {}
        self.damages: dict[File, Damage] = {}
        self.blobs: dict[tuple[History, int], list[File]] = {}  # by fragment of the newest version
        self.notes: list[Message] = []
        self.archive = Archive()
        self.backups = Backups(job, options.copy, self.notes)
        self.relatives = Relatives(self.histories, self.refs, job.request.keep_versions)
        self.past = Past.of(self.roots.own)
        self.manifests: dict[History, Manifests] = {}
        self.incomplete: dict[File, Version] = {}  # newest versions that any commit of Lance mends, by their manifests
        self.emptied: list[str] = []  # ids of index segments
        self.newer_writer = False  # it may have used encodings that this pylance lacks
        self.late: list[late.Delete] = []  # of the main branch
        self.late_marks = set(self.roots.own.under(late.FOLDER))
        self.miscopies: list[Miscopy] = []  # of the main branch, whose sources can return
        self._replacing: list[int] = []  # the versions of the main branch that have replaced fragments
        self._finder = late.Finder(self.roots.own)
        self._fragment_ids: dict[int, frozenset[int]] = {}  # by version of the main branch
        self.bytes_read = self.bytes_in_all = self.read_next = self._wanted = 0
        self._inspected: set[File] = set()
        self._listings: dict[File, list[File]] = {}
        self._segment_files: dict[File, dict[File, None]] = {}
        self._readers: dict[History, Reader] = {}

    def run(self, known: Container[File] = ()) -> Survey:
        """The known files were damaged a moment ago, so there is no writer to wait for."""
        for history in self.histories:
            history.manifests |= self.backups.uncopied(history)
        if not self.histories[0].manifests and not self.histories[0].hint:
            return self._without_manifests()
        for history in self.histories:
            if history.branch in self.closed:
                self._leave_out(f"the versions{of(history)} can be checked once its own file is repaired")
                continue
            if refs.is_escaped(history):
                self._leave_out(f"the versions{of(history)} are in a folder that only an older Lance finds")
                continue
            self._check_manifests(history)
            self._follow_history(history)
            self._rewrite_manifests(history)
        self._find_late_deletes()
        self._check_refs()
        self._check(self.uses, "checking files")
        for head in self.heads.values():
            self._check_compactions(head)
            with self.archive.skipping():
                self._check_layouts(head)
            self._check_blobs(head)
            self._note_emptied(head)
            self._query_doubtful(head)
            self._check_optimized(head)
            self._spare_ignored(head)
            if any(segment.name == "__lance_mem_wal" for segment in head.segments):
                self._leave_out(f"the files of the MemWAL{of(head.history)} were not checked")
        self._read()
        self._check_recall()
        self.notes[:0] = self.archive.notes("not all was checked, since ")
        self._settle(QUIET if any(file not in known for file in self.damages) else 0)
        return self

    def _without_manifests(self) -> Survey:
        """Report a folder that applications take for a table, and fail to open."""
        folder = disk.local(self.roots.own.uri)
        if not folder or folder.suffix != ".lance" or not folder.is_dir():
            self.job.table.open()  # says why
            raise being_written("_versions")
        file = File(self.roots.own.uri, "_versions", "manifest")
        self.uses[file] = Use(self.histories[0])
        self.damages[file] = Damage("missing", "the folder has no manifest, so it does not open as a table")
        return self

    def has_version(self, branch: str, number: int) -> bool:
        """Say whether a version will be there as it was."""
        for history in self.histories:
            if history.branch == branch and number in history.whole:
                return (branch, number) not in self.relatives.inexact
        return False

    def damaged(self, files: Iterable[File]) -> list[File]:
        return [file for file in files if file in self.damages]

    def files_of(self, head: Version, fragment: FragmentMetadata) -> list[File]:
        return head.files_of(fragment) + self.blobs.get((head.history, fragment.id), [])

    def files_in(self, segment: Segment) -> list[File]:
        """Return the files of an index segment, and its folder, which stands for the segment as a whole."""
        folder = segment.folder
        if not segment.listed and folder not in self._listings:
            self._listings[folder] = unlisted_files(self.roots[folder.root], folder)
            if segment.fragments and not self._listings[folder] and not segment.is_system:
                self.damages[folder] = Damage("missing", "it has no files")
        self._inspected.add(folder)
        # A commit may list a folder again, and leave out a missing file. So the lists of all versions count.
        files = self._segment_files.setdefault(folder, {})
        files |= dict.fromkeys(segment.listed or self._listings[folder])
        return [*files, folder]

    def is_sound(self, version: Version, fragments: Iterable[FragmentMetadata], mended: set[File]) -> bool:
        """Say whether fragments of an older version can stand in, given that some files will be mended."""
        head, wanted = self.heads[version.history], list(fragments)
        files = [file for fragment in wanted for file in version.files_of(fragment)]
        for fragment in wanted:
            for file in version.files_of(fragment):
                self.uses.setdefault(file, Use(version.history, version.number, fragment.id, current=False))
        self._check(files)
        shared = [file for f in wanted if f.id in head.fragments for file in self.files_of(head, head.fragments[f.id])]
        if set(self.damaged([*files, *(file for file in shared if file.kind == "blob")])) - mended:
            return False
        unread = [
            f for f in wanted if not {*version.data_files(f)} <= {*shared} and not mended & {*version.files_of(f)}
        ]
        return not Reader(version).check(unread)

    def _check(self, files: Iterable[File], stage: str = "") -> None:
        new = [file for file in files if file not in self._inspected]
        self._inspected.update(new)
        for root in {file.root for file in new} - {self.roots.own.uri}:
            self._check_base(root)
        found = self.roots.own.each(new, lambda file: self.archive.inspect(self.roots[file.root], file))
        for done, damage in enumerate(found):
            if stage:
                self.job.supervisor.progress(stage, done, len(new), "files")
            if damage:
                self.damages[new[done]] = damage

    def _leave_out(self, what: str) -> None:
        self.notes.append(note(Reason.NOT_CHECKED, what))

    def _check_base(self, root: str) -> None:
        folder = disk.local(root)
        if folder and folder.is_absolute() and not folder.is_dir():  # Roots says why a relative one was not found
            why = f"the table has files in {root}, which is not there"
            raise Failure(Outcome.UNREACHABLE, why).then("make it available here")

    def _check_manifests(self, history: History) -> None:
        """Check the footer of each manifest, and find the newest version that opens."""
        newest = max(history.manifests, default=0)
        model = (
            history.manifests[newest].path if newest else f"{history.prefix}_versions/{manifest.LAST_VERSION}.manifest"
        )
        for number in range(max(newest, history.hint - HINTED) + 1, history.hint + 1):
            history.manifests[number] = File(self.roots.own.uri, manifest.path_like(model, number), "manifest")
        self.uses |= {file: Use(history, number) for number, file in history.manifests.items()}
        self._check(history.manifests.values(), "reading versions")
        history.whole = sorted(number for number, file in history.manifests.items() if file not in self.damages)
        for number in sorted(history.manifests, reverse=True):
            if history not in self.heads and number in history.whole and (version := self._open(history, number)):
                self.heads[history] = version

    def _open(self, history: History, number: int) -> Version | None:
        try:
            return history.open(number)
        except CorruptError as error:
            self.damages[history.manifests[number]] = error.damage()
            history.whole.remove(number)
        return None

    def _rewrite_manifests(self, history: History) -> None:
        """Go on with the versions that the branch has once its damaged manifests are replaced."""
        manifests = self.manifests[history] = Manifests(self.job, history, self.damages, self.backups, self.relatives)
        manifests.plan({file.path for file in self.uses} | self.past.abandoned)
        head = self.heads.get(history)
        if head and head.number == max(history.manifests) and (symptom := lockout.symptom(self.job, head)):
            if cured := lockout.cure(self.job, head):
                self.damages[history.manifests[head.number]] = Damage("corrupt", symptom, decoded=True)
                manifests.rewritten[head.number] = cured
            else:
                cure = "upgrade the application, or drop the table's scalar indexes"
                self.notes.append(note(Reason.LOCKED_OUT, symptom, cure))
        if not history.staged:
            return
        for file, use in self.uses.items():
            if use.history is history and file.kind != "manifest":
                self.uses[file] = replace(use, current=False)
        self.heads[history] = history.newest()
        self._follow_history(history)

    def _follow_history(self, history: History) -> None:
        tagged = {ref.target[1] for ref in self.refs if ref.file.kind == "tag" and ref.target[0] == history.branch}
        pointed_out = late.pending_versions(self.late_marks)
        tagged |= pointed_out | {number - 1 for number in pointed_out}
        seen, skipped = 0, []
        known: dict[int, FragmentMetadata] = {}
        for done, number in enumerate(history.whole[::-1]):
            if seen > HISTORY and number not in tagged:
                skipped.append(number)
                continue
            self.job.supervisor.progress("reading versions", done, len(history.whole), "versions")
            if version := self._open(history, number):
                self._note_uses(version, known)
                replaced = known.keys() - version.fragments.keys() and version.fragments.keys() - known.keys()
                known = version.fragments
                if not history.branch:
                    self._replacing += [number + 1] if replaced else []
                    self._finder.see(version.manifest)
                    self._fragment_ids[number] = frozenset(known)
                seen += len(known) + PER_VERSION
        if head := self.heads.get(history):
            self._note_uses(head, head.fragments)  # with the index files that only older versions list
        if skipped:
            self._leave_out(
                f"of the {counted(len(skipped), 'version')} up to {skipped[0]}{of(history)}, only the "
                "manifests' footers and the files that later versions have were checked"
            )

    def _find_late_deletes(self) -> None:
        ids = self._fragment_ids
        self.late = self._finder.ignored(lambda version, fragment: version in ids and fragment not in ids[version])

    def _note_uses(self, version: Version, known: dict[int, FragmentMetadata]) -> None:
        use = Use(version.history, version.number, current=version.number == self.heads[version.history].number)
        self.newer_writer |= is_newer(version.manifest.writer)
        needed = [
            (file, replace(use, fragment=f.id))
            for f in version.fragments.values()
            if known.get(f.id) is not f
            for file in version.files_of(f)
        ]
        needed += [(file, replace(use, index=s.name)) for s in version.segments for file in self.files_in(s)]
        unwritten = version.number in version.history.staged and is_placeholder(version.manifest)
        transaction = version.transaction_file()
        if transaction and not unwritten and (use.current or not self._is_cleaned_up(version, transaction)):
            needed.append((transaction, replace(use, current=False)))
        for file, what in needed:
            if file not in self.uses or (what.current and not self.uses[file].current):
                self.uses[file] = what

    def _is_cleaned_up(self, version: Version, transaction: File) -> bool:
        """Lance 7 deletes the transaction file of a version that it keeps for a branch. The manifest has a copy."""
        forks = self.relatives.branches_at(version.history, version.number)
        return bool(forks and version.manifest.inline_transaction()) and not self.roots.own.contains(transaction.path)

    def _check_refs(self) -> None:
        histories = {history.branch: history for history in self.histories}
        for ref in self.refs:
            branch, number = ref.target if ref.file.kind == "tag" else (ref.name, 0)
            history, damage = histories.get(branch), ref.damage
            if history and not damage and refs.is_escaped(history):
                continue
            if not damage and history and number and not self.has_version(branch, number):
                damage = Damage("corrupt", f"it names version {number}, whose manifest is damaged or gone")
            elif not damage and history and not history.manifests:
                damage = Damage("corrupt", "the branch has no manifest")
            self.uses[ref.file] = Use(history or self.histories[0], number)
            self._inspected.add(ref.file)
            if damage:
                self.damages[ref.file] = damage

    def _check_compactions(self, head: Version) -> None:
        """Releases up to 0.8.0 did not read a compaction before its commit, and Lance itself does not."""
        if head.history.branch or head.history.staged or not self._replacing:
            return
        if any(file.kind in ("data", "deletion") for file in self.damages if self.uses[file].current):
            return  # their repair comes first
        self.job.supervisor.progress("comparing compactions")
        most = math.inf if self.options.read_share == 1 or self.options.suspects else COMPARED
        search = miscopies.Search(head, most, self.archive).run(self._replacing)
        if search.unchecked:
            versions = some([str(number) for number in dict.fromkeys(search.unchecked)])
            self._leave_out(f"without --read-data, the compactions of version {versions} were not compared")
        for miscopy in search.found:
            if obstacle := miscopy.obstacle(head):
                self.notes.append(obstacle)
                continue
            self.miscopies.append(miscopy)
            self.damages |= miscopy.damages(head)

    def is_miscopied(self, file: File) -> bool:
        name = file.path.rpartition("/")[2]
        return any(name in copies.files for miscopy in self.miscopies for copies in miscopy.copies.values())

    def _whole_indexes(self, head: Version) -> list[IndexDescription]:
        broken = {s.name for s in head.segments if self.damaged(self.files_in(s))}
        return [index for index in harms.described(head) if index.name not in broken]

    def _check_optimized(self, head: Version) -> None:
        """Look for the two kinds of wrong rows that an optimize of those releases could add to an index."""
        changed = {use.index for use in self.uses.values() if use.history is head.history and not use.current}
        indexes = [] if head.history.staged else self._whole_indexes(head)
        for index in indexes:
            with self.archive.skipping():
                if damage := harms.stale_words(head, index):
                    self.damages[next(s for s in head.segments if s.name == index.name).folder] = damage
        self._probe(head, {index.name for index in indexes if type_of(index) == "FM"} & changed)

    def _check_recall(self) -> None:
        head = self.heads.get(self.histories[0])
        if head and self.options.read_share == 1 and not self.damages:
            for index in self._whole_indexes(head):
                with self.archive.skipping():
                    self.notes += harms.lost_recall(self.job, head, index)

    def _check_layouts(self, head: Version) -> None:
        if head.number in head.history.staged:
            return
        failed = layouts.unreadable(head, self._readable(head))
        if failed and layouts.lacks_change(head):
            file = head.history.manifests[head.number]
            self.damages[file] = Damage("corrupt", layouts.SYMPTOM, decoded=True)
            self.incomplete[file] = head
            return
        for fragment in failed:
            self.damages |= Reader(head).check_part(fragment, 0, 0)

    def _check_blobs(self, head: Version) -> None:
        reader = self._readers[head.history] = Reader(head, self._count)
        if not any(map(has_blobs, head.ds.lance_schema.fields())):
            return
        for done, fragment in enumerate(self._readable(head)):
            self.job.supervisor.progress("checking blobs", done, len(head.fragments), "fragments")
            try:
                blobs = reader.blob_files(fragment)
            except CorruptError:
                self.damages |= reader.check_part(fragment, 0, 1)
                continue
            self.blobs[head.history, fragment.id] = list(blobs)
            self.uses |= dict.fromkeys(blobs, Use(head.history, head.number, fragment.id))
            self._check(blobs)
            for file in self.damaged(blobs):
                size = self.roots[file.root].size(file.path) or 0
                offsets = frozenset(offset for offset, end in blobs[file] if end > size)
                self.damages[file] = replace(self.damages[file], offsets=offsets)

    def _spare_ignored(self, head: Version) -> None:
        """Of an index in a newer format, only files that are missing, cut off or zeroed prove damage."""
        for segment in (s for s in head.segments if s.id in head.ignored):
            for file in self.damaged(self.files_in(segment)):
                if self.damages[file].problem == "corrupt":
                    del self.damages[file]
            self._leave_out(f"{segment.name}{of(head.history)} needs a newer Lance, so its files were not decoded")

    def _note_emptied(self, head: Version) -> None:
        """Take an index for damaged if the replay of a compaction has cut it off from its rows."""
        for segment in head.segments:
            if segment.name in self.manifests[head.history].emptied or segment.id in self.past.emptied:
                self.emptied.append(segment.id)
                detail = "a compaction has moved its rows, and only the damaged manifest knew where to"
                self.damages[segment.folder] = Damage("corrupt", detail, decoded=True)

    def _query_doubtful(self, head: Version) -> None:
        """Query the indexes of a new manifest, those that failed in a preview, and those without a list of files."""
        new = head.number in head.history.staged
        unlisted = self._listings  # in any version: a later commit lists only the files that it finds
        self._probe(head, {s.name for s in head.segments if new or s.folder in unlisted or s.id in self.past.wrong})

    def _readable(self, head: Version) -> list[FragmentMetadata]:
        if head in self.incomplete.values():
            return []
        online = [f for f in head.fragments.values() if not self.archive.is_needed_by(head, f)]
        return [f for f in online if not self.damaged(self.files_of(head, f))]

    def _probe(self, head: Version, indexes: set[str]) -> None:
        system = [file for s in head.segments if s.is_system for file in self.files_in(s)]
        if len(self._readable(head)) < len(head.fragments) or self.damaged(system):  # every query would fail
            return
        for done, name in enumerate(sorted(indexes)):
            self.job.supervisor.progress("querying indexes", done, len(indexes), "indexes")
            segments = [s for s in head.segments if s.name == name]
            if any(s.is_system or self.damaged(self.files_in(s)) for s in segments):
                continue
            with self.archive.skipping():
                if damage := probe(head, name):
                    blamed = next((s for s in segments if s.folder.path in damage.detail), segments[0])
                    self.damages[blamed.folder] = damage

    def _count(self, more: int) -> None:
        self.bytes_read += more
        self.job.supervisor.progress("reading data", self.bytes_read, max(self._wanted, self.bytes_read), "bytes")

    def _read(self) -> None:
        """Decode a window of the table's bytes, as if its fragments and index files were one file, and the suspects."""
        suspects = set(self.options.suspects)
        if not self.options.reads_data:
            return
        units = self._units()
        self.bytes_in_all = sum(unit.size for unit in units)
        window = Window(self.options, self.bytes_in_all)
        self._wanted, self.read_next = window.length, window.next
        whole: dict[Version, list[FragmentMetadata]] = {head: [] for head in self.heads.values()}
        indexes: dict[Version, set[str]] = {head: set() for head in self.heads.values()}
        at = 0
        for unit in units:
            suspected = suspects.intersection(map(self.roots.name, unit.files))
            for start, end in [(0.0, 1.0)] if suspected else window.shares(at, unit.size):
                if unit.fragment and (start, end) == (0, 1):
                    whole[unit.head].append(unit.fragment)
                elif unit.fragment:
                    with self.archive.skipping():
                        self.damages |= self._readers[unit.head.history].check_part(unit.fragment, start, end)
                elif unit.files[0] not in self.archive.unread:
                    if damage := check_file(self.roots, unit.files[0], start, end):
                        self.damages[unit.files[0]] = damage
                    self._count(int((end - start) * unit.size))
                    if suspected or not self.options.read_bytes:  # a query may load all of an index
                        indexes[unit.head].add(unit.index)
            at += unit.size
        for head in self.heads.values():
            self.damages |= self.archive.decode(head, whole[head], self._readers[head.history].check)
            self._probe(head, indexes[head])

    def _units(self) -> list[Unit]:
        units: dict[tuple[File, ...], Unit] = {}  # branches share most of theirs
        for history, head in self.heads.items():
            for f in self._readable(head):
                files = tuple(self.files_of(head, f))
                units.setdefault(files, Unit(head, files, self._readers[history].size(f), fragment=f))
            for segment in head.segments:
                *parts, folder = self.files_in(segment)
                for file in [] if self.damaged([*parts, folder]) or segment.id in head.ignored else parts:
                    size = file.size or self.roots[file.root].size(file.path) or 1
                    units.setdefault((file,), Unit(head, (file, folder), size, index=segment.name))
        return list(units.values())

    def _settle(self, quiet: float) -> None:
        """Forget what only looked like damage because others were writing or cleaning up."""
        if not self.damages:
            return
        local = [(at, file) for file in self.damages if isinstance(at := self.roots[file.root], LocalStore)]
        youngest = max((at.modified(file.path) for at, file in local), default=0)
        going = any(
            damage.problem == "missing" and not self.uses[file].current for file, damage in self.damages.items()
        )
        time.sleep(quiet if going else max(0, min(quiet, youngest + quiet - time.time())))
        for at, file in local:
            if at.modified(file.path) > youngest or open_elsewhere(at.folder / file.path):
                raise being_written(self.roots.name(file))
        listed = {history: history.list() for history in self.histories}
        for file, damage in list(self.damages.items()):
            use = self.uses[file]
            if file.kind in ("tag", "branch"):
                if refs.read(self.roots.own, file.path) not in self.refs:
                    raise being_written(file.path)
            elif (
                use.version not in use.history.staged
                and use.version not in listed[use.history]
                and use.version < max(listed[use.history], default=0)
            ):
                if use.current and file.kind != "manifest":
                    raise Failure(Outcome.CONFLICT, "the version was cleaned up while it was checked", retry=True)
                del self.damages[file]
            elif not damage.decoded and file not in self._listings and not inspect(self.roots[file.root], file):
                raise being_written(self.roots.name(file))


@dataclass(frozen=True)
class Unit:
    """A fragment, or a file of an index."""

    head: Version
    files: tuple[File, ...]
    size: int
    fragment: FragmentMetadata | None = None
    index: str = ""


def being_written(name: str) -> Failure:
    return Failure(Outcome.CONFLICT, f"{name} is still being written", retry=True).then("try again when that has ended")


def of(history: History) -> str:
    return f" of the branch {history.branch}" if history.branch else ""
