"""Names the manifests that a cleanup has taken from Lance's sight, and whose files it has yet to delete.

They stay in _versions, where a rename needs neither room nor more rights than a delete. No Lance takes the name for a
manifest, and it sorts after all of them. internal/lance/inspect/retired.go reads the same.
"""

from __future__ import annotations

from collections.abc import Iterable

NAME = "retired."
PREFIX = f"_versions/{NAME}"
INTACT = f"{PREFIX}intact"  # an empty file: no cleanup has begun to delete the files of the retired versions


def path_of(manifest: str) -> str:
    return PREFIX + manifest.removeprefix("_versions/").removesuffix(".manifest")


def among(paths: Iterable[str]) -> list[str]:
    """Return the paths that the retired manifests among some files have had."""
    numbers = (path.removeprefix(PREFIX) for path in paths if path.startswith(PREFIX))
    return [f"_versions/{number}.manifest" for number in numbers if number.isdecimal()]
