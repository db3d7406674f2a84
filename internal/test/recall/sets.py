"""Makes the data sets of the recall benchmark from public data, and keeps them in a folder.

Fashion-MNIST is by Zalando Research (MIT licence), and WordNet by Princeton University (WordNet licence); both come
from their Debian packages. The models are all-MiniLM-L6-v2 by Sentence Transformers (Apache 2.0) and GPT-2 by OpenAI
(MIT licence).
"""

from __future__ import annotations

import gzip
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from numpy.typing import NDArray
from safetensors import safe_open
from tokenizers import Tokenizer

Vectors = NDArray[np.float32]
QUERIES = 1000  # the last vectors of each set; they are not in the table


def debian(folder: Path, package: str) -> Path:
    """Unpack a Debian package without installing it, and return its root."""
    root = folder / package
    if not root.exists():
        subprocess.run(["apt-get", "download", package], cwd=folder, check=True, capture_output=True, timeout=600)
        subprocess.run(["dpkg", "-x", next(folder.glob(f"{package}_*.deb")), root], check=True, timeout=600)
    return root


def images(folder: Path, part: str) -> Vectors:
    file = debian(folder, "dataset-fashion-mnist") / f"usr/share/datasets/fashion-mnist/{part}-images-idx3-ubyte.gz"
    return np.frombuffer(gzip.decompress(file.read_bytes()), np.uint8, offset=16).reshape(-1, 28, 28).astype(np.float32)


def fashion(folder: Path) -> Vectors:
    return np.concatenate([images(folder, "train"), images(folder, "t10k")[:QUERIES]]).reshape(-1, 28 * 28)


def patches(folder: Path) -> Vectors:
    """Cut 18 patches of 16 x 16 pixels from each image. The queries are cut from other images."""
    rng = np.random.default_rng(1)

    def cut(source: Vectors) -> Vectors:
        windows = np.lib.stride_tricks.sliding_window_view(source, (16, 16), axis=(1, 2))
        top, left = rng.integers(0, 13, (2, len(source)))
        return np.asarray(windows[np.arange(len(source)), top, left].reshape(-1, 256))

    train = images(folder, "train")
    return np.concatenate([*(cut(train) for _ in range(18)), cut(images(folder, "t10k")[:QUERIES])])


def glosses(folder: Path) -> Vectors:
    """Embed definitions of WordNet."""
    lines = (debian(folder, "wordnet-base") / "usr/share/wordnet/data.noun").read_text().splitlines()
    texts = sorted({line.partition("| ")[2].partition(";")[0].strip() for line in lines if "| " in line})
    texts = [texts[i] for i in np.random.default_rng(1).permutation(len(texts))[: 40_000 + QUERIES]]
    tokenizer = Tokenizer.from_file(hf_hub_download("Xenova/all-MiniLM-L6-v2", "tokenizer.json"))
    model = onnxruntime.InferenceSession(hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model.onnx"))
    encoded = [[token for token in tokenizer.encode(text).ids if token] for text in texts]  # 0 is padding
    lengths, vectors = np.array([len(ids) for ids in encoded]), np.empty((len(texts), 384), np.float32)
    for length in np.unique(lengths):
        alike = np.flatnonzero(lengths == length)
        for batch in np.array_split(alike, len(alike) // 64 + 1):
            ids = np.array([encoded[i] for i in batch])
            inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
            vectors[batch] = model.run(None, inputs)[0].mean(axis=1)
    return np.asarray(vectors / np.linalg.norm(vectors, axis=1, keepdims=True))


def tokens(_: Path) -> Vectors:
    """Take the token embeddings of GPT-2, which have hardly any clusters."""
    with safe_open(hf_hub_download("openai-community/gpt2", "model.safetensors"), "numpy") as weights:
        return np.random.default_rng(1).permutation(weights.get_tensor("wte.weight"))


@dataclass(frozen=True)
class Set:
    name: str
    metric: str
    make: Callable[[Path], Vectors]

    def load(self, folder: Path) -> tuple[Vectors, Vectors]:
        """Return the rows and the queries."""
        file = folder / f"{self.name}.npy"
        if not file.exists():
            folder.mkdir(parents=True, exist_ok=True)
            np.save(folder / "unfinished.npy", self.make(folder))
            (folder / "unfinished.npy").rename(file)
        vectors = np.load(file, mmap_mode="r")
        return vectors[:-QUERIES], vectors[-QUERIES:]


SETS = (
    Set("glosses", "cosine", glosses),
    Set("fashion", "l2", fashion),
    Set("tokens", "cosine", tokens),
    Set("patches", "l2", patches),
)
