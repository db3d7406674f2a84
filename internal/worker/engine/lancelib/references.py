"""Reads which files each version of a table refers to, in one pass over its manifests.

A manifest repeats nearly all fragments of the one before it, so Lance's own listings take quadratic time. Here a
fragment is decoded only where it appears. Lance decodes it too, with the rest of each message, to notice damage.
"""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import lance
from lance import LanceDataset

from engine.lancelib import manifest, protobuf
from engine.lancelib.errors import brief
from engine.lancelib.files import Entry
from engine.lancelib.manifest import FIELD_DICTIONARY, FIELD_TYPE, LAST_VERSION
from engine.lancelib.table import Table
from engine.message import TABLE, lancemaster
from engine.outcome import Failure, Outcome

BATCH, BATCH_BYTES = 256, 64 << 20  # of the manifests that are held at once
MANIFEST = re.compile(r"_versions/\d+\.manifest")


@dataclass(slots=True)
class Span:
    """The files of a fragment or of a set of indexes, and the versions that have them."""

    paths: list[str]
    first: int
    last: int = LAST_VERSION  # while the newest version has them


class References:
    def __init__(self, table: Table, files: Mapping[str, Entry]) -> None:
        self.manifests: dict[int, str] = {}  # by version
        self.transactions: dict[int, str] = {}
        self._table = table
        self._files = files
        self._session = lance.Session(index_cache_size_bytes=0, metadata_cache_size_bytes=0)
        self._spans: list[Span] = []
        # Of the last manifest that was read.
        self._version = 0
        self._fragments: dict[bytes, Span] = {}
        self._indexes: dict[bytes, Span] = {}
        self._head = b""  # its message up to the end of its last fragment
        self._head_fields = b""  # the same without the fragments

    def read_versions(self, versions: list[int]) -> None:
        """Take in some later versions, given in order."""
        largest = max((file.size for file in map(self._listed, versions) if file), default=0)
        step = min(BATCH_BYTES // (largest + 1) + 1, BATCH)
        for start in range(0, len(versions), step):
            batch = versions[start : start + step]
            for version, (path, content) in zip(batch, self._table.files.each(batch, self._content), strict=True):
                try:
                    self._add(version, path, content)
                except (AttributeError, LookupError, OSError, RuntimeError, TypeError, ValueError) as error:
                    why = f"{self._table.uri}/{path} cannot be read: {brief(error)}"
                    failure = Failure(Outcome.FAILED, why, retry=True)  # a sync may still be writing it
                    raise failure.then("see what can be done with", lancemaster("repair", TABLE)) from error

    def paths(self, versions: list[int]) -> Iterator[str]:
        """Yield the manifests of some versions, given in order, and what they name in whichever base."""
        for version in versions:
            yield self.manifests[version]
            if version in self.transactions:
                yield self.transactions[version]
        for span in self._spans:
            at = bisect.bisect_left(versions, span.first)
            if at < len(versions) and versions[at] <= span.last:
                yield from span.paths

    def _listed(self, version: int) -> Entry | None:
        newer, older = manifest.paths_for(version)
        return self._files.get(newer) or self._files.get(older)

    def _content(self, version: int) -> tuple[str, bytes]:
        store = self._table.files
        if file := self._listed(version):
            try:
                return file.path, store.read(file.path, 0, file.size)
            except OSError:
                if store.contains(file.path):
                    raise
        for path in manifest.paths_for(version):
            if (content := store.content(path)) is not None:
                return path, content
        raise Failure(Outcome.CONFLICT, "somebody else is cleaning up the table", retry=True)

    def _add(self, version: int, path: str, content: bytes) -> None:
        sections, message = manifest.split(content)
        others, fragments, appended = self._parse(message)
        new = [fragment for fragment in fragments if fragment not in self._fragments]
        stored = manifest.assembled(sections, others, content[-8:])
        decoded = self._decode(others + b"".join(protobuf.delimited(manifest.FRAGMENTS, fragment) for fragment in new))
        if decoded.version != version:
            raise ValueError(f"it holds version {decoded.version}")

        if not appended:
            self._end(self._fragments, set(fragments))
        for fragment in dict.fromkeys(new):
            self._fragments[fragment] = self._begin(manifest.paths_of(fragment), version)
        section = stored.index_section()
        if section not in self._indexes:
            self._end(self._indexes, set())
            self._indexes[section] = self._begin(stored.index_paths(), version)
        self.manifests[version] = path
        if stored.transaction_file:
            self.transactions[version] = f"_transactions/{stored.transaction_file}"
        self._version = version

    def _parse(self, message: bytes) -> tuple[bytes, list[bytes], bool]:
        """Return a message without its fragments, and those. After the last message's fragments, only the further ones.

        Fields are parsed in order, so two messages that begin with the same bytes begin with the same fields.
        """
        appended = bool(self._head) and message.startswith(self._head)
        others = self._head_fields if appended else b""
        head_end = start = len(self._head) if appended else 0
        self._head_fields = others
        fragments = []
        for number, value, end in protobuf.located(message, start):
            if number == manifest.FRAGMENTS:
                fragments.append(value)
                head_end = end
                self._head_fields = others
            else:
                others += message[start:end]
            start = end
        self._head = message[:head_end]
        return others, fragments, appended

    def _decode(self, message: bytes) -> LanceDataset:
        """Raise unless Lance takes this for a manifest. It reads no file for that."""
        if b"dict:" in message:  # in the legacy format, it would read such a column's dictionary
            message = protobuf.mapped(message, manifest.SCHEMA, without_dictionary)
        return LanceDataset("memory://manifest", serialized_manifest=message, session=self._session)

    def _begin(self, paths: list[str], version: int) -> Span:
        self._spans.append(Span(paths, version))
        return self._spans[-1]

    def _end(self, spans: dict[bytes, Span], but: set[bytes]) -> None:
        for key in spans.keys() - but:
            spans.pop(key).last = self._version


def without_dictionary(column: bytes) -> bytes:
    if FIELD_DICTIONARY not in dict(protobuf.fields(column)):
        return column
    return protobuf.replaced(column, {FIELD_DICTIONARY: None, FIELD_TYPE: b"int32"})


def unnamed(table: Table, ds: LanceDataset, paths: set[str]) -> set[str]:
    """Return those of some files that no version names.

    Most files leave a table when its manifest shrinks, so the few versions before that are read first.
    """
    files = {file.path: file for file in table.files.listing(ds, "_versions/*") if MANIFEST.fullmatch(file.path)}
    sizes = sorted((manifest.version_of(path), file.size) for path, file in files.items())
    peaks = [version for (version, size), (_, later) in itertools.pairwise(sizes) if size > later]
    for versions in (peaks, [version for version, _ in sizes]):
        if paths:
            references = References(table, files)
            references.read_versions(versions)
            paths = paths.difference(references.paths(versions))
    return paths
