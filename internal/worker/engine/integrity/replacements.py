"""Finds whole replacements for damaged files: among their backups, or in the table itself."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from engine.damage import refs
from engine.damage.reading import check_file
from engine.damage.structure import File, inspect
from engine.integrity.backups import Backup
from engine.integrity.survey import Survey
from engine.lancelib.files import Store
from engine.lancelib.manifest import FOOTER, format_of


@dataclass(frozen=True)
class Replacement:
    origin: str
    paths: list[str]  # that it writes
    put: Callable[[], None]
    doubt: str = ""  # why it may differ from the original


def find(survey: Survey) -> dict[File, Replacement]:
    found = {}
    for file in survey.damages:
        if file.root != survey.roots.own.uri:
            continue
        if file.kind == "manifest":
            replacement = of_manifest(survey, file)
        elif file.kind == "index" and file.path.split("/")[-2] == "_indices":
            replacement = of_segment(survey, file)
        else:
            replacement = from_backup(survey, file) or from_table(survey, file)
        if replacement:
            found[file] = replacement
    return found


def of_manifest(survey: Survey, file: File) -> Replacement | None:
    use = survey.uses[file]
    manifests = survey.manifests.get(use.history)
    new = manifests.rewritten.get(use.version) if manifests else None
    if not manifests or not new or new.transaction or use.version in manifests.vacated:
        return None
    return Replacement(new.origin, [file.path], lambda: manifests.write(new), new.doubt)


def of_segment(survey: Survey, folder: File) -> Replacement | None:
    """Complete an index segment whose files no manifest lists."""
    copy = survey.backups.copy
    own = survey.roots.own
    paths = [path for path in copy.under(folder.path) if not own.contains(path)] if copy else []
    if not copy or not paths or any(inspect(copy, File(copy.uri, path, "index")) for path in paths):
        return None

    def put() -> None:
        for path in paths:
            take(Backup(copy.uri, copy, path), own, path)

    return Replacement(copy.uri, paths, put)


def take(backup: Backup, table: Store, path: str) -> None:
    with backup.store.fetched(backup.path) as source:
        table.put(path, source)


def from_backup(survey: Survey, file: File) -> Replacement | None:
    backup = next((backup for backup in survey.backups.of(file) if fits(survey, backup, file)), None)
    if not backup:
        return None
    doubt = "the tag may have been moved since" if file.kind == "tag" else ""
    return Replacement(backup.origin, [file.path], lambda: take(backup, survey.roots.own, file.path), doubt)


def fits(survey: Survey, backup: Backup, file: File) -> bool:
    """Check a backup. Lance gives each file a random name and never changes it, but for tags and branches."""
    if file.kind in ("tag", "branch"):
        ref = refs.parse(file.root, file.path, backup.store.content(backup.path))
        if not ref or ref.damage or not survey.uses[file].history.manifests:
            return False
        return file.kind == "branch" or survey.has_version(*ref.target)
    other = replace(file, root=backup.store.uri, path=backup.path)
    if inspect(backup.store, other) or check_file(survey.roots, other):
        return False
    return not (survey.damages[file].decoded and alike(backup, survey.roots.own, file.path))


def alike(one: Backup, other: Store, path: str, step: int = 16 << 20) -> bool:
    """Say whether the copy was made after the damage."""
    size = one.store.size(one.path) or 0
    parts = [(at, min(step, size - at)) for at in range(0, size, step)]
    return size == other.size(path) and all(
        one.store.read(one.path, *part) == other.read(path, *part) for part in parts
    )


def from_table(survey: Survey, file: File) -> Replacement | None:
    use, content = survey.uses[file], None
    if file.kind == "transaction" and (version := use.history.at(use.version)):
        content = version.manifest.inline_transaction()
    elif file.kind == "branch":
        content = refs.of_branch(use.history, survey.refs)
    if not content:
        return without_padding(survey.roots.own, file)
    return Replacement("the table's manifests", [file.path], lambda: survey.roots.own.write(file.path, content))


def without_padding(table: Store, file: File) -> Replacement | None:
    """Some ways to copy a file fill its last block. Its footer is then still where the manifest expects it."""
    size = file.size or 0
    if not FOOTER <= size < (table.size(file.path) or 0) or not format_of(table.read(file.path, size - FOOTER, FOOTER)):
        return None

    def put() -> None:
        with table.fetched(file.path) as padded, tempfile.TemporaryDirectory() as folder:
            whole = shutil.copyfile(padded, Path(folder, "file"))
            os.truncate(whole, size)
            table.put(file.path, whole)

    return Replacement("the bytes before the padding", [file.path], put)
