"""Finds whole spares for damaged files: in a copy of the table, or in the table itself."""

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
from engine.integrity.survey import Survey
from engine.lancelib.files import Store
from engine.lancelib.manifest import FOOTER, format_of
from engine.outcome import Failure, Outcome


@dataclass(frozen=True)
class Spare:
    origin: str
    paths: list[str]  # that it writes
    put: Callable[[], None]


def find(survey: Survey) -> dict[File, Spare]:
    copy = survey.copy.files if survey.copy else None
    if copy and not copy.under("_versions"):
        raise Failure(Outcome.REFUSED, f"{copy.uri} is no table; give --from the folder that holds its _versions")
    own = [file for file in survey.damages if file.root == survey.roots.own.uri]
    found = {file: (copy and from_copy(survey, copy, file)) or from_table(survey, file) for file in own}
    return {file: spare for file, spare in found.items() if spare}


def from_copy(survey: Survey, copy: Store, file: File) -> Spare | None:
    """Lance gives each file a random name and never changes it. Only manifests, tags and branches need more proof."""
    use, sources = survey.uses[file], {file.path: name_in(copy, file)}
    if file.kind == "manifest":
        fits = use.version in use.history.spares
    elif file.kind in ("tag", "branch"):
        ref = refs.read(copy, file.path)
        histories = {history.branch: history for history in survey.histories}
        fits = ref is not None and not ref.damage and bool(use.history.manifests)
        if fits and ref and file.kind == "tag":
            fits = ref.target[0] in histories and ref.target[1] in histories[ref.target[0]].whole
    elif file.kind == "index" and file.path.split("/")[-2] == "_indices":  # the folder of a segment
        sources = {path: path for path in copy.under(file.path) if survey.roots.own.size(path) is None}
        fits = bool(sources) and not any(inspect(copy, File(copy.uri, path, "index")) for path in sources)
    else:
        spare = replace(file, root=copy.uri, path=sources[file.path])
        fits = not inspect(copy, spare) and not check_file(survey.roots, spare)
        fits = fits and not (survey.damages[file].decoded and alike(copy, survey.roots.own, file.path))

    def put() -> None:
        for path, name in sources.items():
            with copy.fetched(name) as source:
                survey.roots.own.put(path, source)

    return Spare(copy.uri, list(sources), put) if fits else None


def name_in(copy: Store, file: File) -> str:
    """The name of a deletion file begins with the id of its fragment, which a rollback or an undo may have changed."""
    if file.kind != "deletion" or copy.size(file.path) is not None:
        return file.path
    folder, _, name = file.path.rpartition("/")
    return next((path for path in copy.under(folder) if path.endswith(name[name.index("-") :])), file.path)


def alike(one: Store, other: Store, path: str, step: int = 16 << 20) -> bool:
    """Say whether the copy was made after the damage."""
    size = one.size(path) or 0
    parts = [(at, min(step, size - at)) for at in range(0, size, step)]
    return size == other.size(path) and all(one.read(path, *part) == other.read(path, *part) for part in parts)


def from_table(survey: Survey, file: File) -> Spare | None:
    use, content = survey.uses[file], None
    if file.kind == "transaction" and (version := use.history.at(use.version)):
        content = version.manifest.inline_transaction()
    elif file.kind == "branch":
        content = refs.of_branch(use.history, survey.refs)
    if not content:
        return without_padding(survey.roots.own, file)
    return Spare("the table's manifests", [file.path], lambda: survey.roots.own.write(file.path, content))


def without_padding(table: Store, file: File) -> Spare | None:
    """Some ways to copy a file fill its last block. Its footer is then still where the manifest expects it."""
    size = file.size or 0
    if not FOOTER <= size < (table.size(file.path) or 0) or not format_of(table.read(file.path, size - FOOTER, FOOTER)):
        return None

    def put() -> None:
        with table.fetched(file.path) as padded, tempfile.TemporaryDirectory() as folder:
            whole = shutil.copyfile(padded, Path(folder, "file"))
            os.truncate(whole, size)
            table.put(file.path, whole)

    return Spare("the bytes before the padding", [file.path], put)
