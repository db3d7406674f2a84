"""Finds whole spares for damaged files: in a copy of the table, or in the table itself."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from engine.integrity import refs
from engine.integrity.flaws import File, inspect
from engine.integrity.place import Place, place
from engine.integrity.reading import check_file
from engine.integrity.survey import Survey
from engine.outcome import Failure, Outcome


@dataclass(frozen=True)
class Spare:
    origin: str
    put: Callable[[], None]


def find(survey: Survey) -> dict[File, Spare]:
    copy = place(survey.copy.uri, survey.copy.options) if survey.copy else None
    if copy and not copy.under("_versions"):
        raise Failure(Outcome.REFUSED, f"{copy.uri} is no table; give --from the folder that holds its _versions")
    own = [file for file in survey.flaws if file.root == survey.roots.own.uri]
    found = {file: (copy and from_copy(survey, copy, file)) or from_table(survey, file) for file in own}
    return {file: spare for file, spare in found.items() if spare}


def from_copy(survey: Survey, copy: Place, file: File) -> Spare | None:
    """Lance gives each file a random name and never changes it. Only manifests, tags and branches need more proof."""
    use, paths = survey.uses[file], [file.path]
    if file.kind == "manifest":
        fits = use.version in use.line.spares
    elif file.kind in ("tag", "branch"):
        ref = refs.read(copy, file.path)
        lines = {line.branch: line for line in survey.lines}
        fits = ref is not None and not ref.flaw and bool(use.line.manifests)
        if fits and ref and file.kind == "tag":
            fits = ref.target[0] in lines and ref.target[1] in lines[ref.target[0]].whole
    elif file.kind == "index" and file.path.split("/")[-2] == "_indices":  # the folder of a segment
        paths = [] if survey.flaws[file].decoded else copy.under(file.path)
        fits = bool(paths) and not any(inspect(copy, File(copy.uri, path, "index")) for path in paths)
    else:
        fits = not inspect(copy, file) and not check_file(survey.roots, File(copy.uri, file.path, file.kind))
        fits = fits and not (survey.flaws[file].decoded and alike(copy, survey.roots.own, file.path))

    def put() -> None:
        for path in paths:
            with copy.fetched(path) as source:
                survey.roots.own.put(path, source)

    return Spare(copy.uri, put) if fits else None


def alike(one: Place, other: Place, path: str, step: int = 16 << 20) -> bool:
    """Say whether the copy was made after the damage."""
    size = one.size(path) or 0
    parts = [(at, min(step, size - at)) for at in range(0, size, step)]
    return size == other.size(path) and all(one.read(path, *part) == other.read(path, *part) for part in parts)


def from_table(survey: Survey, file: File) -> Spare | None:
    use, content = survey.uses[file], None
    if file.kind == "transaction" and (version := use.line.at(use.version)):
        content = version.inline_transaction()
    elif file.kind == "branch":
        content = refs.of_branch(use.line, survey.refs)
    return Spare("the table's manifests", lambda: survey.roots.own.write(file.path, content)) if content else None
