"""Keeps one version of a table for a long reader."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, Any, TypedDict

from lancemaster._hold import LAPSED, VERDICT_SECONDS, paths, this_program, watched
from lancemaster._program import Duration, Folder, Process, Timeout, flags
from lancemaster._results import JSON

if TYPE_CHECKING:
    from lance import LanceDataset
    from typing_extensions import Unpack

# The pin's command prints the version and the table, and ends with its standard input: when the block ends, or Python
# is killed.
AWAIT_END = [
    "/bin/sh",
    "-c",
    'printf \'%s %s\\n\' "$LANCEMASTER_PIN_VERSION" "$LANCEMASTER_PIN_URI"; read -r _; exit 0',
]


class Reach(TypedDict, total=False):
    """How the program reaches a table."""

    option: Mapping[str, str]  # of a REST catalog
    timeout: Timeout
    env: Mapping[str, str]


class Choice(Reach, total=False):
    """What a new pin keeps."""

    version: int | str  # a number, or the name of a tag or a pin
    accept_client_bugs: bool


@dataclass(frozen=True)
class Pin:
    """A tag that expires. Its state is active, running, lapsed or lost."""

    name: str
    version: int
    state: str
    expires: datetime
    holders: list[str]
    raw: JSON = field(repr=False)

    @classmethod
    def of(cls, raw: JSON) -> Pin:
        expires = datetime.fromisoformat(raw["expires_at"].replace("Z", "+00:00"))
        return cls(raw["name"], raw["version"], raw["state"], expires, raw.get("holders", []), raw)


def words_of(table: Folder, options: Choice | Reach, **more: object) -> list[str]:
    """Spell the flags and the table. No name of a table may be taken for a subcommand."""
    given: dict[str, Any] = {name: value for name, value in options.items() if name != "env"}
    given["option"] = [f"{key}={value}" for key, value in given.get("option", {}).items()] or None
    (word,) = paths([table])
    return [*flags(**given, **more), f"./{word}" if word in ("list", "extend", "release") else word]


@contextmanager
def pin(
    table: Folder,
    name: str | None = None,
    keep: Duration | None = None,
    *,
    holder: str | None = None,
    open_with: Mapping[str, Any] | None = None,
    **choice: Unpack[Choice],
) -> Iterator[LanceDataset]:
    """Keep one version of a table during a `with` block, and give it as a dataset.

    With `keep`, the pin lasts at least that long from now, also after the block. `open_with` has further arguments of
    `lance.dataset`. The block's end raises `Failed` if the version was lost meanwhile, or may have been.
    """
    import lance  # noqa: PLC0415 - the other calls do without it

    words = words_of(table, choice, holder=holder or this_program(), **{"as": name, "for": keep})
    process: Process[None] = Process(["pin", *words, "--", *AWAIT_END], choice.get("env", {}), lambda _: None)
    owner = os.getpid()
    try:
        granted = process.child.stdout.readline() if process.child.stdout else ""
        if granted:
            version, _, uri = granted.removesuffix("\n").partition(" ")
            arguments = dict(open_with or {})
            with watched(process, "the pin has ended, so a cleanup can remove its version"):
                yield lance.dataset(None if "namespace_client" in arguments else uri, int(version), **arguments)
    finally:
        if os.getpid() == owner:  # a loader's fork may leave the block, too
            process.finish(VERDICT_SECONDS)
            process.stop()
    if not granted or process.child.returncode in LAPSED:
        raise process.failure()


def create_pin(table: Folder, name: str, keep: Duration, **choice: Unpack[Choice]) -> Pin:
    """Keep one version of a table for some time. A pin of that name keeps its version, and is extended."""
    words = words_of(table, choice, **{"as": name, "for": keep})
    return Process(["pin", *words], choice.get("env", {}), Pin.of).result()


def list_pins(table: Folder, **reach: Unpack[Reach]) -> list[Pin]:
    """Return the pins of a table, by name."""
    words = ["pin", "list", *words_of(table, reach)]
    return Process(words, reach.get("env", {}), lambda found: [Pin.of(raw) for raw in found["pins"]]).result()


def extend_pin(table: Folder, name: str, keep: Duration, **reach: Unpack[Reach]) -> Pin:
    """Keep a pin at least so long from now."""
    words = ["pin", "extend", *words_of(table, reach, **{"for": keep}), "--", name]
    return Process(words, reach.get("env", {}), Pin.of).result()


def release_pin(table: Folder, name: str, *, force: bool = False, **reach: Unpack[Reach]) -> None:
    """Remove a pin. Without `force`, one whose version a clone or a branch needs raises `Failed`."""
    words = ["pin", "release", *words_of(table, reach, force=force), "--", name]
    Process(words, reach.get("env", {}), lambda released: released).result()
