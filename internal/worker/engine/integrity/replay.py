"""Makes a manifest again from its transaction, and completes it with what the table's other files prove.

A transaction is not the whole commit. Lance leaves out the schema metadata, the file format, the settings of a new
table, and the fragment reuse index with which a deferred compaction keeps the indexes working.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from engine.damage.structure import CorruptError, File, decoding, inspect
from engine.damage.versions import History, Version
from engine.lancelib import manifest, protobuf, reuse, transactions
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.recommit import recommitted
from engine.lancelib.transactions import Operation

# These change neither the schema metadata nor the fragment reuse index.
OF_ROWS = {Operation.APPEND, Operation.DELETE, Operation.UPDATE, Operation.DATA_REPLACEMENT}
NEUTRAL = OF_ROWS | {Operation.RESERVE_FRAGMENTS, Operation.UPDATE_BASES, Operation.PROJECT}
# The replays of these are tested to equal Lance's own commits. Any other is in doubt.
TESTED = NEUTRAL | {
    Operation.OVERWRITE,
    Operation.MERGE,
    Operation.CREATE_INDEX,
    Operation.REWRITE,
    Operation.RESTORE,
    Operation.UPDATE_CONFIG,
}
STAMPS_ALIKE = 7  # the oldest Lance that was seen to stamp rows with the same versions as pylance 15
SCHEMA_METADATA_UPDATES = {3, 8}  # fields of UpdateConfig, in its old and its new form


@dataclass(frozen=True)
class Witness:
    """Another manifest, or the remains of the same, with the transactions that lead from the lost one to it."""

    manifest: ManifestFile
    between: list[bytes]


class Replay:
    """One commit, made again. It raises what Lance raises if that is impossible."""

    def __init__(
        self, history: History, previous: Version | None, transaction: bytes, writer: int, later: Witness | None
    ) -> None:
        self._history = history
        self._previous = previous
        self._kind, self._operation = transactions.effect_of(transaction)
        self._witnesses = [later] if later else []
        self.doubts: list[str] = []  # what may differ from the lost manifest
        self.emptied: set[str] = set()  # indexes that no longer cover the rows which they had
        self.base = previous.number if previous else 0  # the version whose content it builds on
        restored = None
        if self._kind == Operation.RESTORE:
            self.base = dict(protobuf.fields(self._operation)).get(1, 0)
            restored = history.at(self.base)
        settings = self._witness(keeps_schema_metadata)
        self.manifest = recommitted(
            previous.manifest if previous else None,
            transaction,
            restored.manifest if restored else None,
            writer=writer,
            stable_row_ids=bool(settings and settings.flags.reader & manifest.STABLE_ROW_IDS),
        )
        if not previous and not settings:
            self.doubts.append("the table gets default settings, such as no stable row ids")
        stamped = self.manifest.flags.reader & manifest.STABLE_ROW_IDS
        if stamped and writer < STAMPS_ALIKE and self._kind in (Operation.UPDATE, Operation.MERGE):
            self.doubts.append("its rows may show other versions of their creation and last update")

    def complete(self, remains: bytes) -> None:
        """Add what the transaction leaves out, given what is left of the manifest itself."""
        if own := manifest.beginning_of(remains, self.manifest):
            self._witnesses.insert(0, Witness(own, []))
        if self._kind not in TESTED:
            self.doubts.append("its operation may have changed more than its transaction tells")
        elif self._kind == Operation.REWRITE and self._previous:
            self._complete_indexes(self._previous)
        elif self._kind in (Operation.OVERWRITE, Operation.MERGE, Operation.PROJECT):
            self._complete_schema()

    def _witness(self, keeps: Callable[[bytes], bool]) -> ManifestFile | None:
        return next((witness.manifest for witness in self._witnesses if all(map(keeps, witness.between))), None)

    def _complete_schema(self) -> None:
        witness = self._witness(keeps_schema_metadata)
        if not witness:
            self.manifest = self.manifest.with_schema_metadata(self._schema_metadata())
            return
        self.manifest = self.manifest.with_schema_metadata(witness.schema_metadata)
        if file_format := witness.fields.get(manifest.DATA_FORMAT):
            self.manifest = self.manifest.with_fields({manifest.DATA_FORMAT: file_format})

    def _schema_metadata(self) -> dict[bytes, bytes]:
        """Return the best evidence. To drop or rename columns keeps the metadata, and to add some may add keys."""
        before = self._previous.manifest.schema_metadata if self._previous else {}
        if self._kind == Operation.PROJECT:
            return before
        written = self._written_metadata()
        best = before | (written or {}) if self._kind == Operation.MERGE or written is None else written
        # A distributed writer may give the metadata only to its commit, so files without any prove no removal.
        if written is None or (before and not written):
            gets = f"that of version {self.base}" if best else "none"
            self.doubts.append(
                "its schema metadata, such as LanceDB's embedding functions, may be lost or outdated: no file proves "
                f"it, and it gets {gets}, so it needs a check before the application writes"
            )
        return best

    def _written_metadata(self) -> dict[bytes, bytes] | None:
        """Read the schema metadata from a data file of this commit. Lance's writers put the table's into each."""
        history, store = self._history, self._history.roots.own
        old = own_files(self._previous.manifest.fragments() if self._previous else [])
        for name in sorted(own_files(self.manifest.fragments()) - old):
            path = f"{history.prefix}data/{name}"
            if not inspect(store, File(store.uri, path, "data")):
                with contextlib.suppress(CorruptError), decoding():
                    return dict(store.reader(path).metadata().schema.metadata or {})
        return None

    def _complete_indexes(self, previous: Version) -> None:
        """A compaction that leaves an index behind may have deferred its remap."""
        if witness := self._witness(keeps_reuse_index):
            others = [entry for entry in self.manifest.index_entries() if not is_reuse_index(entry)]
            self.manifest = self.manifest.with_index_entries(
                [*others, *filter(is_reuse_index, witness.index_entries())]
            )
            return
        removed = previous.fragments.keys() - self.manifest.fragment_ids()
        added = self.manifest.fragment_ids() - previous.fragments.keys()
        had = {s.name for s in previous.segments if s.fragments & removed}
        self.emptied = had - {s.name for s in self.manifest.segments() if s.fragments & added} - {reuse.NAME}
        if self.emptied:
            self.doubts.append(
                "the fragment reuse index of that compaction may be lost, without which its rows are in no index"
            )


def keeps_schema_metadata(transaction: bytes) -> bool:
    kind, operation = transactions.effect_of(transaction)
    if kind == Operation.UPDATE_CONFIG:
        return SCHEMA_METADATA_UPDATES.isdisjoint(dict(protobuf.fields(operation)))
    return kind in NEUTRAL or kind in (Operation.CREATE_INDEX, Operation.REWRITE)


def keeps_reuse_index(transaction: bytes) -> bool:
    kind, _ = transactions.effect_of(transaction)
    return kind in NEUTRAL or kind in (Operation.UPDATE_CONFIG, Operation.MERGE)


def is_reuse_index(entry: bytes) -> bool:
    return manifest.StoredSegment.parse(entry).name == reuse.NAME


def own_files(fragments: Iterable[bytes]) -> set[str]:
    """Return the names of the data files that are in no other base."""
    names = set()
    for fragment in fragments:
        for file in protobuf.repeated(fragment, manifest.FILES):
            found = dict(protobuf.fields(file))
            if manifest.FILE_BASE not in found:
                names.add(found[manifest.FILE_PATH].decode())
    return names


def has_columns_of(version: Version, append: bytes) -> bool:
    """Check the files of an append. A lost commit may have changed the schema, and Lance would misread them."""
    for fragment in protobuf.repeated(append, 1):
        for file in protobuf.repeated(fragment, manifest.FILES):
            name = dict(protobuf.fields(file))[manifest.FILE_PATH].decode()
            if version.history.table.files.reader(f"data/{name}").metadata().schema != version.ds.schema:
                return False
    return True
