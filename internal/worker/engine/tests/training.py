"""Seeded training for vector indexes. Lance takes no seed, but it takes models that are trained already."""

from __future__ import annotations

import functools
import json
from collections.abc import Callable
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pytest
from lance import LanceDataset
from lance.indices import IndicesBuilder, IvfModel
from lance.lance import indices
from numpy.random import default_rng

from engine.lancelib import fieldpaths
from engine.lancelib.kinds import KINDS

ITERATIONS = 3


def seed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give each vector index that this process builds the same centroids, codebook and rotation in every run."""
    for name in ("create_index", "create_index_uncommitted"):
        monkeypatch.setattr(LanceDataset, name, seeded(getattr(LanceDataset, name)))
    monkeypatch.setattr(IndicesBuilder, "train_ivf", train_ivf)


def seeded(create: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(create)
    def with_models(ds: LanceDataset, column: str, index_type: Any, **options: Any) -> Any:
        if str(index_type).startswith("IVF") and options.get("train", True):
            vectors = read(ds, column, options.get("metric", "l2"))
            if len(vectors) >= KINDS[index_type].rows:  # otherwise Lance refuses, or leaves the index empty
                options = models(vectors, index_type, options) | options
        return create(ds, column, index_type, **options)

    return with_models


def train_ivf(builder: IndicesBuilder, num_partitions: int, distance_type: str, **_effort: int) -> IvfModel:
    vectors = read(builder.dataset, builder.column[0], distance_type)
    return IvfModel(as_list(kmeans(vectors, num_partitions)), distance_type)


def read(ds: LanceDataset, column: str, metric: str) -> np.ndarray:
    """Return the vectors that Lance would train on. A column of another type has none."""
    values = ds.to_table({"value": fieldpaths.quoted(fieldpaths.spelled(ds, column))})["value"].combine_chunks()
    values = getattr(values, "storage", values)
    if pa.types.is_list(values.type):
        values = pc.list_flatten(values)
    if not pa.types.is_fixed_size_list(values.type):
        return np.empty((0, 0))
    vectors = pc.list_flatten(values).to_numpy(zero_copy_only=False).reshape(-1, values.type.list_size)
    vectors = vectors[np.isfinite(vectors).all(axis=1)]
    if metric != "cosine":
        return vectors
    vectors = vectors[vectors.any(axis=1)]
    return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


def models(vectors: np.ndarray, index_type: str, options: dict[str, Any]) -> dict[str, Any]:
    """Return the arguments with which Lance has nothing left to train."""
    size = options.get("target_partition_size", KINDS[index_type].partition)
    centroids = kmeans(vectors, options.get("num_partitions", max(1, round(len(vectors) / size))))
    found: dict[str, Any] = {"ivf_centroids": as_list(centroids)}
    if index_type.endswith("PQ"):
        if options.get("metric") != "dot":  # the other metrics quantize residuals
            vectors = vectors - centroids[nearest(vectors, centroids)]
        pieces = np.split(vectors, options["num_sub_vectors"], axis=1)
        found["pq_codebook"] = np.stack([kmeans(piece, 2 ** options.get("num_bits", 8)) for piece in pieces])
    if index_type.endswith("RQ"):
        bits = {"num_bits": options["num_bits"]} if "num_bits" in options else {}
        model = json.loads(indices.build_rq_model(vectors.shape[1], **bits))
        model["fast_rotation_signs"] = list(default_rng(0).bytes(len(model["fast_rotation_signs"])))
        found["rabitq_model"] = json.dumps(model)
    return found


def kmeans(vectors: np.ndarray, count: int) -> np.ndarray:
    centroids = default_rng(0).permutation(vectors)[:count]
    if vectors.dtype == np.uint8:  # packed bits have no mean
        return centroids
    for _ in range(ITERATIONS):
        members = nearest(vectors, centroids)
        sums = centroids.astype(np.float64)  # counted as a member, so that no cluster is empty
        np.add.at(sums, members, vectors)
        centroids = (sums / (1 + np.bincount(members, minlength=len(centroids)))[:, None]).astype(vectors.dtype)
    return centroids


def nearest(vectors: np.ndarray, centroids: np.ndarray) -> np.ndarray:
    wide = centroids.astype(np.float64)
    return ((wide**2).sum(axis=1) - 2 * vectors @ wide.T).argmin(axis=1)


def as_list(vectors: np.ndarray) -> pa.Array:
    return pa.FixedSizeListArray.from_arrays(vectors.ravel(), vectors.shape[1])
