"""Makes and opens manifests outside their table, since Lance opens no table whose newest one is damaged."""

from __future__ import annotations

import shutil
import tempfile
import uuid
import weakref
from dataclasses import replace
from pathlib import Path

import lance
import pyarrow as pa
from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.lancelib import manifest, protobuf, transactions
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.table import Table, new_session

HEADROOM = 1000  # fragment ids that a lost commit may have used, and that sessions may have cached
FIRST_OF_V2 = 3  # early files of format 2.0 have the version 0.3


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


def relabelled(stored: ManifestFile, version: int, transaction_file: str, committed: float) -> ManifestFile:
    seconds, nanoseconds = divmod(int(committed * 1e9), 10**9)
    return stored.with_fields(
        {
            manifest.VERSION: version,
            manifest.TIMESTAMP: protobuf.numeric(1, seconds) + protobuf.numeric(2, nanoseconds),
            manifest.TRANSACTION_FILE: transaction_file.encode(),
            **dict.fromkeys(manifest.TRANSACTION_SECTIONS),
        }
    )


def reserving(stored: ManifestFile, ids: int) -> ManifestFile:
    used = [dict(protobuf.fields(fragment)).get(1, 0) for fragment in stored.fragments()]
    return stored.with_fields(
        {manifest.LAST_FRAGMENT: max([stored.fields.get(manifest.LAST_FRAGMENT, 0), *used]) + ids}
    )


def replayed(previous: ManifestFile | None, transaction: bytes, restored: ManifestFile | None) -> ManifestFile:
    """Have Lance commit a transaction file again. `restored` is the version that it names, if it is a restore."""
    number, operation = transactions.operation_of(transaction)
    if previous and number == transactions.RESERVE_FRAGMENTS:  # pylance cannot commit that
        return reserving(previous, dict(protobuf.fields(operation)).get(1, 0))
    with tempfile.TemporaryDirectory() as folder:
        table = Table(f"{folder}/table", None)
        tx = replace(decoded(Path(folder), transaction), read_version=previous.version if previous else 0)
        if previous:
            tx = with_replaced_segments(tx, previous)
            previous = with_format_of(tx, previous)
        fragments = []
        for version in filter(None, (restored, previous)):
            fragments += [f.metadata for f in stage(Path(table.uri), version).get_fragments()]
        unsized = stub_unsized_files(Path(table.uri), fragments + fragments_of(tx))
        _, made = manifest.stored(table, LanceDataset.commit(table.uri, tx).version)
        again = made.inline_transaction() or table.files.content(f"_transactions/{made.transaction_file}") or b""
    if dict(protobuf.fields(operation)).keys() - dict(protobuf.fields(transactions.operation_of(again)[1])).keys():
        raise ValueError("pylance leaves out a part of the transaction")
    made = without_sizes(made, unsized)
    return made.with_fields({manifest.BRANCH: previous.fields.get(manifest.BRANCH) if previous else None})


def with_format_of(tx: lance.Transaction, previous: ManifestFile) -> ManifestFile:
    """Give the table the file format of the rows that fill it. No transaction notes that an overwrite changed it."""
    files = [file for fragment in fragments_of(tx) for file in fragment.files]
    formats = {format_name(file.file_major_version, file.file_minor_version) for file in files}
    if len(formats) != 1 or (previous.fragments() and not isinstance(tx.operation, lance.LanceOperation.Overwrite)):
        return previous
    named = protobuf.replaced(b"", {1: b"lance", 2: formats.pop().encode()})
    return previous.with_fields({manifest.DATA_FORMAT: named, manifest.FRAGMENTS: None})


def format_name(major: int, minor: int) -> str:
    if major:
        return f"{major}.{minor}"
    return "2.0" if minor == FIRST_OF_V2 else "0.1"


def fragments_of(tx: lance.Transaction) -> list[FragmentMetadata]:
    found: list[FragmentMetadata] = []
    for holder in (tx.operation, *getattr(tx.operation, "groups", [])):
        for name in ("fragments", "new_fragments", "updated_fragments"):
            found += getattr(holder, name, [])
    return found


def stub_unsized_files(folder: Path, fragments: list[FragmentMetadata]) -> set[str]:
    """Stand in for the data files whose sizes an old writer did not note. A commit looks those up."""
    names = {file.path for fragment in fragments for file in fragment.files if not file.file_size_bytes}
    for name in names:
        (folder / "data").mkdir(parents=True, exist_ok=True)
        (folder / "data" / Path(name).name).write_bytes(b"\0")
    return names


def without_sizes(stored: ManifestFile, names: set[str]) -> ManifestFile:
    def unsized(file: bytes) -> bytes:
        name = dict(protobuf.fields(file))[manifest.FILE_PATH].decode()
        return protobuf.replaced(file, {manifest.FILE_SIZE: None}) if name in names else file

    def in_fragment(fragment: bytes) -> bytes:
        return protobuf.mapped(fragment, manifest.FILES, unsized)

    return stored.with_message(protobuf.mapped(stored.message, manifest.FRAGMENTS, in_fragment))


def with_replaced_segments(tx: lance.Transaction, previous: ManifestFile) -> lance.Transaction:
    """Name the segments that a new index replaces. An older Lance leaves them out, and goes by the name."""
    if not isinstance(tx.operation, lance.LanceOperation.CreateIndex):
        return tx
    new = tx.operation.new_indices
    removed = list(tx.operation.removed_indices)
    named = {index.uuid for index in (*new, *removed)}
    for old in previous.segments():
        overlaps = any(index.name == old.name and old.fragments & set(index.fragment_ids) for index in new)
        if overlaps and old.id not in named:
            removed.append(transactions.stub(old.id, old.name))
    return replace(tx, operation=lance.LanceOperation.CreateIndex(new, removed))


def decoded(folder: Path, transaction: bytes) -> lance.Transaction:
    """Decode a transaction file. pylance reads only one that a manifest names."""
    empty = Table(str(folder / "empty"), None)
    lance.write_dataset(pa.schema({"none": pa.int8()}).empty_table(), empty.uri)
    naming = relabelled(manifest.stored(empty, 1)[1], 1, "only.txn", 1)
    tx = stage(folder / "naming", naming, transaction).read_transaction(1)
    if not tx:
        raise ValueError("pylance cannot read the transaction")
    return tx


def placeholder_id(version: int) -> str:
    return str(uuid.uuid5(uuid.NAMESPACE_OID, f"lancemaster placeholder {version}"))


def is_placeholder(stored: ManifestFile) -> bool:
    return placeholder_id(stored.version) in stored.transaction_file


def placeholder(previous: ManifestFile, version: int, committed: float) -> tuple[ManifestFile, bytes]:
    """Return the manifest and the transaction of a restore. Each writer that has read an older version fails at it."""
    uid = placeholder_id(version)
    transaction = protobuf.replaced(
        b"",
        {
            transactions.READ_VERSION: version - 1,
            transactions.ID: uid.encode(),
            transactions.RESTORE: protobuf.numeric(1, previous.version),
        },
    )
    return relabelled(reserving(previous, HEADROOM), version, f"{version - 1}-{uid}.txn", committed), transaction
