"""Tests a full-text index: words of sampled texts must find exactly those of the sample that have them."""

from __future__ import annotations

import json
import re
import statistics
import uuid
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

import lance
import pyarrow as pa
from lance import LanceDataset, LanceScanner
from lance.query import DocumentGranularity, FullTextOperator, FullTextQuery, MatchQuery, MinHashQuery

from engine.lancelib import errors, fieldpaths, tokenizers
from engine.lancelib.errors import brief
from engine.lancelib.tokenizers import Tokenizer
from engine.message import Message, Reason
from engine.protocol import Measurement
from engine.quality import columns, predicates, timing
from engine.quality.columns import untested
from engine.quality.query import K

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

Texts = dict[int, list[str]]  # by row id

BY_ROW = FullTextOperator.AND, DocumentGranularity.ROW
BY_ELEMENT = FullTextOperator.OR, DocumentGranularity.LIST_ELEMENT
DRIFT = 0.2  # share of the searches
SAMPLE, SAMPLE_BYTES = 200, 1 << 20
QUERIES, TIMED = 24, 5
SCANNED = 20_000  # rows from which the time of a scan is extrapolated
COPIED_BYTES = 8 << 20
DUPLICATES = 1000  # more copies of a text may hide the one that is looked for
SHOWN = 60  # characters of a query in a message


def words(ds: LanceDataset, index: IndexDescription) -> Measurement:
    try:
        settings = ds.stats.index_stats(index.name)["indices"][0]["params"]  # the manifest lacks custom stop words
    except BaseException as error:  # a panic in Lance is no Exception
        if errors.says(error, errors.NO_TOKENIZER):  # its dictionary may be on the application's machines alone
            return untested(brief(error))
        return failed("opening it", error)
    tokenizer = Tokenizer(settings)
    is_json = settings.get("lance_tokenizer") == "json"
    rows, key = in_documents(drawn(ds, index)) if is_json else (sampled(ds, index), "")
    found = compare(Sample(ds, index, rows, tokenizer, key))
    if warning := tokenizers.misfit(tokenizer, [text for texts in rows.values() for text in texts]):
        found.setdefault("notices", []).append(warning)
    return found


def sampled(ds: LanceDataset, index: IndexDescription) -> Texts:
    """Return the texts of some indexed rows."""
    return texts_of(index, drawn(ds, index)) if has_texts(ds, fieldpaths.quoted(index.field_names[0])) else {}


def drawn(ds: LanceDataset, index: IndexDescription) -> pa.Table:
    return columns.sample(ds, fieldpaths.quoted(index.field_names[0]), SAMPLE, columns.covered(ds, index))


def has_texts(ds: LanceDataset, column: str) -> bool:
    try:
        return tokenizers.is_text(ds.scanner({"value": column}).projected_schema.field(0))
    except ValueError:  # a path through a list has no spelling in SQL
        return False


def texts_of(index: IndexDescription, table: pa.Table, column: str = "value") -> Texts:
    """Return the texts of sampled rows, or of some if they are long."""
    table = table[:: table.nbytes // SAMPLE_BYTES + 1]
    rows = {}
    for row, value in zip(table["id"].to_pylist(), table[column].to_pylist(), strict=True):
        texts = [value] if isinstance(value, str) else [text for text in value or [] if text is not None]
        # Lance joins the strings of a list, unless each is a document.
        rows[row] = texts if by_element(index) else [" ".join(texts)]
    return rows


def by_element(index: IndexDescription) -> bool:
    return (index.details or {}).get("document_granularity", "row") != "row"


def in_documents(table: pa.Table) -> tuple[Texts, str]:
    """Return the texts of sampled rows of a JSON column, and their key. It is one that holds only strings."""
    parsed = zip(table["id"].to_pylist(), map(json.loads, table["value"].to_pylist()), strict=True)
    documents = {row: document for row, document in parsed if isinstance(document, dict)}
    keys = Counter(key for document in documents.values() for key in document if key.isidentifier())
    for key, _ in keys.most_common():
        rows = {row: [document.get(key, "")] for row, document in documents.items()}
        if all(isinstance(text, str) for (text,) in rows.values()):
            return rows, key
    return {}, ""


class Sample:
    """Rows of an index with their tokens, and searches among them."""

    def __init__(self, ds: LanceDataset, index: IndexDescription, rows: Texts, tokenizer: Tokenizer, key: str = ""):
        self.ds, self.index, self.rows, self.tokenizer, self.key = ds, index, rows, tokenizer, key
        self.tokens = {row: {token for text in texts for token in tokenizer(text)} for row, texts in rows.items()}
        self.frequency = Counter(token for tokens in self.tokens.values() for token in tokens)

    def words(self, row: int) -> list[str]:
        """Return words that must find a row, the rarest first."""
        found = {word: set(self.tokenizer(word)) for text in self.rows[row] for word in self.tokenizer.candidates(text)}
        usable = [word for word, tokens in found.items() if tokens and tokens <= self.tokens[row]]
        usable = [word for word in usable if word.isalnum() or not self.key]
        return sorted(usable, key=lambda word: min(self.frequency[token] for token in found[word]))

    def queries(self, count: int = QUERIES) -> list[str]:
        """Pick a common word, and the rarest one of some rows, which tells them from the others."""
        rows = predicates.spaced([row for row, tokens in self.tokens.items() if tokens], count)
        ranked = list(filter(None, map(self.words, rows)))
        return list(dict.fromkeys([words[0] for words in ranked] + [words[-1] for words in ranked[:1]]))

    def expected(self, word: str) -> set[int]:
        wanted, either = set(self.tokenizer(word)), by_element(self.index)
        return {row for row, has in self.tokens.items() if (wanted & has if either else wanted <= has)}

    def query(self, word: str) -> MatchQuery:
        # All tokens of a word may be in a row, and yet in different elements of its list.
        operator, documents = BY_ELEMENT if by_element(self.index) else BY_ROW
        text = f"{self.key},str,{word}" if self.key else word
        return MatchQuery(text, self.index.field_names[0], operator=operator, document_granularity=documents)

    def scanner(self, query: FullTextQuery, **options: Any) -> LanceScanner:
        return self.ds.scanner(["_score"], full_text_query=query, with_row_id=True, **options)

    def search(self, word: str) -> LanceScanner:
        """Search as an application does."""
        return self.ds.scanner(full_text_query=self.query(word), limit=K)

    def found(self, word: str) -> set[int]:
        return set(self.hits(self.query(word)))

    def hits(self, query: FullTextQuery) -> list[int]:
        among = f"_rowid IN ({', '.join(map(str, self.rows))})"
        return list(
            self.scanner(query, filter=among, prefilter=True, fast_search=True).to_table()["_rowid"].to_pylist()
        )

    def lost(self, row: int) -> bool:
        """Say whether a row has several words, and none of them finds it."""
        words = self.words(row)[:TIMED]
        return len(words) > 1 and not any(row in self.found(word) for word in words)


def compare(sample: Sample) -> Measurement:
    """Versions of Lance differ in a few stop words and foldings, so an older index may disagree on a few words."""
    if not (queries := sample.queries()):
        return untested("the sampled texts have no words")
    differences, what = [], f"a search for {queries[0][:SHOWN]!r}"
    try:
        if not re.search(r"\bMatchQuery:", sample.scanner(sample.query(queries[0])).explain_plan()):
            return {"queries": 1, "wrong": f"{what} does not use the index"}
        for word in queries:
            what, expected = f"a search for {word[:SHOWN]!r}", sample.expected(word)
            if (found := sample.found(word)) == expected:
                continue
            differences.append(
                f"{what} finds {len(found & expected)} of the {len(expected)} sampled rows that have the word, "
                f"and {len(found - expected)} that lack it"
            )
            if len(differences) > DRIFT * len(queries) or any(map(sample.lost, sorted(expected - found)[:TIMED])):
                return {"queries": len(queries), "wrong": differences[-1]}
    except BaseException as error:  # a panic in Lance is no Exception
        return failed(what, error)
    warnings = [
        Message(Reason.INDEX_UNSUITED, f"{first}; another Lance may have split it differently")
        for first in differences[:1]
    ]
    return timing.add_times(
        {"queries": len(queries), "notices": warnings},
        lambda: timing.warm(partial(sample.search, word) for word in queries[:TIMED]),
        lambda: search_time(sample.ds, sample.index, queries[0]),
    )


def duplicates(ds: LanceDataset, index: IndexDescription) -> Measurement:
    found = own_duplicates(ds, index, sampled(ds, index))
    return found | {"scan_ms": scan_time(ds, index)} if "query_ms" in found else found


def own_duplicates(ds: LanceDataset, index: IndexDescription, sample: Texts) -> Measurement:
    """Test a MinHash index: a text is its own nearest duplicate."""
    details, times = index.details or {}, []
    tokenizer = Tokenizer(details.get("tokenizer", {}))
    rows = {row: texts[0] for row, texts in sample.items()}
    usable = [row for row, text in rows.items() if len(tokenizer(text)) >= details.get("shingle_size", 1)]
    # This search wants quotes around exactly the names that need them.
    column = re.sub(r"`(\w+)`", r"\1", fieldpaths.quoted(index.field_names[0]))
    for row in predicates.spaced(usable, QUERIES // 2):
        query, what = MinHashQuery(rows[row], column), f"a search for {rows[row][:SHOWN]!r}"
        try:
            scanner = ds.scanner(["_distance"], nearest=query, limit=DUPLICATES, with_row_id=True)
            found, took = columns.timed(scanner.to_table)
        except BaseException as error:  # a panic in Lance is no Exception
            return failed(what, error)
        times.append(took)
        if row not in found["_rowid"].to_pylist() and found["_distance"].to_pylist().count(0) < DUPLICATES:
            return {"queries": len(times), "wrong": f"{what} does not find the row that has this text"}
    if not times:
        return untested("the sampled texts are too short")
    return {"queries": len(times), "query_ms": statistics.median(times)}


def search_time(ds: LanceDataset, index: IndexDescription, word: str) -> float:
    """Time a search without an index, on a copy of some texts. Lance then tokenizes each of them."""
    rows = max(1, min(SCANNED, COPIED_BYTES * SAMPLE // max(1, sample_bytes(ds, index))))
    texts = ds.to_table({"value": fieldpaths.quoted(index.field_names[0])}, limit=rows)
    if not pa.types.is_string(texts["value"].type) and not pa.types.is_large_string(texts["value"].type):
        return scan_time(ds, index)  # only an index can search such a column
    copy = lance.write_dataset(texts, f"memory://{uuid.uuid4()}")
    took = timing.settled(partial(copy.scanner, full_text_query=MatchQuery(word, "value"), limit=K))
    return float(took * ds.count_rows() / texts.num_rows)


def sample_bytes(ds: LanceDataset, index: IndexDescription) -> int:
    return int(ds.to_table({"value": fieldpaths.quoted(index.field_names[0])}, limit=SAMPLE).nbytes)


def scan_time(ds: LanceDataset, index: IndexDescription) -> float:
    """Time what a search without an index takes at least: to read the texts."""
    batches = ds.scanner({"value": fieldpaths.quoted(index.field_names[0])}, limit=SCANNED).to_batches
    rows, took = columns.timed(lambda: sum(batch.num_rows for batch in batches()))
    return float(took * ds.count_rows() / rows)


def failed(what: str, error: BaseException) -> Measurement:
    if not errors.blames_index(error):
        raise error
    return {"queries": 1, "wrong": f"{what} fails: {brief(error)}"}


SEARCHES: dict[str, Callable[[LanceDataset, IndexDescription], Measurement]] = {
    "INVERTED": words,
    "MINHASHLSH": duplicates,
}
