"""The index types and the features that are measured. The engine's safety/features.py finds the same in real tables."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

UNINDEXED = "compact_unindexed"  # a compaction that leaves out the fragments of the index
JOBS = ("build", "optimize", "compact", UNINDEXED, "cleanup")
NO_INDEX = ""
STABLE, NULLS, LEADING = "stable_row_ids", "nulls", "leading_nulls"
REWRITTEN, SEGMENTS, POSITIONS = "rewritten_columns", "segments", "with_position=true"
TEXT_SEARCH, FIRST = "text search", "at first"  # a symptom, and the stage before the application writes
OPTIMIZED = "after its own optimize"  # the last stage
VECTOR_SEARCH = "vector search"  # a symptom that may show with one training, and not with the next
RANGE = "distance range"  # a symptom that only applications with such queries can have
DISTANCE = "_distance"
SCORES = (DISTANCE, RANGE)  # symptoms of right rows with distances of another scale

ORDERED = ("BTREE", "BITMAP", "ZONEMAP", "BLOOMFILTER")
VECTORS = ("IVF_FLAT", "IVF_SQ", "IVF_RQ", "IVF_PQ", "IVF_HNSW_FLAT", "IVF_HNSW_SQ", "IVF_HNSW_RQ", "IVF_HNSW_PQ")
# Few applications rewrite an indexed column with partial upserts. For these types that is a case of its own, since it
# would rule them out for whole releases. Each case of the other types includes it.
REWRITTEN_APART = (*VECTORS, "BITMAP")
# The column that each other type is for.
COLUMNS = {"LABEL_LIST": "labels", "NGRAM": "text", "FM": "text", "INVERTED": "text", "MINHASHLSH": "text"}
COLUMNS |= {"JSON": "json", "RTREE": "geometry"}
# The types that repair and undo are tried with, and their columns.
COMMON = {"BTREE": "id", "BITMAP": "kind", "INVERTED": "value", "IVF_FLAT": "vector"}
TEXT_FEATURES = (
    "column=json",
    "column=list",
    "base_tokenizer=icu",
    "base_tokenizer=icu/split",
    "base_tokenizer=code",
    "base_tokenizer=ngram",
    "block_size=256",
    "column=list document_granularity=list_element",
)
PACKS = (
    {NULLS, LEADING, REWRITTEN},
    {STABLE, "metric=cosine", "column=float"},
    {"metric=dot", "column=float64"},
)
NEWEST_TEXT_FORMAT = {"base_tokenizer=code", "block_size=256", "document_granularity=list_element"}


@dataclass(frozen=True)
class Case:
    """A table with an index. A feature with "=" is a kind of column or a parameter."""

    type: str
    features: tuple[str, ...] = ()

    def __str__(self) -> str:
        return " ".join([self.type or "TABLE", *self.features])

    @classmethod
    def parse(cls, name: str) -> Case:
        kind, *features = name.split()
        return cls(NO_INDEX if kind == "TABLE" else kind, tuple(features))

    @property
    def jobs(self) -> tuple[str, ...]:
        if SEGMENTS in self.features:
            return ("optimize",)
        return JOBS if self.type else ("compact", "cleanup")

    def includes(self, other: Case) -> bool:
        """Say whether a finding of this case is one of the other, too."""
        return self.type in (NO_INDEX, other.type) and set(self.features) <= set(other.features)

    @property
    def named(self) -> dict[str, str]:
        return dict(feature.split("=") for feature in self.features if "=" in feature)

    @property
    def column(self) -> str:
        return self.named.get("column") or ("float32" if self.type in VECTORS else COLUMNS.get(self.type, "integer"))

    @property
    def indexed(self) -> list[str]:
        """Return the columns that get an index. Some faults need one on the key, or one on each side of an OR."""
        if self.type in VECTORS:
            return ["vector"]
        if self.type in ORDERED:
            return ["id", "value", "kind"]
        return ["value"] if self.type else []

    @property
    def parameters(self) -> dict[str, Any]:
        found: dict[str, Any] = {}
        if self.type in VECTORS:
            metric = {"uint8": "hamming", "multivector": "cosine"}.get(self.column, "l2")
            found = {"metric": metric, "num_partitions": 2, "max_iterations": 5}
        if self.type == "INVERTED" and not NEWEST_TEXT_FORMAT.intersection(self.features):
            found["format_version"] = 1  # what old readers get
        if self.type.endswith("_PQ"):
            found["num_sub_vectors"] = 32 if "num_bits" in self.named else 4
        # Small pages and zones, so that a small table has several.
        found |= {
            "BTREE": {"zone_size": 64},
            "ZONEMAP": {"rows_per_zone": 64},
            "BLOOMFILTER": {"number_of_items": 64},
            "JSON": {"path": "number"},
        }.get(self.type, {})
        for name, value in self.named.items():
            if name != "column":
                found[name] = int(value) if value.isdigit() else value == "true" or value
        return found

    @property
    def minor(self) -> bool:
        """Say whether the case differs from another only in its column or in a parameter other than the metric."""
        return REWRITTEN in self.features or bool(self.named.keys() - {"metric", "format_version"})

    @property
    def rewrites(self) -> bool:
        if self.type in VECTORS or POSITIONS in self.features:  # it would keep a compaction from remapping positions
            return REWRITTEN in self.features
        return self.type not in REWRITTEN_APART or not {REWRITTEN, SEGMENTS}.isdisjoint(self.features)

    @property
    def pack(self) -> tuple[str, ...]:
        """Cases of one pack are first tried together, on one table. If that does no harm, none of them does."""
        varied = [feature for feature in self.features if not feature.startswith("format_version")]
        shared = [feature for feature in self.features if feature not in varied]
        together = next((pack for pack in PACKS if pack.issuperset(varied)), varied)
        return (self.type, *shared, *sorted(together))

    @property
    def twin(self) -> str:
        """Name what decides the rows and the probes, so that cases can share a twin without an index."""
        shape = [feature for feature in self.features if feature in (STABLE, NULLS, LEADING, REWRITTEN, POSITIONS)]
        return " ".join([self.column, self.parameters.get("metric", ""), str(self.rewrites), *shape])


def variants(kind: str) -> Iterator[str]:
    if kind == "INVERTED":
        for version in ("format_version=1", "format_version=2"):
            yield from (f"{version} {more}" for more in ("", STABLE, NULLS, SEGMENTS, POSITIONS))
        yield from TEXT_FEATURES
        return
    yield from ("", STABLE, NULLS) if kind else ("", STABLE)
    if kind in (*VECTORS, "BTREE", "BITMAP", "LABEL_LIST", "NGRAM"):  # the engine always merges the others
        yield SEGMENTS
    if kind in (*ORDERED, "NGRAM", "FM"):  # those that can serve the key of an upsert
        yield LEADING
    if kind in ORDERED:
        yield from ("column=float", "column=timestamp")
    if kind in VECTORS:
        yield from ("metric=cosine", "metric=dot", "column=float64", "column=multivector")
    if kind in REWRITTEN_APART:
        yield REWRITTEN
    if kind in ("IVF_FLAT", "IVF_HNSW_FLAT"):
        yield from ("column=uint8", "column=float16")
    if kind == "IVF_RQ":
        yield "num_bits=1"
    if kind == "IVF_PQ":
        yield "num_bits=4"


# A case comes after those that include it.
CASES = [Case(kind, tuple(v.split())) for kind in (NO_INDEX, *ORDERED, *COLUMNS, *VECTORS) for v in variants(kind)]
# Those whose recall and scores are measured: each vector type on each kind of column that it takes.
SEARCHED = [
    Case(kind, tuple(column.split()))
    for column in ("", "column=float16", "column=float64", "column=multivector", "column=uint8")
    for kind in VECTORS
    if column != "column=uint8" or kind.endswith("FLAT")
]
