"""The versions of a table or of one branch, and the files that each needs. None of it needs the newest manifest."""

from __future__ import annotations

import bisect
import contextlib
import functools
import re
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

import lance
from lance import LanceDataset, Transaction
from lance.fragment import DeletionFile, FragmentMetadata, LanceFragment

from engine.damage.structure import CorruptError, File, decoding, unchecked
from engine.lancelib import access, disk, protobuf, relative
from engine.lancelib.errors import NEWER, SENSELESS, UNDECODABLE
from engine.lancelib.files import Store, open_store
from engine.lancelib.manifest import NEWEST_FOOTER, ManifestFile, StoredSegment, format_of, hinted, version_of
from engine.lancelib.private import data_path
from engine.lancelib.staging import Staged
from engine.lancelib.table import Table
from engine.outcome import Failure
from engine.safety import compatibility, formats

CACHE = 64 << 20  # bytes of metadata, and of indexes
KEPT = 8  # open versions
MANIFEST = re.compile(r"(?:^|/)(_versions/\d+\.manifest)$")


class Roots:
    """The table, and the other bases in which it has files."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.own = table.files
        self._places = {table.uri: self.own}

    def __getitem__(self, root: str) -> Store:
        if root not in self._places:
            if relative.is_relative(root):  # split has resolved the others
                raise relative.not_found(root)
            self._places[root] = open_store(root, self.table.options)
        return self._places[root]

    def split(self, base: str) -> tuple[str, str]:
        """Return the root and the prefix of a base. That of a branch is the table itself, or another branch."""
        if relative.is_relative(base):
            base = relative.source_of(base) or base
        ours, theirs = (str(p.resolve()) if (p := disk.local(uri)) else uri.rstrip("/") for uri in (self.own.uri, base))
        if theirs == ours or theirs.startswith(f"{ours}/tree/"):
            return self.own.uri, f"{theirs}/".removeprefix(f"{ours}/")
        return base.rstrip("/"), ""

    def name(self, file: File) -> str:
        """Spell a file as reports do."""
        return file.path if file.root == self.own.uri else f"{file.root}/{file.path}"


@dataclass(frozen=True)
class Segment:
    """A part of an index."""

    name: str
    folder: File
    fields: tuple[int, ...]
    fragments: frozenset[int]
    listed: tuple[File, ...]  # old writers list none

    @property
    def id(self) -> str:
        return self.folder.path.rpartition("/")[2]

    @property
    def is_system(self) -> bool:
        return self.name.startswith("__lance")


@dataclass(frozen=True)
class Location:
    """All that another process needs to open a version."""

    address: str
    number: int
    options: dict[str, str] | None

    def open(self, session: lance.Session | None = None) -> LanceDataset:
        return access.dataset(self.address, self.options, self.number, session=session or small_session())


def small_session() -> lance.Session:
    return lance.Session(index_cache_size_bytes=CACHE, metadata_cache_size_bytes=CACHE)


class Version:
    def __init__(self, history: History, ds: LanceDataset, stored: ManifestFile) -> None:
        self.history = history
        self.ds = ds  # reads the rows
        self._metadata = ds
        self.number = ds.version
        self.manifest = stored
        self.fragments = history.fragments_of(ds, stored)
        self.rows = sum(f.num_rows for f in self.fragments.values())
        self._bases = {
            number: (*history.roots.split(base.path), base.is_dataset_root) for number, base in ds.base_paths().items()
        }
        self.segments = [self._segment(segment) for segment in stored.segments()]
        check_names(file.path for segment in self.segments for file in segment.listed)
        check_names([stored.transaction_file])

    @functools.cached_property
    def ignored(self) -> set[str]:
        """Return the ids of the index segments whose format this pylance does not know."""
        try:
            return {segment.id for segment in self.segments} - formats.readable_segments(self.ds)
        except (OSError, RuntimeError, ValueError):  # Lance reads the files of some to describe them
            return set()

    def _locate(self, base: int | None, folder: str, name: str) -> tuple[str, str]:
        if base is None:
            return self.history.roots.own.uri, f"{self.history.prefix}{folder}{name}"
        root, prefix, is_table = self._bases[base]
        return root, f"{prefix}{folder if is_table else ''}{name}"

    def _segment(self, stored: StoredSegment) -> Segment:
        root, folder = self._locate(stored.base, "_indices/", stored.id)
        files = tuple(File(root, f"{folder}/{name}", "index", size) for name, size in stored.files.items())
        return Segment(stored.name, File(root, folder, "index"), stored.fields, stored.fragments, files)

    def data_files(self, fragment: FragmentMetadata) -> list[File]:
        files = [*fragment.files, *(overlay.data_file for overlay in fragment.overlays)]
        return [File(*self._locate(f.base_id, "data/", data_path(f)), "data", f.file_size_bytes) for f in files]

    def deletion_file(self, fragment: FragmentMetadata) -> File | None:
        deletions = fragment.deletion_file
        path = deletions.path(fragment.id) if deletions else None
        if not deletions or not path:
            return None
        at = self._locate(deletions.base_id, "_deletions/", path.removeprefix("_deletions/"))
        return File(*at, "deletion", rows=deletions.num_deleted_rows, of_rows=fragment.physical_rows)

    def files_of(self, fragment: FragmentMetadata) -> list[File]:
        return [*self.data_files(fragment), *filter(None, [self.deletion_file(fragment)])]

    def transaction_file(self) -> File | None:
        name = self.manifest.transaction_file
        if not name:
            return None
        size = len(self.manifest.inline_transaction()) or None
        return File(*self._locate(None, "_transactions/", name), "transaction", size)

    def transaction(self) -> Transaction | None:
        try:
            with decoding():
                return self._metadata.read_transaction(self.number)
        except CorruptError:
            return None

    def needs(self, file: File, fragment: int | None) -> bool:
        """Say whether the version has a file of this fragment, or else of an index."""
        if fragment is None:
            return any(f"{file.path}/".startswith(f"{segment.folder.path}/") for segment in self.segments)
        return fragment in self.fragments and file in self.files_of(self.fragments[fragment])


class History:
    """The versions of the main branch, or of another."""

    def __init__(self, roots: Roots, branch: str = "") -> None:
        self.roots = roots
        self.branch = branch
        self.prefix = f"tree/{branch}/" if branch else ""
        self.table = roots.table.branch(branch) if branch else roots.table
        self.hint = hinted(roots.own, self.prefix)  # before the listing, since a commit writes it after its manifest
        self.manifests = self.list()
        self.whole = sorted(self.manifests)  # the survey takes out those that are damaged
        self.staged: dict[int, Staged] = {}  # stand in for damaged manifests
        self.uncounted: set[int] = set()  # fragments whose rows neither the manifest nor their files tell
        self._session = small_session()
        self._decoded: dict[bytes, FragmentMetadata] = {}  # the fragments of the last version that was opened
        self.open = functools.lru_cache(KEPT)(self._open)

    def list(self) -> dict[int, File]:
        own = self.roots.own
        return {number: File(own.uri, path, "manifest") for number, path in manifests_in(own, self.prefix).items()}

    def locate(self, number: int) -> Location:
        return Location(
            self.staged[number].address if number in self.staged else self.table.address, number, self.table.options
        )

    def stand_in(self, staged: Staged) -> None:
        self.staged[staged.manifest.version] = staged
        self.whole = sorted({*self.whole, staged.manifest.version})
        self.open.cache_clear()

    @contextlib.contextmanager
    def without(self, numbers: Container[int]) -> Iterator[None]:
        """Take some versions for gone, for a while."""
        whole = self.whole
        self.whole = [number for number in whole if number not in numbers]
        try:
            yield
        finally:
            self.whole = whole

    def _open(self, number: int) -> Version:
        """Open a version, or raise CorruptError."""
        if staged := self.staged.get(number):
            version = Version(self, staged.ds, staged.manifest)
            version.ds = self.locate(number).open()
            return version
        content = self.roots.own.content(self.manifests[number].path)
        if content is None:
            raise CorruptError("it is missing")
        check_format(self.manifests[number].path, content)
        try:
            with decoding(only=f"{UNDECODABLE}|{SENSELESS}|was not found"):  # Lance reads other files, too
                ds = self.locate(number).open(self._session)
            with decoding():
                if ds.version != number:
                    raise CorruptError(f"it holds version {ds.version}")
                version = Version(self, ds, ManifestFile(content))
        except (CorruptError, OSError, ValueError) as error:
            if re.search(NEWER, str(error)):
                raise newer(self.manifests[number].path, "needs a newer Lance") from error
            check_writer(self.manifests[number].path, content)
            if isinstance(error, CorruptError) and not error.proven:
                raise unchecked(self.manifests[number].path, str(error)) from error
            raise
        formats.check_flags(version.manifest.flags, self.manifests[number].path)
        formats.check_newer(version.manifest, self.manifests[number].path)
        if number >= max(self.whole, default=0):  # the application may have been upgraded since an earlier one
            formats.check_older(formats.unstable_format(version.manifest), formats.release_of(version.manifest))
        return version

    def fragments_of(self, ds: LanceDataset, stored: ManifestFile) -> dict[int, FragmentMetadata]:
        """Decode only the fragments that differ from the last version's. A history repeats most of them."""
        fragments = ds.get_fragments()
        messages = stored.fragments()
        if len(messages) != len(fragments):
            return {f.fragment_id: f.metadata for f in fragments}
        new = {m: self._counted(f, stored) for m, f in zip(messages, fragments, strict=True) if m not in self._decoded}
        check_names(data_path(file) for f in new.values() for file in f.files)
        self._decoded = {message: new.get(message) or self._decoded[message] for message in messages}
        return {f.id: f for f in self._decoded.values()}

    def _counted(self, fragment: LanceFragment, stored: ManifestFile) -> FragmentMetadata:
        """Take the row counts from the files where an early writer noted none, or wrong ones."""
        found = fragment.metadata
        deletions = found.deletion_file
        if (
            stored.writer
            and found.physical_rows is not None
            and (not deletions or deletions.num_deleted_rows is not None)
        ):
            return found
        rows = deleted = 0
        with contextlib.suppress(CorruptError), decoding():
            rows, deleted = fragment.physical_rows, fragment.num_deletions
        if not rows:  # Lance takes a file of zeros for one without rows
            self.uncounted.add(found.id)
        if deletions:
            deletions = DeletionFile(
                deletions.read_version, deletions.id, deletions.file_type, deleted, deletions.base_id
            )
        return replace(found, physical_rows=rows, deletion_file=deletions)

    def since(self, first: int, last: int) -> Sequence[Version] | None:
        """Return the versions after one and up to another, unless one of them is lost."""
        found = []
        for number in range(first + 1, last + 1):
            version = self.at(number)
            if not version:
                return None
            found.append(version)
        return found

    def last_stored(self) -> Version | None:
        """Return the newest version whose own manifest is whole."""
        return self.at(max(set(self.whole) - self.staged.keys(), default=0))

    def newest(self) -> Version:
        return self.open(max(self.whole))

    def at(self, number: int) -> Version | None:
        """Open a version, unless it is damaged or gone."""
        try:
            return self.open(number) if number in self.whole else None
        except CorruptError:
            return None

    def before(self, number: int) -> Iterator[Version]:
        """Yield the older versions, newest first."""
        yield from filter(None, map(self.at, reversed(self.whole[: bisect.bisect_left(self.whole, number)])))

    def first(self, file: File, fragment: int | None, last: int) -> int:
        """Return the oldest version that needs a file, given the newest one."""

        def needs(number: int) -> bool:
            version = self.at(number)
            return version is not None and version.needs(file, fragment)

        older = bisect.bisect_left(self.whole, last)
        found = bisect.bisect_left(self.whole, True, hi=older, key=needs)
        return self.whole[found] if found < older else last


def manifests_in(store: Store, prefix: str) -> dict[int, str]:
    found = {}
    for path in store.under(f"{prefix}_versions"):
        if name := MANIFEST.search(path):
            found[version_of(name[1])] = prefix + name[1]
    return found


def check_names(paths: Iterable[str]) -> None:
    if re.search(r"[\x00-\x1f]", "".join(paths)):
        raise CorruptError("the name of a file in it is overwritten")


def check_format(path: str, content: bytes) -> None:
    if (found := format_of(content)) and found > NEWEST_FOOTER:
        raise newer(path, f"has the format {found[0]}.{found[1]}")


def check_writer(path: str, content: bytes) -> None:
    """What a newer Lance wrote may be whole although this one cannot decode it."""
    try:
        stored = ManifestFile(content)
        writer = stored.writer
        for message in stored.index_entries() + stored.fragments():
            if isinstance(message, bytes):  # no writer breaks protobuf's wire format
                dict(protobuf.fields(message))
    except (AttributeError, LookupError, TypeError, ValueError):
        return
    if is_newer(writer):
        raise newer(path, f"was written by Lance {writer}")


def is_newer(writer: str) -> bool:
    release = re.match(r"\d+\.\d+", writer)
    return release is not None and compatibility.version(release[0]) > compatibility.version(lance.__version__)


def newer(path: str, what: str) -> Failure:
    return formats.too_new(f"{path} could not be checked: it {what}, and this is pylance {lance.__version__}")
