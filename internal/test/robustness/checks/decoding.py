"""Decodes every file of a table, without the engine, and finds what is left of removed values."""

import re
from collections.abc import Iterator
from pathlib import Path

import lance
import pyarrow as pa
from lance.file import LanceFileReader

from robustness.values import UNSPACED


def decoded(file: Path) -> pa.Table | None:
    if file.suffix not in (".lance", ".idx") or not file.read_bytes().endswith(b"LANC"):  # or a step has damaged it
        return None
    reader = LanceFileReader(str(file))
    return reader.read_all().to_table() if reader.num_rows() and len(reader.metadata().schema) else pa.table({})


def content(file: Path) -> bytes:
    """Return the bytes of a file, and those of its decoded columns."""
    table = decoded(file)
    parts = [file.read_bytes()]
    for column in table.columns if table is not None else []:
        parts += [buffer.to_pybytes() for chunk in column.chunks for buffer in chunk.buffers() if buffer]
    return b"\0".join(parts)


def survivors(folder: Path, markers: set[bytes]) -> Iterator[str]:
    for file in sorted(path for path in folder.rglob("*") if path.is_file()):
        found = content(file)
        if count := sum(marker in found for marker in markers):
            yield f"{file.relative_to(folder)} has {count} markers"


def blob_files(newest: lance.LanceDataset) -> tuple[str, ...]:
    """Return the files of the managed blobs that the rows of any version have."""
    found = set()
    for version in newest.versions():
        ds = newest.checkout_version(version["version"])
        if "blob" in ds.schema.names:
            found |= {blob["blob_uri"] for blob in ds.to_table(["blob"])["blob"].to_pylist() if blob}
    return tuple(found - {""})


def in_indexes(ds: lance.LanceDataset, folder: Path) -> Iterator[str]:
    """Check the indexes that encode their values: each entry must be that of a live row."""
    for index in ds.describe_indices():
        kind = index.index_type.upper()
        if not kind.startswith(("IVF", "INVERTED", "NGRAM")):
            continue
        column = index.field_names[0]
        rows = ds.to_table([column], with_row_id=True)
        live = dict(zip(rows["_rowid"].to_pylist(), rows[column].to_pylist(), strict=True))
        if (index.details or {}).get("base_tokenizer") == "icu":
            live = {row: text.replace("".join(UNSPACED), " ".join(UNSPACED)) for row, text in live.items()}
        seen: list[int | None] = []
        for segment in index.segments:
            root = folder if segment.base_id is None else Path(ds.base_paths()[segment.base_id].path)
            for file in (root / "_indices" / segment.uuid).glob("*"):
                has_ids = file.name.endswith(("auxiliary.idx", "docs.lance"))
                ids = translated(ds, column_of(file, "_rowid")) if has_ids else []
                seen += ids
                if surplus := surplus_tokens(file, [live.get(one, "") for one in ids] or list(live.values())):
                    yield f"{index.name} has {surplus} tokens of no live row"
        if dead := len(seen) - len(live.keys() & seen):
            yield f"{index.name} has {dead} entries of no live row"


def translated(ds: lance.LanceDataset, ids: list[int]) -> list[int | None]:
    """After a deferred compaction, an index has the old addresses of its rows. That of a deleted row becomes None."""
    moved = ds.remap_row_addrs(pa.array(ids, pa.uint64()))
    return list(ids if moved is None else moved.to_pylist())


def column_of(file: Path, name: str) -> list[int]:
    table = decoded(file)
    return table[name].to_pylist() if table is not None and name in table.column_names else []


def surplus_tokens(file: Path, texts: list[str]) -> int:
    """A full-text index has a posting list for each of its words, and an NGRAM index for each trigram."""
    if file.name.endswith("docs.lance"):
        postings = file.with_name(file.name.replace("docs", "invert"))
        tokens = {word for text in texts for word in text.split()}
    elif file.name == "ngram_postings.lance":
        postings = file
        tokens = {gram for text in texts for gram in re.findall(r"(?=(\w{3}))", text)}
    else:
        return 0
    return max(LanceFileReader(str(postings)).num_rows() - len(tokens), 0)
