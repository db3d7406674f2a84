"""Plays text searches. Their hits and scores must stay those of a scan."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence

from lance import LanceDataset
from lance.query import FullTextQuery, MatchQuery, PhraseQuery

from engine import budget
from engine.calls import filters
from engine.calls.verdict import Verdict
from engine.lancelib import fieldpaths
from engine.quality import columns

BYTES = 2 * budget.MB  # of the miniature, all of which each scan tokenizes
TEXTS = 4  # that give the words
ROUNDING = 1e-3


def play(plain: LanceDataset, indexed: LanceDataset, column: str, prefilters: Sequence[str]) -> Iterator[Verdict]:
    calls: dict[str | None, str] = {None: "a text search"}
    for name in prefilters:
        drawn = filters.drawn(plain, fieldpaths.path(plain, name), ["equals", "labels"])
        calls |= dict.fromkeys(drawn, f"a text search that filters by {name}")
    for where, call in calls.items():
        for query in queries(plain, column):
            before, after = scores(plain, query, where), scores(indexed, query, where)
            if before.keys() != after.keys():
                yield Verdict(True, f"{call} would find other rows")
            elif not all(math.isclose(score, after[row], rel_tol=ROUNDING) for row, score in before.items()):
                yield Verdict(True, f"{call} would get other scores, and so other hits")
            else:
                yield Verdict("FlatMatchQuery" not in indexed.scanner(full_text_query=query).explain_plan())


def queries(ds: LanceDataset, column: str) -> Iterator[FullTextQuery]:
    for value in columns.sample(ds, fieldpaths.path(ds, column), TEXTS)["value"].to_pylist():
        words = re.findall(r"[^\W_]+", value if isinstance(value, str) else " ".join(filter(None, value)))
        if words:
            yield MatchQuery(" ".join({words[0].swapcase(), words[-1], max(words, key=len)}), column)
            yield PhraseQuery(" ".join(words[:2]), column)


def scores(ds: LanceDataset, query: FullTextQuery, where: str | None) -> dict[int, float]:
    hits = ds.to_table(["_score"], where, full_text_query=query, prefilter=True, with_row_id=True)
    return dict(zip(hits["_rowid"].to_pylist(), hits["_score"].to_pylist(), strict=True))
