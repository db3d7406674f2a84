"""Reads and edits protobuf messages without their definitions, so that unknown fields survive."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any

VARINT = 0
DELIMITED = 2
WIDTHS = {1: 8, 5: 4}  # of the other wire types


def mapped(message: bytes, number: int, change: Callable[[bytes], bytes]) -> bytes:
    """Change each value of one field, in a message without fields of a fixed width."""
    return b"".join(
        numeric(n, value) if isinstance(value, int) else delimited(n, change(value) if n == number else value)
        for n, value in fields(message)
    )


def numeric(number: int, value: int) -> bytes:
    return encoded(8 * number + VARINT) + encoded(value)


def delimited(number: int, value: bytes) -> bytes:
    return encoded(8 * number + DELIMITED) + encoded(len(value)) + value


def encoded(number: int) -> bytes:
    more, bits = divmod(number, 128)
    return bytes([128 + bits]) + encoded(more) if more else bytes([bits])


def fields(message: bytes) -> Iterator[tuple[int, Any]]:
    """Yield the number and the value of each field, which is an integer or bytes."""
    at = 0
    while at < len(message):
        tag, at = varint(message, at)
        number, wire = divmod(tag, 8)
        if wire == VARINT:
            value, at = varint(message, at)
            yield number, value
            continue
        length, at = varint(message, at) if wire == DELIMITED else (WIDTHS[wire], at)
        if at + length > len(message):
            raise ValueError("a field of the message ends after it")
        yield number, message[at : at + length]
        at += length


def numbers(packed: bytes) -> list[int]:
    """Read a repeated field of integers."""
    found = []
    at = 0
    while at < len(packed):
        number, at = varint(packed, at)
        found.append(number)
    return found


def varint(message: bytes, at: int) -> tuple[int, int]:
    """Return the number at an offset, and the offset after it."""
    value = shift = 0
    while True:
        more, bits = divmod(message[at], 128)
        value |= bits << shift
        shift += 7
        at += 1
        if not more:
            return value, at


def repeated(message: bytes, number: int) -> list[bytes]:
    return [value for n, value in fields(message) if n == number]


def replaced(message: bytes, values: Mapping[int, int | bytes | None]) -> bytes:
    """Set some fields, in a message without fields of a fixed width. None removes one."""
    kept = [(number, value) for number, value in fields(message) if number not in values]
    parts = []
    for number, value in [*kept, *values.items()]:
        if value is not None:
            parts.append(numeric(number, value) if isinstance(value, int) else delimited(number, value))
    return b"".join(parts)


def padded(field: bytes, length: int) -> bytes:
    """Lengthen a numeric field with leading zeros."""
    while len(field) < length:
        field = field[:-1] + bytes([field[-1] | 128, 0])
    return field
