"""What erasures of rows note in their table. None of it tells the filter or a value.

The state lets the next erasure finish one that was killed: it lists each file before that is written, and each that is
to go before a version loses it. A finished erasure leaves a receipt.
"""

from __future__ import annotations

import hashlib
import json
import time
import uuid
from collections.abc import Container
from dataclasses import asdict, dataclass, field
from datetime import datetime, timezone

from engine.lancelib.table import Table
from engine.outcome import Failure, Outcome
from engine.protocol import RowLoss

FOLDER = "_lancemaster/erasures"
STATE = f"{FOLDER}/state.json"


@dataclass
class Loss:
    """The rows that a tag, a pin or a branch is about to lose, or has lost."""

    kind: str
    name: str
    rows: int
    manifest: str  # a digest of the one that has them


@dataclass
class State:
    owner: str = ""  # the attempt that may change versions
    began: float = 0  # 0: no erasure is unfinished
    version: int = 0  # the newest one at that time
    losses: list[Loss] = field(default_factory=list)
    drafts: list[str] = field(default_factory=list)  # new files and folders; those that no version names go
    replaced: list[str] = field(default_factory=list)  # the same for old ones
    doomed: list[str] = field(default_factory=list)  # old ones with erased values, which no version may keep
    copies: dict[str, str] = field(default_factory=dict)  # that have passed their test, by a digest of what they are
    blobs: dict[str, list[list[int]]] = field(default_factory=dict)  # ranges to overwrite, by the names of their files
    built: dict[str, list[int]] = field(default_factory=dict)  # the fragments that our own index segments have read

    def __post_init__(self) -> None:
        self._is_owned = False

    @classmethod
    def of(cls, table: Table) -> State:
        content = table.files.content(STATE)
        if content is None:
            return cls()
        try:
            stored = json.loads(content)
            return cls(**stored | {"losses": [Loss(**loss) for loss in stored["losses"]]})
        except (KeyError, TypeError, ValueError) as error:
            why = f"{table.uri}/{STATE} is damaged, so it is not known what an earlier erasure has left undone"
            cure = "delete it, and erase with --orphan-age 1s while nothing writes"
            raise Failure(Outcome.DAMAGED, why).then(cure) from error

    def save(self, table: Table) -> None:
        """The first call takes the erasure over from the attempt that had it when the state was read."""
        self.check_owner(table)
        self.owner = self.owner if self._is_owned else str(uuid.uuid4())
        table.files.write(STATE, json.dumps(asdict(self)).encode())
        self._is_owned = True

    def check_owner(self, table: Table) -> None:
        if State.of(table).owner != self.owner:
            raise Failure(Outcome.CONFLICT, "another erasure has taken over").then("run it again when that has ended")

    def begin(self, version: int) -> None:
        self.began = self.began or time.time()
        self.version = self.version or version

    def lost(self) -> list[RowLoss]:
        rows: dict[tuple[str, str], int] = {}
        for loss in self.losses:
            rows[loss.kind, loss.name] = rows.get((loss.kind, loss.name), 0) + loss.rows
        return [RowLoss(kind=kind, name=name, rows=count) for (kind, name), count in rows.items()]

    def finish(self, table: Table, segments: Container[str]) -> str:
        """Write the receipt, and return its path."""
        path = f"{FOLDER}/{stamp(self.began).replace(':', '')}-{digest(str(self.began).encode())[:6]}.json"
        receipt = {"began": stamp(self.began), "finished": stamp(time.time()), "erased": self.lost()}
        table.files.write(path, json.dumps(receipt, indent=2).encode())
        self.reset(table, segments)
        return path

    def reset(self, table: Table, segments: Container[str]) -> None:
        """Keep only what is known of some index segments."""
        self.check_owner(table)
        if built := {segment: fragments for segment, fragments in self.built.items() if segment in segments}:
            table.files.write(STATE, json.dumps(asdict(State(built=built))).encode())
        else:
            table.files.remove(STATE)


def stamp(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:32]
