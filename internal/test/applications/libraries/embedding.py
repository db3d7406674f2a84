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


def vector(text: str, unit: bool, relevance: float = 1) -> list[float]:
    """Embed a text for a request. With less relevance, the vector points away from all rows."""
    dice = np.random.default_rng([1, zlib.crc32(text.encode())])
    noise = dice.normal(size=DIMENSION) / np.sqrt(DIMENSION)
    mixed = relevance * np.array(embed(text)) + np.sqrt(1 - relevance**2) * noise
    return (mixed * (1 if unit else dice.uniform(0.5, 2))).round(5).tolist()
