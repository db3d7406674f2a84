"""Measures which feature flags a release accepts, by setting one at a time in a manifest."""

from __future__ import annotations

import re
import struct
from pathlib import Path

from compatibility import rows
from compatibility.cases import Case
from engine.lancelib import manifest, protobuf
from robustness import Failed
from robustness.client import Client

BITS = 32
FOOTER = struct.Struct("<q8s")  # the position of the manifest message, and the format's version and magic
REFUSAL = r"cannot be (read|written) by this version"


def newest(table: Path) -> Path:
    def version(path: Path) -> int:
        return min(int(path.stem), manifest.LAST_VERSION - int(path.stem))

    return max((table / "_versions").glob("*.manifest"), key=version)


def message_of(file: bytes) -> tuple[int, bytes]:
    position, _ = FOOTER.unpack(file[-FOOTER.size :])
    return position, file[position + manifest.LENGTH : -FOOTER.size]


def writer(table: Path) -> str:
    """Return the version of the Lance that made the newest commit."""
    _, message = message_of(newest(table).read_bytes())
    return str(dict(protobuf.fields(dict(protobuf.fields(message))[13]))[2].decode())


def set_flag(table: Path, field: int, bit: int) -> None:
    """Append the field once more: in protobuf, the last value counts."""
    path = newest(table)
    file = path.read_bytes()
    position, message = message_of(file)
    number = dict(protobuf.fields(message)).get(field, 0) | 1 << bit
    groups = [number >> shift & 127 for shift in range(0, number.bit_length(), 7)]
    message += bytes([field << 3, *(group | 128 for group in groups[:-1]), groups[-1]])
    path.write_bytes(file[:position] + struct.pack("<I", len(message)) + message + file[-FOOTER.size :])


def accepts(client: Client, table: Path, field: int, bit: int) -> bool:
    """Another error than the refusal comes from the missing feature itself, which shows that the flag is known."""
    set_flag(table, field, bit)
    try:
        if field == manifest.READER_FLAGS:
            client.call("count", table)
        else:
            client.call("append", table, rows=rows.arrow(Case(""), [rows.row(Case(""), -1, 0)]))
    except Failed as failure:
        return not re.search(REFUSAL, str(failure))
    return True
