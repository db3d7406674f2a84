"""Makes the version that follows a given one, for commit.race, and watches for the commits of others."""

from __future__ import annotations

import contextlib
import json
import time
import uuid
from dataclasses import dataclass, field

import lance

from engine.lancelib import derived, manifest, protobuf, staging, transactions
from engine.lancelib.files import Store
from engine.lancelib.manifest import LENGTH, ManifestFile
from engine.lancelib.protobuf import delimited, numeric
from engine.lancelib.transactions import Operation

POLL = 0.001  # seconds
LARGEST_INLINE = 64 << 10  # bytes of a transaction of which the manifest gets a copy


@dataclass(frozen=True)
class Successor:
    stored: ManifestFile
    transaction: bytes
    deletions: dict[str, bytes] = field(default_factory=dict)  # its new files, by their paths

    def files(self) -> dict[str, bytes]:
        """Return what has to be written before the manifest."""
        return {f"_transactions/{self.stored.transaction_file}": self.transaction} | self.deletions


def of(changed: ManifestFile, operation: bytes, uid: str = "") -> Successor:
    """Label a changed copy of the newest manifest as Lance would. `operation` has the transaction's other fields."""
    uid = uid or str(uuid.uuid4())
    transaction = protobuf.replaced(b"", {transactions.READ_VERSION: changed.version, transactions.ID: uid.encode()})
    transaction += operation
    labelled = staging.relabelled(changed, changed.version + 1, f"{changed.version}-{uid}.txn", time.time())
    values: dict[int, int | bytes | None] = {
        manifest.WRITER: delimited(1, b"lance") + delimited(2, lance.__version__.encode())
    }
    sections = b""
    inline = transaction if len(transaction) <= LARGEST_INLINE else b""
    for number, section in ((manifest.INDEX_SECTION, changed.index_section()), (manifest.TRANSACTION_SECTION, inline)):
        values[number] = len(sections) if section else None
        sections += len(section).to_bytes(LENGTH, "little") + section if section else b""
    message = protobuf.ordered(protobuf.replaced(labelled.message, values))  # see manifest.beginning_of
    return Successor(manifest.assembled(sections, message, changed.content[-8:]), transaction)


def reservation(head: ManifestFile, ids: int, uid: str) -> Successor:
    return of(staging.reserving(head, ids), delimited(Operation.RESERVE_FRAGMENTS, numeric(1, ids)), uid)


def shape(stored: ManifestFile) -> object:
    """Return what the guards of a commit look at. Appends, updates and deletes leave it as it is."""
    return stored.flags - manifest.DELETION_FILES, derived.settings(stored.message), stored.index_paths()


def await_next(files: Store, path: str, version: int, patience: float) -> ManifestFile | None:
    """Return the next version as soon as somebody commits it. `path` is that of any manifest."""
    deadline = time.monotonic() + patience
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, ValueError):  # a lasting error shows in the next attempt
            content = files.whole(manifest.path_like(path, version + 1))
            manifest.split(content)
            return ManifestFile(content)
        time.sleep(POLL)
    return None


def advance_hint(files: Store, version: int) -> None:
    """Keep a current hint current. Once a cleanup leaves a gap after an old one, Lance opens the wrong version."""
    with contextlib.suppress(OSError, ValueError):  # the commit stands all the same
        if manifest.hinted(files) == version - 1:
            files.write(manifest.HINT, json.dumps({"version": version}, separators=(",", ":")).encode())
