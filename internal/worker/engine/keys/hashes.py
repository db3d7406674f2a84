"""Reduces keys to 64-bit hashes, so that their memory does not depend on their type or length."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np
import pyarrow as pa
from lance import LanceDataset
from numpy.typing import NDArray

from engine import budget
from engine.lancelib import widths

Hashes = NDArray[np.uint64]
NULL = np.uint64(0)  # of a key with a null in it, which matches no other
WORD = 8  # bytes
TEXTS = (pa.string(), pa.large_string(), pa.binary(), pa.large_binary())


def can_be_key(kind: pa.DataType) -> bool:
    kind = getattr(kind, "storage_type", kind)
    tests = (pa.types.is_integer, pa.types.is_temporal, pa.types.is_decimal, pa.types.is_fixed_size_binary)
    return kind in TEXTS or any(test(kind) for test in tests)


def mixed(words: Hashes) -> Hashes:
    """Scramble each word by the finalizer of SplitMix64, which is a bijection."""
    words = (words ^ words >> np.uint64(30)) * np.uint64(0xBF58476D1CE4E5B9)
    words = (words ^ words >> np.uint64(27)) * np.uint64(0x94D049BB133111EB)
    return words ^ words >> np.uint64(31)


def of_column(values: pa.Array, seed: int = 1) -> Hashes:
    values = getattr(values, "storage", values)
    salt = mixed(np.array([seed], np.uint64))
    if pa.types.is_integer(values.type):
        hashes = mixed(values.fill_null(0).to_numpy().astype(np.uint64) + salt)
    else:
        binary = values.type in TEXTS or pa.types.is_fixed_size_binary(values.type)
        texts = values if binary else values.cast(pa.large_string())
        hashes = of_bytes(texts.cast(pa.large_binary()), salt)
    hashes[values.is_null().to_numpy(zero_copy_only=False)] = NULL
    return hashes


def of_bytes(values: pa.Array, salt: Hashes) -> Hashes:
    """Add up the scrambled words of each value, each salted by its place. The last word is filled with zeros."""
    if not len(values):
        return np.empty(0, np.uint64)
    _, offset_buffer, content = values.buffers()
    offsets = np.frombuffer(offset_buffer, np.int64)[values.offset :][: len(values) + 1]
    padded = (content[offsets[0] : offsets[-1]].to_pybytes() if content else b"") + bytes(WORD)
    word_at: Hashes = np.ndarray(len(padded) - WORD + 1, "<u8", padded, strides=(1,))
    lengths = np.diff(offsets)
    counts = lengths // WORD + 1
    ends = np.cumsum(counts)
    places = np.arange(ends[-1]) - np.repeat(ends - counts, counts)
    words = word_at[np.repeat(offsets[:-1] - offsets[0], counts) + WORD * places]
    words[ends - 1] &= (np.uint64(1) << (8 * (lengths % WORD)).astype(np.uint64)) - np.uint64(1)
    salts = mixed(np.arange(counts.max(), dtype=np.uint64) + salt)
    sums = np.add.reduceat(mixed(words ^ salts[places]), ends - counts)
    return mixed(sums + lengths.astype(np.uint64))


def of_rows(columns: Iterable[Hashes]) -> Hashes:
    """Hash the columns of each row together. A null is a value here."""
    first, *others = columns
    for column in others:
        first = mixed(first) + column
    return first


def of_key(columns: Sequence[Hashes]) -> Hashes:
    return np.where(np.all(columns, axis=0), of_rows(columns), NULL)


def batches(ds: LanceDataset, columns: Sequence[str], **scan: Any) -> Iterator[pa.RecordBatch]:
    """Read columns in the order of the rows, in batches that fit the budget."""
    width = sum(widths.of_row(ds, column) for column in columns)
    named = {f"c{i}": widths.readable(ds, column) for i, column in enumerate(columns)}
    rows = budget.current().rows(width)
    yield from ds.scanner(columns=named, batch_size=rows, batch_readahead=2, fragment_readahead=2, **scan).to_batches()


def of_table(ds: LanceDataset, key: Sequence[str], seed: int = 1, limit: int | None = None) -> Iterator[Hashes]:
    for batch in batches(ds, key, limit=limit):
        yield of_key([of_column(column, seed) for column in batch.columns])
