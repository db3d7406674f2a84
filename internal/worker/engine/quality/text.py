"""Tests a full-text index: words of sampled texts must find exactly those of the sample that have them."""

from __future__ import annotations

import json
import re
import statistics
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from lance import LanceDataset
from lance.query import DocumentGranularity, FullTextOperator, MatchQuery, MinHashQuery

from engine.indexes import tokenizers
from engine.indexes.tokenizers import Tokenizer
from engine.outcome import brief
from engine.protocol import Measurement
from engine.quality import columns, predicates
from engine.quality.columns import untested

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

SAMPLE, SAMPLE_BYTES = 200, 1 << 20
QUERIES, TIMED = 24, 5
SCANNED = 20_000  # rows from which the time of a scan is extrapolated
DUPLICATES = 1000  # more copies of a text may hide the one that is looked for
SHOWN = 60  # characters of a query in a message


def words(ds: LanceDataset, index: IndexDescription) -> Measurement:
    try:
        settings = ds.stats.index_stats(index.name)["indices"][0]["params"]  # the manifest lacks custom stop words
    except BaseException as error:  # a panic in Lance is no Exception
        if "tokenizer" in str(error):  # its dictionary may be on the application's machines alone
            return untested(brief(error))
        return failed("opening it", error)
    tokenizer = Tokenizer(settings)
    if settings.get("lance_tokenizer") == "json":
        return compare(ds, index, *in_documents(ds, index, tokenizer))
    if not (rows := sampled(ds, index)):
        return untested("the column has no plain text to search for")
    tokens = {row: {token for text in texts for token in tokenizer(text)} for row, texts in rows.items()}
    found = compare(ds, index, tokens, searches(rows, tokens, tokenizer))
    if warning := tokenizers.misfit(tokenizer, [text for texts in rows.values() for text in texts]):
        found.setdefault("warnings", []).append(warning)
    return found


def sampled(ds: LanceDataset, index: IndexDescription) -> dict[int, list[str]]:
    """Return the texts of some indexed rows, by row id."""
    column = columns.quoted(index.field_names[0])
    try:
        if not tokenizers.is_text(ds.scanner({"value": column}).projected_schema.field(0)):
            return {}
    except ValueError:  # a path through a list has no spelling in SQL
        return {}
    table = columns.sample(ds, column, SAMPLE, columns.covered(ds, index))
    table = table[:: table.nbytes // SAMPLE_BYTES + 1]
    rows = {}
    for row, value in zip(table["id"].to_pylist(), table["value"].to_pylist(), strict=True):
        texts = [value] if isinstance(value, str) else [text for text in value if text is not None]
        # Lance joins the strings of a list, unless each is a document.
        rows[row] = texts if by_element(index) else [" ".join(texts)]
    return rows


def by_element(index: IndexDescription) -> bool:
    return (index.details or {}).get("document_granularity", "row") != "row"


def searches(rows: dict[int, list[str]], tokens: dict[int, set[str]], tokenizer: Tokenizer) -> dict[str, set[str]]:
    """Pick the rarest word of some rows, since it tells them from the others. Return each with its tokens."""
    frequency = Counter(token for some in tokens.values() for token in some)
    picked = {}
    for row in predicates.spaced([row for row in rows if tokens[row]], QUERIES):
        candidates = {word: set(tokenizer(word)) for text in rows[row] for word in tokenizer.candidates(text)}
        usable = {word: some for word, some in candidates.items() if some and some <= tokens[row]}
        if usable:
            word = min(usable, key=lambda word: (len(usable[word]), min(frequency[token] for token in usable[word])))
            picked[word] = usable[word]
    return picked


def in_documents(
    ds: LanceDataset, index: IndexDescription, tokenizer: Tokenizer
) -> tuple[dict[int, set[str]], dict[str, set[str]]]:
    """Return the tokens and the searches of a JSON column. They are those of one key that holds only strings."""
    table = columns.sample(ds, columns.quoted(index.field_names[0]), SAMPLE, columns.covered(ds, index))
    parsed = zip(table["id"].to_pylist(), map(json.loads, table["value"].to_pylist()), strict=True)
    documents = {row: document for row, document in parsed if isinstance(document, dict)}
    keys = Counter(key for document in documents.values() for key in document if key.isidentifier())
    for key, _ in keys.most_common():
        rows = {row: [document.get(key, "")] for row, document in documents.items()}
        if all(isinstance(text, str) for (text,) in rows.values()):
            tokens = {row: set(tokenizer(text)) for row, (text,) in rows.items()}
            found = searches(rows, tokens, tokenizer).items()
            return tokens, {f"{key},str,{word}": wanted for word, wanted in found if word.isalnum()}
    return {}, {}


def compare(
    ds: LanceDataset, index: IndexDescription, tokens: dict[int, set[str]], queries: dict[str, set[str]]
) -> Measurement:
    if not queries:
        return untested("the sampled texts have no words")
    granularity = DocumentGranularity.LIST_ELEMENT if by_element(index) else DocumentGranularity.ROW
    # All tokens of a word may be in a row, and yet in different elements of its list.
    operator = FullTextOperator.OR if by_element(index) else FullTextOperator.AND
    among, times = f"_rowid IN ({', '.join(map(str, tokens))})", []
    for count, (word, wanted) in enumerate(queries.items(), 1):
        query = MatchQuery(word, index.field_names[0], operator=operator, document_granularity=granularity)
        search = partial(ds.scanner, ["_score"], full_text_query=query, with_row_id=True)
        expected = {row for row, has in tokens.items() if (wanted & has if by_element(index) else wanted <= has)}
        what = f"a search for {word[:SHOWN]!r}"
        try:
            scanner = search(filter=among, prefilter=True, fast_search=True)
            if count == 1 and " MatchQuery:" not in f" {scanner.explain_plan()}":
                return {"queries": count, "wrong": f"{what} does not use the index"}
            found = set(scanner.to_table()["_rowid"].to_pylist())
            if count <= TIMED:
                times.append(columns.timed(search(limit=10).to_table)[1])
        except BaseException as error:  # a panic in Lance is no Exception
            return failed(what, error)
        if found != expected:
            wrong = f"{what} finds {len(found & expected)} of the {len(expected)} sampled rows that have the word"
            return {"queries": count, "wrong": f"{wrong}, and {len(found - expected)} that lack it"}
    return {"queries": len(queries), "query_ms": statistics.median(times), "scan_ms": scan_time(ds, index)}


def duplicates(ds: LanceDataset, index: IndexDescription) -> Measurement:
    """Test a MinHash index: a text is its own nearest duplicate."""
    details, times = index.details or {}, []
    tokenizer = Tokenizer(details.get("tokenizer", {}))
    rows = {row: texts[0] for row, texts in sampled(ds, index).items()}
    usable = [row for row, text in rows.items() if len(tokenizer(text)) >= details.get("shingle_size", 1)]
    # This search wants quotes around exactly the names that need them.
    column = re.sub(r"`(\w+)`", r"\1", columns.quoted(index.field_names[0]))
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
    return {"queries": len(times), "query_ms": statistics.median(times), "scan_ms": scan_time(ds, index)}


def scan_time(ds: LanceDataset, index: IndexDescription) -> float:
    """Time what a search without an index takes at least: to read the texts."""
    batches = ds.scanner({"value": columns.quoted(index.field_names[0])}, limit=SCANNED).to_batches
    rows, took = columns.timed(lambda: sum(batch.num_rows for batch in batches()))
    return float(took * ds.count_rows() / rows)


def failed(what: str, error: BaseException) -> Measurement:
    if not columns.blames_index(error):
        raise error
    return {"queries": 1, "wrong": f"{what} fails: {brief(error)}"}


SEARCHES: dict[str, Callable[[LanceDataset, IndexDescription], Measurement]] = {
    "INVERTED": words,
    "MINHASHLSH": duplicates,
}
