"""Compares the rows that words find through a changed full-text index with those that have the words."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pyarrow as pa
import pyarrow.compute as pc
from lance import LanceDataset
from lance.query import FullTextQuery, PhraseQuery

from engine.lancelib import entries, errors, fieldpaths, tokenizers
from engine.lancelib.descriptions import type_of
from engine.lancelib.table import Table
from engine.lancelib.tokenizers import Tokenizer
from engine.quality import predicates, text
from engine.quality.text import Sample
from engine.readback.sample import IndexChange
from engine.report import counted

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

WORDS, OLD_WORDS = 6, 3  # that are searched for


def wrong(change: IndexChange) -> str:
    """Describe a search that finds wrong rows, and other ones than before, or nothing."""
    ds, index = change.after, change.new
    if sum(d.fields == index.fields and type_of(d) == "INVERTED" for d in ds.describe_indices()) > 1:
        return stale(change)  # a search cannot name its index
    try:
        settings = ds.stats.index_stats(index.name)["indices"][0]["params"]
    except (OSError, ValueError) as error:
        if errors.says(error, errors.NO_TOKENIZER):  # its dictionary may be on the application's machines alone
            return stale(change)
        raise
    return stale(change) or searched(change, Tokenizer(settings), is_json=settings.get("lance_tokenizer") == "json")


def stale(change: IndexChange) -> str:
    """A compaction that leaves as many such rows as there were changes no answer."""
    table = change.job.table
    rows = stale_rows(table, change.after, change.new)
    if not rows or (change.moves_rows and rows <= stale_rows(table, change.before, change.old)):
        return ""
    return f"searches would find {counted(rows, 'row')} twice, or by words that they no longer have"


def stale_rows(table: Table, ds: LanceDataset, index: IndexDescription) -> int:
    """Count the rows that a segment still has, although another one now covers their fragment.

    Once a fragment's texts are rewritten, Lance 15 hides the old words only for as long as no segment covers it.
    """
    if len(index.segments) <= 1 or ds.has_stable_row_ids:
        return 0
    covered = {
        f.fragment_id for f in ds.get_fragments() if any(f.fragment_id in s.fragment_ids for s in index.segments)
    }
    count = 0
    for segment in index.segments:
        foreign = pa.array(covered - set(segment.fragment_ids), pa.uint64())
        try:
            for ids in entries.row_ids(table, ds, "INVERTED", segment) if len(foreign) else ():
                count += pc.is_in(pc.shift_right(ids, pa.scalar(32, pa.uint64())), foreign).true_count
        except entries.UnknownFormatError:  # the searches have to show it
            continue
    return count


def searched(change: IndexChange, tokenizer: Tokenizer, *, is_json: bool) -> str:
    ds, index = change.after, change.new
    column = fieldpaths.quoted(index.field_names[0])
    if not is_json and not text.has_texts(ds, column):
        return ""
    table = change.sample(column)
    changed = None if is_json else change.changed(column)
    rows, key = text.in_documents(table) if is_json else (text.texts_of(index, table), "")
    words: list[str] = []
    if changed is not None:
        rows |= text.texts_of(index, changed)
        old = Sample(ds, index, text.texts_of(index, changed, "old"), tokenizer)
        words += itertools.islice(dict.fromkeys(lost_words(old, Sample(ds, index, rows, tokenizer))), OLD_WORDS)
    sample = Sample(ds, index, rows, tokenizer, key)
    for word in words + sample.queries(WORDS):
        query = sample.query(word)
        hits = sample.hits(query)
        repeats = len(set(hits)) < len(hits) and not text.by_element(index)
        if (repeats or set(hits) != sample.expected(word)) and differs(change, query):
            return f"a search for {word[: text.SHOWN]!r} would find other rows than those that have the word"
    return missed_phrase(change, sample) if (index.details or {}).get("with_position") and not key else ""


def lost_words(old: Sample, new: Sample) -> Iterator[str]:
    """Yield words that changed rows no longer have."""
    for row, texts in old.rows.items():
        for word in (word for one in texts for word in one.split()):
            if set(old.tokenizer(word)) - new.tokens.get(row, set()):
                yield word
                break


def missed_phrase(change: IndexChange, sample: Sample) -> str:
    """Search for the first words of a gained row and of another one, which takes their positions."""
    usable = [row for row, texts in sample.rows.items() if len(texts) == 1 and len(sample.tokens[row]) > 1]
    for row in predicates.spaced(usable, 2) if not text.by_element(sample.index) else ():
        phrase = " ".join(sample.rows[row][0].split()[: tokenizers.WORDS])
        query = PhraseQuery(phrase, sample.index.field_names[0])
        if row not in sample.hits(query) and differs(change, query):
            return f"a search for the phrase {phrase[: text.SHOWN]!r} would miss a row that has it"
    return ""


def differs(change: IndexChange, query: FullTextQuery) -> bool:
    """Say whether a search of the whole table finds other texts than before.

    An older Lance may have split some words differently, or the index may have been wrong already.
    """
    read = {"value": fieldpaths.quoted(change.new.field_names[0])}

    def hits(ds: LanceDataset) -> Counter[int]:
        batches = ds.scanner(read, full_text_query=query, disable_scoring_autoprojection=True).to_batches()
        return Counter(hash(repr(value)) for batch in batches for value in batch["value"].to_pylist())

    return hits(change.after) != hits(change.before)


def wrong_duplicates(change: IndexChange) -> str:
    """Test a MinHash index."""
    column = fieldpaths.quoted(change.new.field_names[0])
    rows = text.texts_of(change.new, change.sample(column))
    fault = text.own_duplicates(change.after, change.new, rows).get("wrong", "")
    return "" if fault and "wrong" in text.duplicates(change.before, change.old) else fault
