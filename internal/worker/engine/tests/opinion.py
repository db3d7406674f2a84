"""Asks Lance's own cleanup about each file that ours has deleted. It needs nothing of the engine."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import lance

# Why a file may go that Lance would keep.
REASONS = {
    r"_versions/latest_version_hint\.json": "it points below a gap",
    r"_versions/retired\.\w+": "its version was removed before",
    r"_lancemaster.*": "it is ours",
    r"(.*/)?(\.tmp[^/]+|[^/]+#\d+)": "it is a temporary file, which Lance does not list",
}


def files(table: Path) -> set[str]:
    found = os.walk(table, followlinks=True)
    return {str(Path(folder, name).relative_to(table)) for folder, _, names in found for name in names}


@contextlib.contextmanager
def disputed(table: Path) -> Iterator[list[str]]:
    """Yield a list that afterwards has the files which a cleanup has deleted against Lance, and without a reason."""
    with tempfile.TemporaryDirectory() as folder:
        copy = shutil.copytree(table, Path(folder, "table"), ignore_dangling_symlinks=True)
        found: list[str] = []
        yield found
        if gone := {path for path in files(copy) - files(table) if not re.fullmatch("|".join(REASONS), path)}:
            found += sorted(gone - removable(copy, gone))


def removable(copy: Path, gone: set[str]) -> set[str]:
    """Return what Lance deletes with the same versions. It spares files by their times, so all of them get old ones."""
    numbers = [int(name[1]) for path in gone if (name := re.fullmatch(r"_versions/(\d+)\.manifest", path))]
    versions = [min(number, 2**64 - 1 - number) for number in numbers]
    for path in files(copy):
        os.utime(copy / path, (1, 1))
    explained = lance.dataset(copy).explain_cleanup_old_versions(
        timedelta(0), versions=[0, *versions], error_if_tagged_old_versions=False, include_files=True, max_files=2**31
    )
    return {str(Path("/", file.path).relative_to(copy)) for file in explained.candidate_files}
