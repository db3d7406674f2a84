"""Estimates the size of an index, for the choice of one and for the disk guard."""

from __future__ import annotations

import math
from typing import Any

import pyarrow as pa
from lance import LanceDataset

from engine.lancelib import fieldpaths, widths
from engine.lancelib.descriptions import Parameters, is_vector

FILE_BYTES = 16_000
# Bytes for each row, beside its code.
ROW_ID_BYTES = 8
RQ_BYTES = 24
EDGE_BYTES = 11
# Lance's defaults.
EDGES = 20
RQ_BITS = 5
PQ_BITS = 8
PQ_WIDTH = 16  # dimensions of a sub-vector
# The size of a scalar index as a share of its column with the row ids. The other types are small.
SHARES = {"BTREE": 1, "NGRAM": 1.25, "INVERTED": 0.6, "FM": 1, "RTREE": 2}


def of_index(ds: LanceDataset, column: str, kind: str, parameters: Parameters) -> int:
    """Estimate the bytes of an index over all rows."""
    if not is_vector(kind):
        return int(SHARES[kind] * ds.count_rows() * widths.of_row(ds, column)) if kind in SHARES else 0
    field: Any = ds.lance_schema.field(fieldpaths.path(ds, column))  # the stub of LanceField lacks to_arrow
    vector = field.to_arrow().type
    vector = getattr(vector, "storage_type", vector)
    multivector = pa.types.is_list(vector) or pa.types.is_large_list(vector)
    if multivector:
        vector = vector.value_type
    if not pa.types.is_fixed_size_list(vector):  # Lance refuses the build
        return 0
    count = ds.count_rows()
    element = vector.value_type.bit_width
    if multivector:
        count = count * 8 * widths.of_row(ds, column) // (vector.list_size * element)
    bits = code_bits(kind, vector.list_size, parameters) or element
    return int(of_vectors(kind, count, vector.list_size, bits, parameters))


def code_bits(kind: str, dimension: int, parameters: Parameters) -> float:
    """Return the bits for each dimension, or 0 if the index keeps the vectors as they are."""
    if kind.endswith("_PQ"):
        codes = parameters.get("num_sub_vectors") or math.ceil(dimension / PQ_WIDTH)
        return float(codes * parameters.get("num_bits", PQ_BITS) / dimension)
    if kind.endswith("_RQ"):
        return float(parameters.get("num_bits", RQ_BITS))
    return 8 if kind.endswith("_SQ") else 0


def of_vectors(kind: str, count: int, dimension: int, bits: float, parameters: Parameters) -> float:
    beside = ROW_ID_BYTES
    models = parameters.get("num_partitions", 1)
    if kind.endswith("_RQ"):
        beside = RQ_BYTES
        dimension += -dimension % 64
    if kind.endswith("_PQ"):
        models += 2**PQ_BITS
    if "HNSW" in kind:
        beside = EDGE_BYTES * parameters.get("m", EDGES)
    return float(count * (dimension * bits / 8 + beside) + models * dimension * 4 + FILE_BYTES)
