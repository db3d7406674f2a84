"""The index types that this engine builds."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

Properties = dict[str, Callable[[str], object]]


def flag(text: str) -> bool:
    return {"true": True, "false": False}[text.lower()]


@dataclass(frozen=True)
class Kind:
    """An index type: on how many rows it can be built, what memory that takes, and how its properties are read."""

    rows: int = 1
    memory: tuple[int, int] = (170, 2)  # about: MB, and how often the column with its row ids; from runs of pylance 15
    properties: Properties = field(default_factory=dict)
    partition: int = 0  # rows in one, as Lance chooses it


VECTORS: Properties = {"metric": str, "num_partitions": int}
PQ: Properties = {"num_sub_vectors": int, "num_bits": int}
GRAPH: Properties = {"m": int, "ef_construction": int}

KINDS = {
    "IVF_PQ": Kind(256, (350, 1), VECTORS | PQ, 8192),
    "BTREE": Kind(),
    "BITMAP": Kind(),
    "INVERTED": Kind(
        properties={
            "with_position": flag,
            "base_tokenizer": str,
            "language": str,
            "max_token_length": int,
            "lower_case": flag,
            "stem": flag,
            "remove_stop_words": flag,
            "ascii_folding": flag,
        }
    ),
    "IVF_FLAT": Kind(1, (350, 3), VECTORS, 4096),
    "IVF_SQ": Kind(1, (350, 2), VECTORS, 8192),
    "IVF_RQ": Kind(1, (350, 2), VECTORS | {"num_bits": int}, 4096),
    "IVF_HNSW_FLAT": Kind(1, (350, 4), VECTORS | GRAPH, 1 << 20),
    "IVF_HNSW_PQ": Kind(256, (350, 4), VECTORS | PQ | GRAPH, 1 << 20),
    "IVF_HNSW_SQ": Kind(1, (350, 4), VECTORS | GRAPH, 1 << 20),
    "LABEL_LIST": Kind(),
    "NGRAM": Kind(),
    "ZONEMAP": Kind(),
    "BLOOMFILTER": Kind(),
}
NEEDED = ("IVF_PQ", "BTREE", "BITMAP", "INVERTED")  # without them a worker does not start
