"""Rebuilds an index of any version, in a private clone and with the code and the checks of any other build.

The clone has just the fragments that the index covers, so the new segments can stand in for the old ones wherever those
were valid. Versions that have shared an index therefore share the new one, and a later version adds a segment to it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from engine import commit
from engine.job import Job
from engine.lancelib import derived, disk, manifest, protobuf, rehearsal, reuse
from engine.lancelib.manifest import Flags, ManifestFile, StoredSegment
from engine.lancelib.private import encoded_bitmap
from engine.lancelib.staging import Staged
from engine.lancelib.table import Table
from engine.maintenance import cures, rebuilds
from engine.readback.indexes import WrongAnswersError
from engine.redaction.matches import files_of
from engine.redaction.versions import Offsets, Version
from engine.safety import exposure

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

Coverage = dict[str, frozenset[int]]  # the fragments of each segment
HIGHEST_VERSION = 1 << 32  # of a clone; the number of a detached version would make it one too


@dataclass(frozen=True)
class StandIn:
    """New segments, and what they were built from."""

    originals: Coverage
    fragments: dict[int, tuple[object, Offsets]]  # the files of the indexed columns, and the deleted rows
    entries: list[tuple[str, bytes]]  # each with the branch that has its files
    flags: Flags  # that a version needs for them

    def fits(self, version: Version, name: str, covered: Coverage) -> bool:
        """Say whether it is right for the part of a version that it covers."""
        if not all(version.reaches(prefix) for prefix, _ in self.entries):
            return False
        if not all(segment in covered and covered[segment] <= old for segment, old in self.originals.items()):
            return False
        return all(self._fits_fragment(version, name, fragment) for fragment in self.fragments)

    def _fits_fragment(self, version: Version, name: str, fragment: int) -> bool:
        if fragment not in version.fragments:
            # Lance hides its rows, as it did those in the old segments. After a deferred remap it would follow them
            # into their new fragment instead, whose values may have changed since.
            return not defers_remap(version) and any(fragment in old for old in self.originals.values())
        files, deleted = self.fragments[fragment]
        return files == indexed_files(version, name, fragment) and version.deleted(fragment) >= deleted

    def entries_in(self, version: Version) -> list[bytes]:
        bases = ({manifest.SEGMENT_BASE: version.base_of(prefix)} for prefix, _ in self.entries)
        return [protobuf.ordered(protobuf.replaced(e, base)) for (_, e), base in zip(self.entries, bases, strict=True)]


class StandIns:
    """Those of one job. `announce` hears of each folder before it is made."""

    def __init__(self, job: Job, announce: Callable[[list[str]], None]) -> None:
        self.built: dict[str, list[int]] = {}  # the fragments that each new segment has read
        self.files: set[str] = set()  # of those segments
        self._job = job
        self._announce = announce
        self._made: list[StandIn] = []

    def find(self, version: Version, name: str) -> StandIn | None:
        """Return one that replaces the whole index of a version."""
        covered = coverage(version, name)
        whole = (one for one in reversed(self._made) if one.originals.keys() == covered.keys())
        return next((one for one in whole if one.fits(version, name, covered)), None)

    def make(self, version: Version, name: str) -> StandIn:
        """`version` has its new fragments, and its old indexes."""
        covered = coverage(version, name)
        wanted = version.fragments.keys() & frozenset().union(self._updated(version, name), *covered.values())
        fitting = [one for one in reversed(self._made) if one.fragments and one.fits(version, name, covered)]
        base = max(fitting, key=lambda one: len(one.originals), default=None)
        if base and base.originals.keys() == covered.keys() and wanted <= base.fragments.keys():
            return base
        made = None
        if base and len(base.originals) < len(covered):
            with contextlib.suppress(WrongAnswersError):
                made = self._build(version, name, covered, wanted | (base.fragments.keys() & version.fragments), base)
        self._made.append(made or self._build(version, name, covered, wanted, None))
        return self._made[-1]

    def _updated(self, version: Version, name: str) -> set[int]:
        """A rebuild takes in the rows that updates have moved out of an index, where an older Lance needs that."""
        if not version.described.ds.has_stable_row_ids:
            return set()
        with cloned(version, version.stored) as clone:
            return exposure.with_updated_rows(self._job.on(clone), clone.open(), described(clone, name))

    def _build(self, version: Version, name: str, covered: Coverage, wanted: set[int], base: StandIn | None) -> StandIn:
        """Add a segment to an earlier stand-in, or else rebuild the index."""
        entries = base.entries_in(version) if base else entries_over(version, covered, wanted)
        view = with_index(version, entries).with_fragments({n: version.fragments[n] for n in wanted})
        sizes = [sum(segment.files.values()) for segment in version.stored.segments() if segment.name == name]
        with cloned(version, view) as clone, self._folder(version, clone, sizes) as folder:
            job, ds = self._job.on(clone), clone.open()
            before = manifest.flags(ds)
            if base:
                commit.optimize(job, ds, described(clone, name), 0, 0)
            else:
                cures.rebuild(job, name)
            after = manifest.stored(clone, clone.open().version)[1]
            made = {segment.id: segment for segment in after.segments() if segment.name == name}
            kept = [one for one in base.entries if StoredSegment.parse(one[1]).id in made] if base else []
            new = [entry for entry in after.index_entries() if is_new(entry, name)]
            self._adopt(version, folder, [StoredSegment.parse(entry).id for entry in new], wanted, base)
        read = min(version.stored.version, ds.version)
        own = [(version.prefix, protobuf.replaced(entry, {manifest.SEGMENT_READ_VERSION: read})) for entry in new]
        fragments = {n: (indexed_files(version, name, n), version.deleted(n)) for n in wanted}
        flags = (after.flags - before - rehearsal.OF_THE_CLONE) | (base.flags if base else Flags())
        return StandIn(covered, (base.fragments if base else {}) | fragments, [*kept, *own], flags)

    def _adopt(self, version: Version, folder: Path, new: list[str], read: set[int], base: StandIn | None) -> None:
        files = version.tree.table.files
        paths = [f"{version.prefix}_indices/{segment}" for segment in new]
        self._announce(paths)
        for segment, path in zip(new, paths, strict=True):
            (folder / segment).mkdir(exist_ok=True)  # one without rows may have no file
            files.adopt(path, folder / segment)
            self.files.update(files.under(path))
            self._job.count(bytes_written=files.folder_size(path))
            self.built[segment] = sorted(read.union(base.fragments if base else ()))

    @contextlib.contextmanager
    def _folder(self, version: Version, clone: Table, sizes: list[int]) -> Iterator[Path]:
        def announce(folders: list[str]) -> None:
            self._announce([version.prefix + folder for folder in folders])

        with contextlib.ExitStack() as stack:
            try:
                place = rehearsal.index_folder(version.history.table, Path(clone.uri, "_indices"), sizes, announce)
                folder = stack.enter_context(place)
            except derived.ObstacleError as error:
                raise disk.NoSpace(str(error)) from error
            yield folder


@contextlib.contextmanager
def cloned(version: Version, stored: ManifestFile) -> Iterator[Table]:
    """Yield a clone of a changed copy of a version. Its commits set off no cleanup."""
    table = version.history.table
    config = [
        entry for entry in protobuf.repeated(stored.message, manifest.CONFIG) if derived.AUTO_CLEANUP not in entry
    ]
    number = min(stored.version, HIGHEST_VERSION)
    bare = version.located(stored).without_transaction().with_fields({manifest.VERSION: number, manifest.CONFIG: None})
    bare = bare.with_message(bare.message + b"".join(protobuf.delimited(manifest.CONFIG, entry) for entry in config))
    staged = Staged(table, bare, b"")
    clone = Table(staged.address, rehearsal.options_of(table))
    undescribed = any(not segment.type_url for segment in bare.segments())
    if undescribed and not disk.local(table.uri):  # from another store, Lance does not open those of old writers
        staged = Staged(table, rehearsal.with_details(table, version.history.locate(number).open(), bare), b"")
        clone = Table(staged.address, rehearsal.options_of(table))
    yield clone


def described(clone: Table, name: str) -> IndexDescription:
    return cures.described(clone.open(), name)


def obstacle(job: Job, version: Version, name: str) -> str:
    """Say why an index cannot be rebuilt, or nothing."""
    with cloned(version, version.stored) as clone:
        try:
            rebuilds.builder(job.on(clone), clone.open(), name)
        except rebuilds.ObstacleError as error:
            return str(error)
        except rebuilds.OvertakenError:
            return "this worker cannot read it"
    return ""


def defers_remap(version: Version) -> bool:
    return any(segment.name == reuse.NAME for segment in version.stored.segments())


def coverage(version: Version, name: str) -> Coverage:
    """After a compaction that has deferred its remap, the manifest still has the fragments from before it."""
    if not defers_remap(version):
        return {segment.id: segment.fragments for segment in version.stored.segments() if segment.name == name}
    with cloned(version, version.stored) as clone:
        return {segment.uuid: frozenset(segment.fragment_ids) for segment in described(clone, name).segments}


def entries_over(version: Version, covered: Coverage, wanted: set[int]) -> list[bytes]:
    """Return the old segments of an index. The last one claims what a rebuild is to cover beyond them."""
    entries = [entry for entry in version.stored.index_entries() if StoredSegment.parse(entry).id in covered]
    fragments = [covered[StoredSegment.parse(entry).id] for entry in entries]
    fragments[-1] |= wanted.difference(*fragments)
    bitmaps = ({manifest.SEGMENT_COVERAGE: encoded_bitmap(some)} for some in fragments)
    return [protobuf.replaced(entry, bitmap) for entry, bitmap in zip(entries, bitmaps, strict=True)]


def with_index(version: Version, entries: list[bytes]) -> ManifestFile:
    """Return a version with just one index, and what Lance needs to read that."""
    needed = [entry for entry in version.stored.index_entries() if StoredSegment.parse(entry).name == reuse.NAME]
    return version.stored.with_index_entries([*entries, *needed])


def is_new(entry: bytes, name: str) -> bool:
    segment = StoredSegment.parse(entry)
    return segment.name == name and segment.base is None


def indexed_files(version: Version, name: str, fragment: int) -> object:
    """Return the files from which an index reads the values of a fragment."""
    indexed = version.indexed_fields(name)
    return [file for file, fields in files_of(version, fragment) if indexed.intersection(fields)]
