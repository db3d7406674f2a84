"""Makes and opens manifests outside their table, since Lance opens no table whose newest one is damaged."""

from __future__ import annotations

import shutil
import tempfile
import uuid
import weakref
from pathlib import Path

import lance
from lance import LanceDataset

from engine.lancelib import manifest, protobuf, transactions
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.table import Table, new_session

HEADROOM = 1000  # fragment ids that a lost commit may have used, and that sessions may have cached


def stage(folder: Path, stored: ManifestFile, transaction: bytes = b"") -> LanceDataset:
    """Open a manifest as the only version of a table without data files."""
    files = {f"_versions/{stored.version}.manifest": stored.with_fields({manifest.BRANCH: None}).content}
    if transaction:
        files[f"_transactions/{Path(stored.transaction_file).name}"] = transaction
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)
    return lance.dataset(folder, session=new_session())


class Staged:
    """A manifest that is to replace a damaged one. `ds` has its metadata, and the clone at `address` reads its rows."""

    def __init__(self, table: Table, stored: ManifestFile, transaction: bytes) -> None:
        folder = Path(tempfile.mkdtemp())
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        self.manifest = stored
        self.ds = stage(folder / "staged", stored, transaction)
        self.address = str(folder / "clone")
        clone = self.ds.shallow_clone(self.address, stored.version)
        (source,) = clone.base_paths().keys() - self.ds.base_paths().keys()

        def moved(base: bytes) -> bytes:
            if dict(protobuf.fields(base)).get(manifest.BASE_ID, 0) != source:
                return base
            return protobuf.replaced(base, {manifest.BASE_PATH: table.uri.encode()})

        path, cloned = manifest.stored(Table(self.address, None), clone.version)
        cloned = cloned.with_message(protobuf.mapped(cloned.message, manifest.BASES, moved))
        Path(self.address, path).write_bytes(cloned.content)


def relabelled(stored: ManifestFile, version: int, transaction_file: str, committed: float | None) -> ManifestFile:
    """Give a manifest its place in a history. Without a time, it keeps its own."""
    if committed is not None:
        seconds, nanoseconds = divmod(int(committed * 1e9), 10**9)
        stored = stored.with_fields(
            {manifest.TIMESTAMP: protobuf.numeric(1, seconds) + protobuf.numeric(2, nanoseconds)}
        )
    return stored.without_transaction().with_fields(
        {manifest.VERSION: version, manifest.TRANSACTION_FILE: transaction_file.encode() or None}
    )


def reserving(stored: ManifestFile, ids: int) -> ManifestFile:
    return stored.with_fields({manifest.LAST_FRAGMENT: last_fragment(stored) + ids}) if ids else stored


def last_fragment(stored: ManifestFile) -> int:
    """Return the highest fragment id that was ever used."""
    return int(max([stored.fields.get(manifest.LAST_FRAGMENT, 0), *stored.fragment_ids()]))


def placeholder_id(version: int) -> str:
    return str(uuid.uuid5(uuid.NAMESPACE_OID, f"lancemaster placeholder {version}"))


def gap_id(version: int) -> str:
    return transactions.derive(placeholder_id(version), "gap")


def is_placeholder(stored: ManifestFile) -> bool:
    return placeholder_id(stored.version) in stored.transaction_file or fills_gap(stored)


def fills_gap(stored: ManifestFile) -> bool:
    """Say whether it is a placeholder whose next version was built on the lost one, and not on this."""
    return gap_id(stored.version) in stored.transaction_file


def placeholder(
    previous: ManifestFile, version: int, committed: float, *, in_gap: bool = False
) -> tuple[ManifestFile, bytes]:
    """Return the manifest and the transaction of a restore. Each writer that has read an older version fails at it."""
    uid = gap_id(version) if in_gap else placeholder_id(version)
    transaction = protobuf.replaced(
        b"",
        {
            transactions.READ_VERSION: version - 1,
            transactions.ID: uid.encode(),
            transactions.Operation.RESTORE: protobuf.numeric(1, previous.version),
        },
    )
    return relabelled(reserving(previous, HEADROOM), version, f"{version - 1}-{uid}.txn", committed), transaction
