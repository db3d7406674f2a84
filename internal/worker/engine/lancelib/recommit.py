"""Has Lance commit a transaction file again in a scratch folder, with the result that its writer had."""

from __future__ import annotations

import tempfile
from dataclasses import replace
from pathlib import Path

import lance
import pyarrow as pa
from lance import LanceDataset
from lance.fragment import DataFile, FragmentMetadata

from engine.lancelib import forks, manifest, protobuf, reuse, transactions
from engine.lancelib.manifest import ManifestFile, StoredSegment
from engine.lancelib.staging import last_fragment, relabelled, reserving, stage
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation

FIRST_OF_V2 = 3  # early files of format 2.0 have the version 0.3
KEEPS_COUNTING = 11  # the first Lance whose overwrite does not number its fragments from 0
CONFIG_FIELDS = {1: 6, 2: 6, 3: 8, 4: 9}  # of UpdateConfig: the old ones, and those that Lance translates them to
# Fields of Rewrite, and of its RewrittenIndex.
REWRITTEN_INDEXES = 4
NEW_SEGMENT_ID = 2
NEW_SEGMENT_FILES = 5
# The details of a vector index that only name its type: as pylance does, and as a Lance before 7 does.
VECTOR_DETAILS = protobuf.delimited(1, b"/lance.index.pb.VectorIndexDetails")
OLD_VECTOR_DETAILS = protobuf.delimited(1, b"/lance.table.VectorIndexDetails")
KEEPS_EMPTY_VECTOR_INDEXES = 7  # the first Lance that was seen to
PRUNING = {Operation.DELETE, Operation.UPDATE, Operation.MERGE, Operation.PROJECT}  # these drop them before it


def recommitted(
    previous: ManifestFile | None, transaction: bytes, restored: ManifestFile | None, writer: int, stable_row_ids: bool
) -> ManifestFile:
    """Return the manifest that a transaction makes of the previous one, in a major version of Lance.

    `restored` is the version that it names, if it is a restore. `stable_row_ids` counts for a new table only.
    """
    kind, operation = transactions.effect_of(transaction)
    if not previous:
        return by_lance(None, transaction, None, stable_row_ids)
    if kind == Operation.RESERVE_FRAGMENTS:  # pylance can commit neither this nor the next
        return reserving(previous, dict(protobuf.fields(operation)).get(1, 0))
    if kind == Operation.UPDATE_BASES:
        return with_bases(previous, protobuf.repeated(operation, 1))
    if kind == Operation.OVERWRITE and writer < KEEPS_COUNTING:
        unnumbered = previous.with_fields({manifest.FRAGMENTS: None, manifest.LAST_FRAGMENT: None})
        made = by_lance(unnumbered, transaction, None)
        return made.with_fields({manifest.LAST_FRAGMENT: max(last_fragment(previous), last_fragment(made))})
    made = by_lance(with_known_types(previous), transaction, restored)
    entries = [with_type_of(previous, entry) for entry in made.index_entries()]
    if kind in PRUNING and writer < KEEPS_EMPTY_VECTOR_INDEXES:
        left = made.fragment_ids()
        entries = [e for e in entries if not has_old_type(e) or StoredSegment.parse(e).fragments & left]
    return made.with_index_entries([as_committed(entry, kind, operation) for entry in entries])


def with_known_types(stored: ManifestFile) -> ManifestFile:
    """Rename the type of an older vector index. pylance would ignore it, and not update which fragments it covers."""
    entries = [with_details(e, VECTOR_DETAILS) if has_old_type(e) else e for e in stored.index_entries()]
    return stored.with_index_entries(entries)


def has_old_type(entry: bytes) -> bool:
    return dict(protobuf.fields(entry)).get(manifest.SEGMENT_DETAILS) == OLD_VECTOR_DETAILS


def with_details(entry: bytes, details: bytes) -> bytes:
    return protobuf.replaced(entry, {manifest.SEGMENT_DETAILS: details})


def with_type_of(previous: ManifestFile, entry: bytes) -> bytes:
    """Take the renaming back. This goes by the name, since a compaction gives a segment a new id."""
    renamed = {StoredSegment.parse(old).name for old in previous.index_entries() if has_old_type(old)}
    is_bare = dict(protobuf.fields(entry)).get(manifest.SEGMENT_DETAILS) == VECTOR_DETAILS
    return with_details(entry, OLD_VECTOR_DETAILS) if is_bare and StoredSegment.parse(entry).name in renamed else entry


def by_lance(
    previous: ManifestFile | None, transaction: bytes, restored: ManifestFile | None, stable_row_ids: bool = False
) -> ManifestFile:
    with tempfile.TemporaryDirectory() as folder:
        table = Table(f"{folder}/table", None)
        tx = replace(decoded(Path(folder), transaction), read_version=previous.version if previous else 0)
        if previous:
            tx = with_replaced_segments(tx, previous)
            previous = with_format_of(tx, previous)
        fragments: list[FragmentMetadata] = []
        for version in filter(None, (restored, previous)):
            fragments += [f.metadata for f in stage(Path(table.uri), version).get_fragments()]
        check_fragments(tx, fragments)
        files = [file for fragment in fragments + fragments_of(tx) for file in fragment.files]
        files += [group.new_file for group in getattr(tx.operation, "replacements", [])]
        unsized = stub_unsized_files(Path(table.uri), files)
        ds = LanceDataset.commit(table.uri, tx, enable_stable_row_ids=stable_row_ids or None)
        _, made = manifest.stored(table, ds.version)
        again = made.inline_transaction() or table.files.content(f"_transactions/{made.transaction_file}") or b""
    if parts_of(transaction) - parts_of(again):
        raise ValueError("pylance leaves out a part of the transaction")
    made = without_sizes(made, unsized)
    return made.with_fields({manifest.BRANCH: previous.fields.get(manifest.BRANCH) if previous else None})


def parts_of(transaction: bytes) -> set[int]:
    kind, operation = transactions.operation_of(transaction)
    numbers = {number for number, _ in protobuf.fields(operation)}
    return {CONFIG_FIELDS.get(number, number) for number in numbers} if kind == Operation.UPDATE_CONFIG else numbers


def check_fragments(tx: lance.Transaction, fragments: list[FragmentMetadata]) -> None:
    """Refuse a transaction of other fragments than the table has. Lance would skip them, or change the wrong ones."""
    names = {fragment.id: {file.path for file in fragment.files} for fragment in fragments}
    changed = list(getattr(tx.operation, "updated_fragments", []))
    for group in getattr(tx.operation, "groups", []):
        changed += getattr(group, "old_fragments", [])
    in_place = bool(getattr(tx.operation, "fields_modified", []))  # that may replace all files of a fragment
    for fragment in changed:
        if fragment.id not in names or not (in_place or names[fragment.id] & {file.path for file in fragment.files}):
            raise ValueError(f"the transaction changes a fragment {fragment.id} that the table does not have")
    removed = {*getattr(tx.operation, "deleted_fragment_ids", []), *getattr(tx.operation, "removed_fragment_ids", [])}
    if removed - names.keys():
        raise ValueError("the transaction removes a fragment that the table does not have")


def with_bases(previous: ManifestFile, bases: list[bytes]) -> ManifestFile:
    made = previous
    for base in bases:
        number = dict(protobuf.fields(base)).get(manifest.BASE_ID) or forks.unused({0, *forks.bases(made)})
        numbered = protobuf.numeric(manifest.BASE_ID, number) + protobuf.replaced(base, {manifest.BASE_ID: None})
        made = made.with_message(made.message + protobuf.delimited(manifest.BASES, numbered))
    return made.with_flags(made.flags | manifest.BASE_PATHS)


def as_committed(entry: bytes, kind: int, operation: bytes) -> bytes:
    """Give an index segment what its transaction says of it, and pylance does not pass on."""
    if kind == Operation.CREATE_INDEX:
        uid = StoredSegment.parse(entry).id
        return next((new for new in protobuf.repeated(operation, 1) if StoredSegment.parse(new).id == uid), entry)
    for rewritten in protobuf.repeated(operation, REWRITTEN_INDEXES) if kind == Operation.REWRITE else []:
        if protobuf.repeated(rewritten, NEW_SEGMENT_ID) == protobuf.repeated(entry, manifest.SEGMENT_ID):
            files = protobuf.repeated(rewritten, NEW_SEGMENT_FILES)
            listed = b"".join(protobuf.delimited(manifest.SEGMENT_FILES, file) for file in files)
            return protobuf.replaced(entry, {manifest.SEGMENT_FILES: None}) + listed
    return entry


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
    for part in (tx.operation, *getattr(tx.operation, "groups", [])):
        for name in ("fragments", "new_fragments", "updated_fragments"):
            found += getattr(part, name, [])
    return found


def stub_unsized_files(folder: Path, files: list[DataFile]) -> set[str]:
    """Stand in for the data files whose sizes an old writer did not note. A commit looks those up."""
    names = {file.path for file in files if not file.file_size_bytes}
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
    """Name the segments that a new index replaces. An older Lance leaves them out, and goes by the name.

    That includes those without rows: it would go on searching one, and find the values from before a partial upsert.
    """
    if not isinstance(tx.operation, lance.LanceOperation.CreateIndex):
        return tx
    new = tx.operation.new_indices
    removed = list(tx.operation.removed_indices)
    named = {index.uuid for index in (*new, *removed)}
    live = previous.fragment_ids()
    deferred = any(old.name == reuse.NAME for old in previous.segments())  # so a segment may have rows in any fragment
    for old in previous.segments():
        covered = {number for index in new if index.name == old.name for number in index.fragment_ids}
        needless = not (live if deferred else old.fragments & live) - covered
        if covered and old.id not in named and (old.fragments & covered or needless):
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
