"""Makes the data sets of the recall benchmark from public data, and keeps them in a folder.

Fashion-MNIST is by Zalando Research (MIT licence), and WordNet by Princeton University (WordNet licence); both come
from their Debian packages. The models are all-MiniLM-L6-v2 by Sentence Transformers (Apache 2.0) and GPT-2 by OpenAI
(MIT licence). `make bench-large` takes the token embeddings of XLM-RoBERTa by Facebook AI (MIT licence) from here.
"""

from __future__ import annotations

import gzip
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from numpy.typing import NDArray
from safetensors import safe_open
from tokenizers import Tokenizer

Vectors = NDArray[np.float32]
Labels = NDArray[np.int64]
QUERIES = 1000  # held out: none of them is in its table
TEXTS, COPIES = 40_000, 12


@dataclass(frozen=True)
class Data:
    """Rows and queries, each with its category."""

    rows: Vectors
    categories: Labels
    queries: Vectors
    query_categories: Labels

    @classmethod
    def held_out(cls, vectors: Vectors, categories: Labels) -> Data:
        return cls(vectors[:-QUERIES], categories[:-QUERIES], vectors[-QUERIES:], categories[-QUERIES:])


def cached(folder: Path, name: str, make: Callable[[], Vectors]) -> Vectors:
    file = folder / f"{name}.npy"
    if not file.exists():
        np.save(folder / "unfinished.npy", make())
        (folder / "unfinished.npy").rename(file)
    return np.asarray(np.load(file, mmap_mode="r"))


def unit(vectors: NDArray[np.floating]) -> Vectors:
    return np.asarray(vectors / np.linalg.norm(vectors, axis=1, keepdims=True), np.float32)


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


def garments(folder: Path, part: str) -> Labels:
    file = debian(folder, "dataset-fashion-mnist") / f"usr/share/datasets/fashion-mnist/{part}-labels-idx1-ubyte.gz"
    return np.frombuffer(gzip.decompress(file.read_bytes()), np.uint8, offset=8).astype(np.int64)


def fashion(folder: Path) -> Data:
    train, test = (images(folder, part).reshape(-1, 28 * 28) for part in ("train", "t10k"))
    return Data(train, garments(folder, "train"), test[:QUERIES], garments(folder, "t10k")[:QUERIES])


def patches(folder: Path) -> Data:
    """Cut 18 patches of 16 x 16 pixels from each image. The queries are cut from other images."""
    rng, count = np.random.default_rng(1), 18

    def cut(source: Vectors) -> Vectors:
        windows = np.lib.stride_tricks.sliding_window_view(source, (16, 16), axis=(1, 2))
        top, left = rng.integers(0, 13, (2, len(source)))
        return np.asarray(windows[np.arange(len(source)), top, left].reshape(-1, 256))

    def make() -> Vectors:
        train = images(folder, "train")
        return np.concatenate([*(cut(train) for _ in range(count)), cut(images(folder, "t10k")[:QUERIES])])

    categories = np.concatenate([np.tile(garments(folder, "train"), count), garments(folder, "t10k")[:QUERIES]])
    return Data.held_out(cached(folder, "patches", make), categories)


def mirrored_patches(folder: Path) -> Data:
    """Add the mirror image of each patch."""
    data = patches(folder)
    rows = np.concatenate([data.rows, data.rows.reshape(-1, 16, 16)[:, :, ::-1].reshape(-1, 256)])
    return replace(data, rows=rows, categories=np.tile(data.categories, 2))


def small_patches(folder: Path) -> Data:
    """Shrink the patches to 8 x 8 pixels."""
    data = patches(folder)

    def shrunk(vectors: Vectors) -> Vectors:
        return np.asarray(vectors.reshape(-1, 8, 2, 8, 2).mean(axis=(2, 4)).reshape(-1, 64))

    return replace(data, rows=cached(folder, "small-patches", lambda: shrunk(data.rows)), queries=shrunk(data.queries))


def definitions(folder: Path) -> list[tuple[str, int, str]]:
    """Return definitions of WordNet's nouns in a random order, each with its lexical category and its word."""
    lines = (debian(folder, "wordnet-base") / "usr/share/wordnet/data.noun").read_text().splitlines()
    fields = {line.partition("| ")[2].partition(";")[0].strip(): line.split() for line in lines if "| " in line}
    texts = sorted(fields)
    drawn = [texts[i] for i in np.random.default_rng(1).permutation(len(texts))[: TEXTS + QUERIES]]
    return [(text, int(fields[text][1]), fields[text][4].replace("_", " ")) for text in drawn]


def embedded(texts: list[str]) -> Vectors:
    tokenizer = Tokenizer.from_file(hf_hub_download("Xenova/all-MiniLM-L6-v2", "tokenizer.json")).compile()
    model = onnxruntime.InferenceSession(hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model.onnx"))
    encoded = [[token for token in tokenizer.encode(text).ids if token] for text in texts]  # 0 is padding
    lengths, vectors = np.array([len(ids) for ids in encoded]), np.empty((len(texts), 384), np.float32)
    for length in np.unique(lengths):
        alike = np.flatnonzero(lengths == length)
        for batch in np.array_split(alike, len(alike) // 64 + 1):
            ids = np.array([encoded[i] for i in batch])
            inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
            vectors[batch] = model.run(None, inputs)[0].mean(axis=1)
    return unit(vectors)


def glosses(folder: Path) -> Data:
    texts, categories, _ = zip(*definitions(folder), strict=True)
    return Data.held_out(cached(folder, "glosses", lambda: embedded(list(texts))), np.array(categories))


def questions(folder: Path) -> Data:
    """Ask for the words of the table's first definitions."""
    data = glosses(folder)
    asked = [f"what is {word}?" for _, _, word in definitions(folder)[:QUERIES]]
    queries = cached(folder, "questions", lambda: embedded(asked))
    return replace(data, queries=queries, query_categories=data.categories[:QUERIES])


def duplicates(folder: Path) -> Data:
    """Store a quarter of the definitions twelve times each, as repeated imports do."""
    data, count = glosses(folder), TEXTS // 4
    return replace(
        data, rows=np.tile(data.rows[:count], (COPIES, 1)), categories=np.tile(data.categories[:count], COPIES)
    )


def near_copies(folder: Path) -> Data:
    """Mix a little of another definition into each duplicate, as an edit does."""
    data, rng = duplicates(folder), np.random.default_rng(1)
    edits = glosses(folder).rows[rng.integers(0, TEXTS, len(data.rows))]
    return replace(data, rows=unit(data.rows + rng.uniform(0.05, 0.5, (len(edits), 1)) * edits))


def pairs(folder: Path) -> Data:
    """Join two definitions to a vector of 768 dimensions, so that each row shares its halves with a dozen others."""
    data, rng = glosses(folder), np.random.default_rng(1)
    first, second = rng.integers(0, TEXTS, (2, 250_000))
    rows, queries = np.hstack([data.rows[first], data.rows[second]]), np.hstack([data.queries, data.queries[::-1]])
    return replace(data, rows=unit(rows), categories=data.categories[first], queries=unit(queries))


def tokens(folder: Path) -> Data:
    """Take the token embeddings of GPT-2, which have hardly any clusters. A category is a range of their frequency."""

    def make() -> Vectors:
        with safe_open(hf_hub_download("openai-community/gpt2", "model.safetensors"), "numpy") as weights:
            return np.asarray(weights.get_tensor("wte.weight"))

    vectors = cached(folder, "vocabulary", make)
    order = np.random.default_rng(1).permutation(len(vectors))
    return Data.held_out(vectors[order], order * 10 // len(order))


def multilingual_tokens(folder: Path) -> Vectors:
    def make() -> Vectors:
        with safe_open(hf_hub_download("FacebookAI/xlm-roberta-base", "model.safetensors"), "numpy") as weights:
            return np.asarray(weights.get_tensor("roberta.embeddings.word_embeddings.weight"))

    folder.mkdir(parents=True, exist_ok=True)
    return cached(folder, "multilingual", make)


@dataclass(frozen=True)
class Set:
    name: str
    metric: str
    load: Callable[[Path], Data]
    beside_default: bool = False  # LanceDB's default index is built too, which takes long


SETS = (
    Set("glosses", "cosine", glosses, beside_default=True),
    Set("fashion", "l2", fashion, beside_default=True),
    Set("tokens", "cosine", tokens, beside_default=True),
    Set("questions", "cosine", questions),
    Set("duplicates", "cosine", duplicates),
    Set("near-copies", "cosine", near_copies),
    Set("pairs", "cosine", pairs),
    Set("patches", "l2", patches, beside_default=True),
)

if __name__ == "__main__":
    multilingual_tokens(Path(sys.argv[1]))
