"""The index types that this engine builds."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass, field

Properties = dict[str, Callable[[str], object]]

ALWAYS_PROBED = 4  # partitions: Lance searches at least so many, so a filter cannot lead it astray
SPLIT_FACTOR = 4  # Lance splits an IVF partition of this many times its target size


def flag(text: str) -> bool:
    return {"true": True, "false": False}[text.lower()]


@dataclass(frozen=True)
class Kind:
    """An index type: on how many rows it can be built, what memory that takes, and how its properties are read."""

    rows: int = 1
    memory: tuple[int, int] = (170, 2)  # about: MB, and how often the column with its row ids; from runs of pylance 15
    properties: Properties = field(default_factory=dict)
    partition: int = 0  # rows in one, as Lance chooses it


def each(read: Callable[[str], object], names: str) -> Properties:
    return dict.fromkeys(names.split(), read)


STREAMING = each(int, "streaming_sample_rate streaming_coreset_rate streaming_refine_passes")
VECTORS = each(str, "metric") | each(int, "num_partitions target_partition_size sample_rate max_iterations") | STREAMING
PQ = each(int, "num_sub_vectors num_bits")
RQ = each(int, "num_bits")
GRAPH = each(int, "m ef_construction max_level")
TEXT = (
    each(str, "base_tokenizer language document_granularity")
    | each(int, "max_token_length min_ngram_length max_ngram_length block_size")
    | each(flag, "with_position lower_case stem remove_stop_words ascii_folding prefix_only")
    | each(flag, "split_identifiers split_on_numerics preserve_original index_operators")
    | each(json.loads, "custom_stop_words")
)
# Where pylance has another name for a property than LanceDB and we have.
ARGUMENTS = {"max_iterations": "max_iters"}

KINDS = {
    "IVF_PQ": Kind(256, (350, 1), VECTORS | PQ, 8192),
    "BTREE": Kind(properties=each(int, "zone_size")),
    "BITMAP": Kind(),
    "INVERTED": Kind(properties=TEXT),
    "IVF_FLAT": Kind(1, (350, 3), VECTORS, 4096),
    "IVF_SQ": Kind(1, (350, 2), VECTORS, 8192),
    "IVF_RQ": Kind(1, (350, 2), VECTORS | RQ, 4096),
    "IVF_HNSW_FLAT": Kind(1, (350, 4), VECTORS | GRAPH, 1 << 20),
    "IVF_HNSW_PQ": Kind(256, (350, 4), VECTORS | PQ | GRAPH, 1 << 20),
    "IVF_HNSW_SQ": Kind(1, (350, 4), VECTORS | GRAPH, 1 << 20),
    "LABEL_LIST": Kind(),
    "NGRAM": Kind(),
    "ZONEMAP": Kind(properties=each(int, "rows_per_zone")),
    "BLOOMFILTER": Kind(properties=each(int, "number_of_items") | each(float, "probability")),
    "IVF_HNSW_RQ": Kind(1, (350, 4), VECTORS | RQ | GRAPH, 1 << 20),
    "FM": Kind(),
    "MINHASHLSH": Kind(properties=each(int, "num_hashes num_bands shingle_size") | each(str, "base_tokenizer")),
    "JSON": Kind(properties=each(str, "path")),
    "RTREE": Kind(properties=each(int, "page_size")),
}
NEEDED = ("IVF_PQ", "BTREE", "BITMAP", "INVERTED")  # without them a worker does not start
