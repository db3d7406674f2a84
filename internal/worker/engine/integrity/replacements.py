"""Finds whole replacements for damaged files: among their backups, or in the table itself."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from engine import commit
from engine.damage import refs
from engine.damage.reading import check_file
from engine.damage.structure import File, inspect
from engine.damage.versions import Version
from engine.integrity.backups import Backup
from engine.integrity.relatives import whole_manifest
from engine.integrity.survey import Survey, of
from engine.lancelib.files import Store
from engine.lancelib.manifest import FOOTER, format_of


@dataclass(frozen=True)
class Replacement:
    origin: str
    paths: list[str]  # that it writes
    put: Callable[[], None]
    doubt: str = ""  # why it may differ from the original
    step: str = ""  # what is done, if the file itself stays


def find(survey: Survey) -> dict[File, Replacement]:
    found = {}
    for file in survey.damages:
        if file.root != survey.roots.own.uri:
            continue
        if file.kind == "manifest":
            replacement = of_manifest(survey, file)
        elif file.kind == "index" and file.path.split("/")[-2] == "_indices":
            replacement = of_segment(survey, file)
        elif file.kind == "tag":
            replacement = of_tag(survey, file)
        elif file.kind == "branch":
            replacement = of_branch(survey, file)
        elif file.kind == "transaction":
            replacement = from_manifest(survey, file) or from_backup(survey, file)
        else:
            replacement = from_backup(survey, file)
        replacement = replacement or without_padding(survey.roots.own, file)
        if replacement:
            found[file] = replacement
    return found


def of_manifest(survey: Survey, file: File) -> Replacement | None:
    if head := survey.incomplete.get(file):
        return completing(survey, head)
    use = survey.uses[file]
    manifests = survey.manifests.get(use.history)
    new = manifests.rewritten.get(use.version) if manifests else None
    if not manifests or not new or new.transaction or use.version in manifests.vacated:
        return None
    return Replacement(new.origin, [file.path], lambda: manifests.write(new), new.doubt)


def completing(survey: Survey, head: Version) -> Replacement:
    def put() -> None:
        commit.complete(survey.job.on(head.history.table), head.ds)

    step = f"commit a version{of(head.history)} with the same rows, and the schema that Lance derives from their files"
    return Replacement("Lance", [], put, step=step)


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
    return taking(survey, backup, file) if backup else None


def taking(survey: Survey, backup: Backup, file: File, doubt: str = "") -> Replacement:
    return Replacement(backup.origin, [file.path], lambda: take(backup, survey.roots.own, file.path), doubt)


def fits(survey: Survey, backup: Backup, file: File) -> bool:
    """Check the backup of a file that has a random name, and that Lance never changes."""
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


def from_manifest(survey: Survey, transaction: File) -> Replacement | None:
    use = survey.uses[transaction]
    version = use.history.at(use.version)
    return writing(survey, transaction, version.manifest.inline_transaction() if version else None)


def writing(survey: Survey, file: File, content: bytes | None) -> Replacement | None:
    if not content:
        return None
    return Replacement("the table's manifests", [file.path], lambda: survey.roots.own.write(file.path, content))


def earlier_refs(survey: Survey, file: File) -> Iterator[tuple[Backup, refs.Ref]]:
    """Yield the whole backups of a tag or a branch. It may have been moved, or deleted and created again, since."""
    for backup in survey.backups.of(file) if survey.uses[file].history.manifests else []:
        ref = refs.parse(file.root, file.path, backup.store.content(backup.path))
        if ref and not ref.damage:
            yield backup, ref


def of_tag(survey: Survey, file: File) -> Replacement | None:
    """Nothing in a table confirms a tag, so a person has to accept the version that it gets."""
    for backup, ref in earlier_refs(survey, file):
        if not survey.has_version(*ref.target) or shares_version(survey, backup, *ref.target) is False:
            continue
        doubt = f"the tag {ref.name} then names {version_name(*ref.target)}, and may have been moved since that backup"
        return taking(survey, backup, file, doubt)
    return None


def of_branch(survey: Survey, file: File) -> Replacement | None:
    """Prefer a backup that has the same branch, then the branch's first manifest, then a backup that may be older."""
    history = survey.uses[file].history
    found = list(earlier_refs(survey, file))
    for backup, _ in found:
        if shares_version(survey, backup, history.branch, min(history.manifests)):
            return taking(survey, backup, file)
    if own := writing(survey, file, refs.of_branch(history, survey.refs)):
        return own
    for backup, ref in found:
        if ref.parent[1] <= min(history.manifests):
            doubt = (
                f"the branch {ref.name} then forks at {version_name(*ref.parent)}, which nothing confirms; if it was "
                "created again since that backup, a cleanup may delete its files"
            )
            return taking(survey, backup, file, doubt)
    return None


def shares_version(survey: Survey, backup: Backup, branch: str, number: int) -> bool | None:
    """Say whether the same commit made a version in the table and in its copy, or None if one of them lacks it."""
    prefix = f"tree/{branch}/" if branch else ""
    ours, theirs = (whole_manifest(store, prefix, number) for store in (survey.roots.own, backup.store))
    if not ours or not theirs or not ours.transaction_file:
        return None
    return ours.transaction_file == theirs.transaction_file


def version_name(branch: str, number: int) -> str:
    return f"version {number} of the branch {branch}" if branch else f"version {number}"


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
