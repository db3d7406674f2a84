"""Finds the bases that a table names by a relative path.

A clone or a branch stores the path of its source as the application has spelled it, and Lance resolves that against the
working directory. So a job with such a base works in a folder of its own, where that path is a link to the source.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import shutil
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

from lance import LanceDataset

from engine.lancelib import disk, errors
from engine.outcome import Failure, Outcome

DEPTH = 16  # folders around the working directory, for paths that begin with ..
PROOFS = 16  # files that are looked for in each place
BESIDE = 1000  # tables beside the clone in which they are


class Links:
    """Those of one job."""

    def __init__(self) -> None:
        self.lost: set[str] = set()  # bases with files that were not found
        self.found: dict[str, str] = {}
        self._find = functools.lru_cache(maxsize=64)(find)  # a job may open each version
        self._root: Path | None = None
        self._undo = contextlib.ExitStack()
        self._lock = threading.Lock()

    def add(self, table: Path, ds: LanceDataset) -> None:
        with self._lock:
            for number, base in ds.base_paths().items():
                if not is_relative(base.path) or base.path in self.found:
                    continue
                files = tuple(itertools.islice(files_in(ds, number, base.is_dataset_root), PROOFS))
                source = self._find(table, Path(base.path), files) if files else None
                if source and self._link(Path(os.path.normpath(base.path)), source):
                    self.found[base.path] = str(source)
                    self.lost.discard(base.path)
                elif files:
                    self.lost.add(base.path)

    def _link(self, path: Path, source: Path) -> bool:
        """Say whether the path leads to the source afterwards. No link is made through another one."""
        if path.parts[:1] == ("~",):  # Lance takes the home folder of this process
            return path.expanduser().resolve() == source.resolve()
        if not self._root:
            self._root = Path(tempfile.mkdtemp(prefix="bases-")).resolve()
            self._undo.callback(shutil.rmtree, self._root, ignore_errors=True)
            self._undo.callback(os.chdir, Path.cwd())
            inside = self._root.joinpath(*["." * 3] * DEPTH)
            inside.mkdir(parents=True)
            os.chdir(inside if path.parts else source)
        link = path.parent.resolve() / path.name
        if self._root in link.parents and not os.path.lexists(link):
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(source)
        return path.resolve() == source.resolve()

    def close(self) -> None:
        self._undo.close()


_current: list[Links] = []  # a process runs one job at a time, with several threads


@contextlib.contextmanager
def linked() -> Iterator[None]:
    """Have `follow` work. The links must not outlast a job: the next table may mean another source by the same path."""
    _current.append(Links())
    try:
        yield
    finally:
        _current.pop().close()


def follow(uri: str, ds: LanceDataset) -> LanceDataset:
    """Let Lance read all files of a version that it has just opened."""
    table = disk.local(uri)
    if _current and table and table.is_absolute() and ds.base_paths():
        _current[-1].add(table, ds)
    return ds


def is_relative(base: str) -> bool:
    folder = disk.local(base)
    return folder is not None and not folder.is_absolute()


def files_in(ds: LanceDataset, base: int, is_table: bool) -> Iterator[str]:
    """Yield some of the paths that a version needs in a base."""
    for fragment in ds.get_fragments():
        yield from (f"{'data/' * is_table}{file.path}" for file in fragment.data_files() if file.base_id == base)
    with contextlib.suppress(OSError, RuntimeError, ValueError):  # Lance reads the files of old ones to describe them
        segments = [segment for index in ds.describe_indices() for segment in index.segments]
        yield from (f"{'_indices/' * is_table}{segment.uuid}" for segment in segments if segment.base_id == base)


def find(table: Path, base: Path, files: tuple[str, ...]) -> Path | None:
    """The names of files are unique, so one of them proves a place."""
    return next((place for place in places(table, base) if any(os.path.lexists(place / file) for file in files)), None)


def places(table: Path, base: Path) -> Iterator[Path]:
    """Yield each end of the path in the table and in the folders above it, and then the tables beside it."""
    names = [name for name in base.parts if name not in ("..", "~")]
    for above in (table, *table.parents):
        yield from (above.joinpath(*names[start:]) for start in range(len(names) + 1))
    with contextlib.suppress(OSError), os.scandir(table.parent) as beside:
        yield from (Path(entry.path) for entry in itertools.islice(beside, BESIDE))


def source_of(base: str) -> str | None:
    return _current[-1].found.get(base) if _current else None


def explain(error: BaseException) -> Failure | None:
    """Blame a missing file on a base that was not found."""
    lost = _current[-1].lost if _current else None
    return not_found(min(lost)) if lost and errors.says(error, errors.NO_FILE) else None


def not_found(base: str) -> Failure:
    """That is no damage: the application may find the files."""
    why = f"the table has files in {base}, a relative path that leads to them from no folder above the table"
    return Failure(Outcome.UNREACHABLE, why).then("unless that source has lost them, put a link to it beside the table")
