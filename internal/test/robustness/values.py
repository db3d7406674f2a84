"""The rows of a history. Each value follows from the key of its row and the write that made it."""

import functools
import hashlib
import json
import struct
from collections.abc import Collection, Iterable
from typing import Any, NamedTuple

import lance
import numpy as np
import pyarrow as pa

DIMENSION = 8
# Only the icu tokenizer finds the words of the last text, and only positions tell the two foxes apart.
UNSPACED = ("我们", "喜欢", "北京", "的", "天气")  # words that only the tokenizer icu tells apart
# The word "down" is a stop word only for a newer Lance.
TEXTS = ("blue owl down", "red fox", "fox red", "".join(UNSPACED))
WORDS = 1000  # from this key on, texts share so many words, so that new rows bring no new tokens
LETTERS = str.maketrans("0123456789abcdef", "bcdfghjkmnpqrtvw")  # of which no stemmer changes a word
BLOB_SIZES = (0, 100, 100, 100, 100, 100, 5000, 30_000, 60_000)  # NULL, inline, packed, and in a file of its own
OUTLIERS = 97  # one of so many vectors is far from all others, and may become a centroid or a codeword
EXTRA = "extra"  # how the names of the columns begin that a history adds, renames and drops
EXTRA_SQL = "id * 2"
OPTIONAL = {
    "key": pa.field("key", pa.string()),
    "number": pa.field("number", pa.int64()),
    "remark": pa.field("remark", pa.string()),
    "labels": pa.field("labels", pa.list_(pa.string())),
    "doc": pa.field("doc", pa.json_()),
    "meta": pa.field("meta", pa.struct({"owner": pa.string(), "size": pa.int64()})),
    "place": pa.field("place", pa.binary(), metadata={"ARROW:extension:name": "geoarrow.wkb"}),
    "blob": lance.blob_field("blob", inline_size_threshold=1000, dedicated_size_threshold=50_000),
}
MARKED = {"text", "vector", *OPTIONAL}  # their values can be recognized in any file
SHAPE = pa.struct({"rings": pa.list_(pa.list_(pa.int32())), "kind": pa.string()})
# Lance mishandles the NULLs of these columns when it rewrites or indexes them, in the application too.
# An untested job would compact "shapes" into an unreadable file, lose the scores beside the NULL blobs of "shot", and
# index the NULLs of "caption". So their histories only append, upsert and delete between our jobs.
FRAGILE = {
    "shapes": pa.field("shapes", pa.list_(SHAPE)),
    "still": lance.blob_field("still"),
    "shot": pa.field("shot", pa.struct([lance.blob_field("image"), ("score", pa.int64())])),
    "caption": pa.field("caption", pa.string()),
}
# Each write has the next of these among its shapes. A file with one of them is readable, but one with two may not be.
ODD_SHAPES: tuple[list | None, ...] = (
    [],
    [None],
    None,
    [{"rings": None, "kind": "open"}],
    [{"rings": [], "kind": None}],
    [{"rings": [None], "kind": "open"}],
    [{"rings": [[]], "kind": "open"}],
    [{"rings": [[None]], "kind": "open"}],
)
UNWANTED = "NOT contains(caption, 'keep')"
INDEX_TYPES = {"id": "BTREE", "kind": "BITMAP", "text": "INVERTED", "vector": "IVF_FLAT"}  # unless a step names one


class Row(NamedTuple):
    """No two writes make the same row, so a row that comes back is told from the one that replaced it."""

    id: int
    seed: int  # the write that made its values
    note: int = 0  # the last update
    patches: str = "{}"  # the later write of each column that was written alone, as JSON

    def write_of(self, column: str) -> int:
        return json.loads(self.patches)[column] if column in self.patches else self.seed

    def patched(self, column: str, write: int) -> "Row":
        return self._replace(patches=json.dumps(json.loads(self.patches) | {column: write}))

    def digest(self, column: str) -> bytes:
        cell = [self.id] if column == "key" else [self.id, self.write_of(column)]
        if column == "text" and self.id >= WORDS:
            cell = [self.id % WORDS]
        elif column == "remark" and self.note > self.write_of(column):  # an update gives all of its rows the same
            cell = [self.note]
        return hashlib.sha1(f"{column} {cell}".encode()).digest()


def word(row: Row, column: str) -> str:
    return "zx" + row.digest(column)[:5].hex().translate(LETTERS)


@functools.cache
def basis(dimension: int) -> np.ndarray:
    """Wide vectors lie in few directions, as an index finds no neighbours in noise."""
    return np.random.default_rng(0).integers(-999, 999, (6, dimension)) / 2**18


def vector(row: Row, dimension: int = DIMENSION) -> np.ndarray:
    """The narrow ones have small integers, whose distances are exact in float32."""
    point = np.frombuffer(row.digest("vector"), np.uint16, DIMENSION) % 500.0
    if dimension != DIMENSION:
        return ((point[:6] - 250) @ basis(dimension)).astype(np.float32)
    return (point if (row.id + 1) % OUTLIERS else point * 128).astype(np.float32)


@functools.lru_cache(2**16)
def marker(row: Row, column: str) -> bytes:
    """Return the bytes that a decoded file has if it has the value."""
    if column == "vector":
        return vector(row).tobytes()
    if column == "number":
        return row.digest(column)[:6] + b"\x10\0"
    if column == "place":  # with more digits, an RTREE can miss the outermost points, and is rightly refused
        return struct.pack("<d", round(int.from_bytes(row.digest(column)[:8], "little") / 2**64, 15))
    return word(row, column).encode()


def blob(row: Row) -> bytes | None:
    size = BLOB_SIZES[(row.id + row.seed) % len(BLOB_SIZES)]
    return marker(row, "blob") + hashlib.shake_128(row.digest("blob")).digest(size) if size else None


def shapes(row: Row) -> list | None:
    if row.id % 4 == 1:
        return ODD_SHAPES[(row.seed - 1) % len(ODD_SHAPES)]
    return [{"rings": [[row.id, row.seed], [row.id]], "kind": word(row, "shapes")}] * (1 + row.id % 2)


def picture(row: Row, column: str) -> bytes | None:
    """Return a small blob. Each third one is NULL, and none is empty."""
    return marker(row, column) * (1 + row.id % 7) if (row.id + row.seed) % 3 else None


def shot(row: Row) -> dict[str, Any] | None:
    return {"image": picture(row, "shot"), "score": row.id + row.seed} if row.id % 5 else None


def caption(row: Row) -> str | None:
    """The rows of the first write have no NULLs, so an index on them is right."""
    if row.seed > 1 and row.id % 3 == 0:
        return None
    return f"{'keep' if row.id % 4 else 'drop'} {word(row, 'caption')}"


def is_unwanted(row: Row) -> bool:
    """Say whether the filter UNWANTED selects a row. It selects no NULL."""
    text = caption(row)
    return text is not None and "keep" not in text


MAKERS = {
    "kind": lambda row: (row.id + row.seed) % 2,
    "text": lambda row: f"{TEXTS[(row.id + row.write_of('text')) % len(TEXTS)]} {word(row, 'text')}",
    "key": lambda row: word(row, "key"),
    "remark": lambda row: word(row, "remark"),
    "number": lambda row: int.from_bytes(marker(row, "number"), "little"),
    "labels": lambda row: [word(row, "labels"), "all"],
    "doc": lambda row: json.dumps({"owner": word(row, "doc")}, separators=(",", ":")),
    "meta": lambda row: {"owner": word(row, "meta"), "size": 1},
    "place": lambda row: struct.pack("<BI", 1, 1) + 2 * marker(row, "place"),
    "blob": blob,
    "shapes": shapes,
    "caption": caption,
    "still": lambda row: picture(row, "still"),
    "shot": shot,
    # An application's scan has these in place of the last two.
    "still_size": lambda row: len(picture(row, "still") or b""),
    "shot_size": lambda row: len((shot(row) or {}).get("image") or b""),
    "shot_score": lambda row: (shot(row) or {}).get("score"),
}


def value(row: Row, column: str) -> Any:
    if column in MAKERS:
        return MAKERS[column](row)
    return row.id * 2 if column.startswith(EXTRA) else getattr(row, column)


def array(rows: Collection[Row], field: pa.Field) -> pa.Array:
    if field.name == "vector":
        return pa.array([vector(row, field.type.list_size) for row in rows], field.type)
    values = [value(row, field.name) for row in rows]
    if field.name == "shot":  # pyarrow makes no extension type within a struct
        plain = pa.array(values, pa.struct({"image": pa.large_binary(), "score": pa.int64()}))
        images, scores = plain.flatten()
        children = [lance.blob_array(images.to_pylist()), scores]
        return pa.StructArray.from_arrays(children, fields=list(field.type), mask=plain.is_null())
    return lance.blob_array(values) if field.type == OPTIONAL["blob"].type else pa.array(values, field.type)


def arrow(rows: Collection[Row], fields: pa.Schema) -> pa.Table:
    return pa.table([array(rows, field) for field in fields], schema=fields)


def schema(features: Iterable[str], dimension: int = DIMENSION) -> pa.Schema:
    """The features are optional columns, and "annotated": metadata like that of LanceDB's embedding functions."""
    fields = [pa.field(name, pa.int64()) for name in ("id", "seed", "note", "kind")]
    fields += [pa.field(name, pa.string()) for name in ("patches", "text")]
    fields += [pa.field("vector", pa.list_(pa.float32(), dimension))] if dimension else []
    fields += [(OPTIONAL | FRAGILE)[name] for name in features if name != "annotated"]
    if "annotated" not in features:
        return pa.schema(fields)
    fields[0] = fields[0].with_metadata({"unit": "key"})
    return pa.schema([*fields, (f"{EXTRA}0", pa.int64())], metadata={"model": "tiny"})


def rows_of(answer: pa.Table) -> list[Row]:
    return list(map(Row, *answer.select(Row._fields).to_pydict().values()))
