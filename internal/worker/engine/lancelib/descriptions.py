"""Reads pylance's descriptions of indexes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from lance import LanceDataset

from engine.lancelib.kinds import KINDS
from engine.message import Message, Reason

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription


Parameters = dict[str, Any]
# The details of a vector index, by the names under which a build takes them.
VECTOR_DETAILS = {
    "metric_type": "metric",
    "hnsw.max_connections": "m",
    "hnsw.construction_ef": "ef_construction",
    "hnsw.max_level": "max_level",
    "compression.num_bits": "num_bits",
    "compression.num_sub_vectors": "num_sub_vectors",
    "runtime_hints.lance.ivf.sample_rate": "sample_rate",
    "runtime_hints.lance.ivf.max_iters": "max_iters",
}


def is_vector(index_type: str) -> bool:
    return index_type.startswith("IVF")


def is_filter(index_type: str) -> bool:
    """Say whether queries give the same answers without such an index."""
    return index_type in KINDS and not is_vector(index_type) and index_type not in ("INVERTED", "MINHASHLSH")


def type_of(index: IndexDescription) -> str:
    return spelled(index.index_type)


def stored_type(ds: LanceDataset, index: IndexDescription) -> str:
    """Return the type from the index's files where the manifest lacks it, as for a scalar index of Lance 0.19."""
    if index.type_url:
        return type_of(index)
    return spelled(ds.stats.index_stats(index.name)["index_type"])


def spelled(index_type: object) -> str:
    return str(index_type).upper().replace("LABELLIST", "LABEL_LIST")


def flattened(details: Parameters, prefix: str = "") -> Parameters:
    flat: Parameters = {}
    for key, value in details.items():
        flat |= flattened(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value}
    return flat


def spoiled(ds: LanceDataset) -> dict[str, Message]:
    """Return the indexes that Lance's optimize ruins: it encodes their new rows so that they crowd out the others."""
    what = "Lance's optimize ruins the recall of PQ with the metric dot"
    why = Message(Reason.REBUILD_NEEDED, what, "rebuild it with --recall 0.95, as another type")
    indexes = ds.describe_indices()
    return {d.name: why for d in indexes if optimize_ruins(str(d.index_type), (d.details or {}).get("metric_type", ""))}


def optimize_ruins(index_type: str, metric: str) -> bool:
    return index_type.endswith("_PQ") and metric.lower() == "dot"


def parameters_of(index: IndexDescription) -> Parameters:
    """Return the details of an index, by the names under which a build takes them."""
    return {VECTOR_DETAILS.get(key, key): value for key, value in flattened(index.details or {}).items()}
