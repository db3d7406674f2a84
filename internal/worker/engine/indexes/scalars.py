"""Chooses the index of a column that holds no vectors.

BTREE and BITMAP answer equality and ranges. BLOOMFILTER answers only equality, but no upsert loses a row through it.
"""

from __future__ import annotations

from collections import Counter

import pyarrow as pa
from lance import LanceDataset

from engine.indexes.parameters import column_of
from engine.job import Job
from engine.keys import faults
from engine.lancelib import fieldpaths, tokenizers
from engine.message import TABLE, Message, Reason, lancemaster, note
from engine.quality import columns
from engine.request import BuildRequest
from engine.safety import readers

SAMPLE = 4096
FEW = 1000  # different values; with more, a bitmap for each is larger and slower to build than a tree
REPEATS = 10  # rows for each value, below which a column is about to outgrow its bitmaps
PROSE_WORDS = 8
# The types of keys that a BLOOMFILTER takes.
HASHED = (
    pa.types.is_integer,
    pa.types.is_string,
    pa.types.is_large_string,
    pa.types.is_binary,
    pa.types.is_large_binary,
    pa.types.is_date,
    pa.types.is_timestamp,
)


def choose(job: Job[BuildRequest], ds: LanceDataset) -> tuple[str, list[Message]]:
    """Return the type of index, and a hint for the user if the column holds long texts."""
    field, name = column_of(job, ds).to_arrow(), job.request.column_name
    kind = field.type
    if job.request.index_type not in ("BTREE", "BITMAP"):
        return job.request.index_type, []  # the column leaves no choice
    values = columns.sample(ds, fieldpaths.path(ds, name), SAMPLE)["value"]
    hints = []
    if tokenizers.is_text(field) and is_prose(values[:: len(values) // 100 + 1].to_pylist()):
        what = f"{name} holds long texts, and this index finds only whole values"
        command = lancemaster("index", "create", TABLE, name, "--type", "fts", "--name", f"{name}_fts")
        hints.append(Message(Reason.LONG_TEXTS, what, "to search for words", command))
    if takes_bloom_filter(job, ds):
        return "BLOOMFILTER", hints
    # Times and measures are filtered by range, and get new values every day.
    ordered = pa.types.is_floating(kind) or pa.types.is_decimal(kind) or pa.types.is_temporal(kind)
    few = pa.types.is_boolean(kind) or (not ordered and has_few(values))
    ranked = ["BITMAP", "BTREE"] if few else ["BTREE"]
    build = readers.Build(job, ds)
    ranked.sort(key=lambda found: (bool(build.objection(found, {})), not build.flawless(found, {})))
    return ranked[0], hints


def takes_bloom_filter(job: Job[BuildRequest], ds: LanceDataset) -> bool:
    """Say whether the column is better off without a BTREE or a BITMAP, and a BLOOMFILTER is safe in their place."""
    return faults.apply_to(job) and allows_bloom_filter(job, ds) and faults.avoids(job, ds, job.request.column_name)


def allows_bloom_filter(job: Job[BuildRequest], ds: LanceDataset) -> bool:
    kind = column_of(job, ds).to_arrow().type
    return any(is_kind(kind) for is_kind in HASHED) and readers.Build(job, ds).flawless("BLOOMFILTER", {})


def stands_in(harm: str) -> Message:
    """Say why a column has got a BLOOMFILTER."""
    what = f"the index is a BLOOMFILTER, which speeds up = and IN but not upserts; with a BTREE, {harm}"
    return note(Reason.WRITES_SCAN, what)


def has_few(values: pa.ChunkedArray) -> bool:
    """Say whether a column has few different values. Those seen once tell how much of it the sample has not seen."""
    counts = Counter(values.to_pylist())
    once = sum(count == 1 for count in counts.values())
    return 0 < len(counts) <= min(FEW, len(values) // REPEATS) and once * 100 <= len(values)


def is_prose(texts: list[str]) -> bool:
    long = sum(len(text.split()) + len(tokenizers.unspaced_words(text)) >= PROSE_WORDS for text in texts)
    return 2 * long > len(texts)
