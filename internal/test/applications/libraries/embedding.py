"""A stand-in for an embedding model."""

from __future__ import annotations

import zlib

import numpy as np

DIMENSION = 256
# Like real embeddings, the vectors lie near a small subspace. An index finds no neighbours in noise.
BASIS = np.random.default_rng(0).normal(size=(12, DIMENSION))


def embed(text: str) -> list[float]:
    vector = np.random.default_rng(zlib.crc32(text.encode())).normal(size=len(BASIS)) @ BASIS
    return (vector / np.linalg.norm(vector)).astype("float32").tolist()
