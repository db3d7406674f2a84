"""Looks for the damaged files of a table. It writes nothing."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Container, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import TypeVar

from lance.fragment import FragmentMetadata

from engine.integrity import refs
from engine.integrity.flaws import CorruptError, File, Flaw, inspect, unlisted_files
from engine.integrity.lines import Line, Roots, Segment, Version
from engine.integrity.place import Folder, Place, place
from engine.integrity.probes import probe
from engine.integrity.reading import Reader, check_file
from engine.integrity.report import Options, reads_data
from engine.integrity.window import Window
from engine.job import Job
from engine.maintenance.blobs import holds_blobs
from engine.outcome import Failure, Outcome
from engine.safety import disk, manifest
from engine.safety.writers import open_elsewhere
from engine.table import Table

THREADS = 32  # for an object store
# Each manifest lists all fragments, so the history grows with the square of the commits. It is followed until so many
# fragments were seen, where each version counts for some more.
HISTORY, PER_VERSION = 150_000, 100
QUIET = 2.0  # seconds that a damaged file must have been left alone

T = TypeVar("T")
R = TypeVar("R")


@dataclass(frozen=True)
class Use:
    """The newest version that needs a file, and what for."""

    line: Line
    version: int = 0
    fragment: int | None = None
    index: str = ""
    current: bool = True


class Survey:
    def __init__(self, job: Job, options: Options) -> None:
        self.job, self.options = job, options
        self.roots = Roots(job.table)
        self.copy = Table(options["copy"], job.table.options) if options.get("copy") else None
        self.refs = refs.read_all(self.roots.own)  # before the versions that they name
        branches = [ref for ref in self.refs if ref.file.kind == "branch"]
        self.lines = [Line(self.roots), *(Line(self.roots, ref.name) for ref in branches)]
        self.closed = {ref.name for ref in branches if ref.flaw}  # Lance opens no version of these
        self.heads: dict[Line, Version] = {}  # the newest versions with whole manifests
        self.uses: dict[File, Use] = {}
        self.flaws: dict[File, Flaw] = {}
        self.blobs: dict[tuple[Line, int], list[File]] = {}  # by fragment of the newest version
        self.notes: list[str] = []
        self.bytes_read = self.bytes_in_all = self.read_next = self._wanted = 0
        self._inspected: set[File] = set()
        self._listings: dict[File, list[File]] = {}
        self._readers: dict[Line, Reader] = {}

    def run(self, known: Container[File] = ()) -> Survey:
        """The known files were damaged a moment ago, so there is no writer to wait for."""
        if not self.lines[0].manifests and not self.lines[0].hint:
            self.job.table.open()  # says why
        for line in self.lines:
            if line.branch in self.closed:
                self.notes.append(f"the versions{of(line)} can be checked once its own file is repaired")
                continue
            self._check_manifests(line)
            self._follow_history(line)
        self._check_refs()
        self._check(self.uses, "checking files")
        for head in self.heads.values():
            self._check_blobs(head)
            self._open_unlisted(head)
            if any(segment.name == "__lance_mem_wal" for segment in head.segments):
                self.notes.append(f"the files of the MemWAL{of(head.line)}, in _mem_wal, were not checked")
        self._read()
        self._settle(QUIET if any(file not in known for file in self.flaws) else 0)
        return self

    def damaged(self, files: Iterable[File]) -> list[File]:
        return [file for file in files if file in self.flaws]

    def files_of(self, head: Version, fragment: FragmentMetadata) -> list[File]:
        return head.files_of(fragment) + self.blobs.get((head.line, fragment.id), [])

    def files_in(self, segment: Segment) -> list[File]:
        """Return the files of an index segment, and its folder, which stands for the segment as a whole."""
        folder = segment.folder
        if not segment.listed and folder not in self._listings:
            self._listings[folder] = unlisted_files(self.roots[folder.root], folder)
            if segment.fragments and not self._listings[folder] and not segment.is_system:
                self.flaws[folder] = Flaw("missing", "it has no files")
        self._inspected.add(folder)
        return [*(segment.listed or self._listings[folder]), folder]

    def is_sound(self, version: Version, fragments: Iterable[FragmentMetadata], mended: set[File]) -> bool:
        """Say whether fragments of an older version can stand in, given that some files will be mended."""
        head, wanted = self.heads[version.line], list(fragments)
        files = [file for fragment in wanted for file in version.files_of(fragment)]
        for fragment in wanted:
            for file in version.files_of(fragment):
                self.uses.setdefault(file, Use(version.line, version.number, fragment.id, current=False))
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
        for done, flaw in enumerate(each(self.roots.own, new, lambda file: inspect(self.roots[file.root], file))):
            if stage:
                self.job.supervisor.progress(stage, done, len(new), "files")
            if flaw:
                self.flaws[new[done]] = flaw

    def _check_base(self, root: str) -> None:
        folder = disk.local(root)
        if folder and not (folder.is_absolute() and folder.is_dir()):
            why = f"the table has files in {root}, which is not there or a relative path; make it available here"
            raise Failure(Outcome.UNREACHABLE, why)

    def _check_manifests(self, line: Line) -> None:
        """Check the footer of each manifest, and find the newest version that opens."""
        newest = max(line.manifests, default=0)
        if line.hint > newest:
            old_names = newest and line.manifests[newest].path.endswith(f"/{newest}.manifest")
            name = line.hint if old_names else f"{manifest.LAST_VERSION - line.hint:020}"
            line.manifests[line.hint] = File(self.roots.own.uri, f"{line.prefix}_versions/{name}.manifest", "manifest")
        self.uses |= {file: Use(line, number) for number, file in line.manifests.items()}
        self._check(line.manifests.values(), "reading versions")
        line.whole = sorted(number for number, file in line.manifests.items() if file not in self.flaws)
        for number in sorted(line.manifests, reverse=True):
            if line.manifests[number] in self.flaws:
                self._try_spare(line, number)
            if line not in self.heads and number in line.whole and (version := self._open(line, number)):
                self.heads[line] = version

    def _open(self, line: Line, number: int) -> Version | None:
        try:
            return line.open(number)
        except CorruptError as error:
            self.flaws[line.manifests[number]] = error.flaw()
            line.whole.remove(number)
        self._try_spare(line, number)
        return line.at(number)

    def _try_spare(self, line: Line, number: int) -> None:
        """Go on with the manifest of the copy, if this table has the transaction that made it."""
        if not self.copy or inspect(place(self.copy.uri, self.copy.options), line.manifests[number]):
            return
        line.spares[number] = self.copy.branch(line.branch) if line.branch else self.copy
        with contextlib.suppress(CorruptError):
            made = line.open(number).transaction_file()
            if made and self.roots.own.size(made.path) is not None:
                line.whole = sorted([*line.whole, number])
                return
        del line.spares[number]

    def _follow_history(self, line: Line) -> None:
        tagged = {ref.target[1] for ref in self.refs if ref.file.kind == "tag" and ref.target[0] == line.branch}
        seen, skipped = 0, []
        known: dict[int, FragmentMetadata] = {}
        for done, number in enumerate(line.whole[::-1]):
            if seen > HISTORY and number not in tagged:
                skipped.append(number)
                continue
            self.job.supervisor.progress("reading versions", done, len(line.whole), "versions")
            if version := self._open(line, number):
                self._note_uses(version, known)
                known = version.fragments
                seen += len(known) + PER_VERSION
        if skipped:
            self.notes.append(
                f"of the {len(skipped):,} versions up to {skipped[0]}{of(line)}, only the manifests' footers and the "
                "files that later versions have were checked"
            )

    def _note_uses(self, version: Version, known: dict[int, FragmentMetadata]) -> None:
        use = Use(version.line, version.number, current=version is self.heads[version.line])
        needed = [
            (file, replace(use, fragment=f.id))
            for f in version.fragments.values()
            if known.get(f.id) is not f
            for file in version.files_of(f)
        ]
        needed += [(file, replace(use, index=s.name)) for s in version.segments for file in self.files_in(s)]
        if transaction := version.transaction_file():
            needed.append((transaction, replace(use, current=False)))
        for file, what in needed:
            if file not in self.uses or (what.current and not self.uses[file].current):
                self.uses[file] = what

    def _check_refs(self) -> None:
        lines = {line.branch: line for line in self.lines}
        for ref in self.refs:
            branch, number = ref.target if ref.file.kind == "tag" else (ref.name, 0)
            line, flaw = lines.get(branch), ref.flaw
            if not flaw and line and number and number not in line.whole:
                flaw = Flaw("corrupt", f"it names version {number}, whose manifest is damaged or gone")
            elif not flaw and line and not line.manifests:
                flaw = Flaw("corrupt", "the branch has no manifest")
            self.uses[ref.file] = Use(line or self.lines[0], number)
            self._inspected.add(ref.file)
            if flaw:
                self.flaws[ref.file] = flaw

    def _check_blobs(self, head: Version) -> None:
        reader = self._readers[head.line] = Reader(head, self._count)
        if not any(map(holds_blobs, head.ds.lance_schema.fields())):
            return
        for done, fragment in enumerate(self._readable(head)):
            self.job.supervisor.progress("checking blobs", done, len(head.fragments), "fragments")
            try:
                blobs = reader.blob_files(fragment)
            except CorruptError:
                self.flaws |= reader.check_part(fragment, 0, 1)
                continue
            self.blobs[head.line, fragment.id] = list(blobs)
            self.uses |= dict.fromkeys(blobs, Use(head.line, head.number, fragment.id))
            self._check(blobs)
            for file in self.damaged(blobs):
                size = self.roots[file.root].size(file.path) or 0
                offsets = frozenset(offset for offset, end in blobs[file] if end > size)
                self.flaws[file] = replace(self.flaws[file], offsets=offsets)

    def _open_unlisted(self, head: Version) -> None:
        """Where the manifest lists no files of an index, only a query shows that one of them is missing."""
        self._probe(head, {s.name for s in head.segments if not s.listed})

    def _readable(self, head: Version) -> list[FragmentMetadata]:
        return [f for f in head.fragments.values() if not self.damaged(self.files_of(head, f))]

    def _probe(self, head: Version, indexes: set[str]) -> None:
        system = [file for s in head.segments if s.is_system for file in self.files_in(s)]
        if len(self._readable(head)) < len(head.fragments) or self.damaged(system):  # every query would fail
            return
        for done, name in enumerate(sorted(indexes)):
            self.job.supervisor.progress("querying indexes", done, len(indexes), "indexes")
            segments = [s for s in head.segments if s.name == name]
            if any(s.is_system or self.damaged(self.files_in(s)) for s in segments):
                continue
            if flaw := probe(head, name):
                blamed = next((s for s in segments if s.folder.path in flaw.detail), segments[0])
                self.flaws[blamed.folder] = flaw

    def _count(self, more: int) -> None:
        self.bytes_read += more
        self.job.supervisor.progress("reading data", self.bytes_read, max(self._wanted, self.bytes_read), "bytes")

    def _read(self) -> None:
        """Decode a window of the table's bytes, as if its fragments and index files were one file, and the suspects."""
        suspects = set(self.options.get("suspects", []))
        if not reads_data(self.options):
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
                    self.flaws |= self._readers[unit.head.line].check_part(unit.fragment, start, end)
                else:
                    if flaw := check_file(self.roots, unit.files[0], start, end):
                        self.flaws[unit.files[0]] = flaw
                    self._count(int((end - start) * unit.size))
                    if suspected or not self.options.get("read_bytes"):  # a query may load all of an index
                        indexes[unit.head].add(unit.index)
            at += unit.size
        for head in self.heads.values():
            self.flaws |= self._readers[head.line].check(whole[head])
            self._probe(head, indexes[head])

    def _units(self) -> list[Unit]:
        units: dict[tuple[File, ...], Unit] = {}  # branches share most of theirs
        for line, head in self.heads.items():
            for f in self._readable(head):
                files = tuple(self.files_of(head, f))
                units.setdefault(files, Unit(head, files, self._readers[line].size(f), fragment=f))
            for segment in head.segments:
                *parts, folder = self.files_in(segment)
                for file in [] if self.damaged([*parts, folder]) else parts:
                    size = file.size or self.roots[file.root].size(file.path) or 1
                    units.setdefault((file,), Unit(head, (file, folder), size, index=segment.name))
        return list(units.values())

    def _settle(self, quiet: float) -> None:
        """Forget what only looked like damage because others were writing or cleaning up."""
        if not self.flaws:
            return
        local = [(at, file) for file in self.flaws if isinstance(at := self.roots[file.root], Folder)]
        youngest = max((at.modified(file.path) for at, file in local), default=0)
        going = any(flaw.problem == "missing" and not self.uses[file].current for file, flaw in self.flaws.items())
        time.sleep(quiet if going else max(0, min(quiet, youngest + quiet - time.time())))
        for at, file in local:
            if at.modified(file.path) > youngest or open_elsewhere(at.folder / file.path):
                raise being_written(self.roots.name(file))
        listed = {line: line.list() for line in self.lines}
        for file, flaw in list(self.flaws.items()):
            use = self.uses[file]
            if file.kind in ("tag", "branch"):
                if refs.read(self.roots.own, file.path) not in self.refs:
                    raise being_written(file.path)
            elif use.version not in listed[use.line] and use.version < max(listed[use.line], default=0):
                if use.current and file.kind != "manifest":
                    raise Failure(Outcome.CONFLICT, "the version was cleaned up while it was checked", retry=True)
                del self.flaws[file]
            elif not flaw.decoded and file not in self._listings and not inspect(self.roots[file.root], file):
                raise being_written(self.roots.name(file))


@dataclass(frozen=True)
class Unit:
    """A fragment, or a file of an index."""

    head: Version
    files: tuple[File, ...]
    size: int
    fragment: FragmentMetadata | None = None
    index: str = ""


def each(table: Place, items: list[T], work: Callable[[T], R]) -> Iterator[R]:
    """Map with many threads where the time goes into waiting for an object store."""
    if isinstance(table, Folder):
        yield from map(work, items)
        return
    pool = ThreadPoolExecutor(THREADS)
    try:
        yield from pool.map(work, items)
    finally:
        pool.shutdown(cancel_futures=True)


def being_written(name: str) -> Failure:
    return Failure(Outcome.CONFLICT, f"{name} is still being written; try again when that has ended", retry=True)


def of(line: Line) -> str:
    return f" of the branch {line.branch}" if line.branch else ""
