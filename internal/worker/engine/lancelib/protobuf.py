"""Reads and edits protobuf messages without their definitions, so that unknown fields survive."""

from __future__ import annotations

import functools
import operator
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

VARINT = 0
DELIMITED = 2
WIDTHS = {1: 8, 5: 4}  # of the other wire types
ONE_BYTE = 127  # the largest number that takes one
NUMBER_AND_VALUE = operator.itemgetter(0, 1)
REMEMBERED, LONGEST_REMEMBERED = 128, 16 << 10  # messages, and the bytes of one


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
    return map(NUMBER_AND_VALUE, parsed(message))


def parsed(message: bytes) -> Iterable[tuple[int, Any, int]]:
    """Return what `located` yields. The guards of a job read the same few messages many times, so those are cached."""
    if len(message) > LONGEST_REMEMBERED:
        return located(message)
    try:
        return remembered(message)
    except (LookupError, ValueError):  # a caller may need the fields before the damage
        return located(message)


@functools.lru_cache(maxsize=REMEMBERED)
def remembered(message: bytes) -> tuple[tuple[int, Any, int], ...]:
    return tuple(located(message))


def located(message: bytes, at: int = 0) -> Iterator[tuple[int, Any, int]]:
    """Yield the fields from an offset on, each with the offset after it."""
    size = len(message)
    while at < size:
        tag = message[at]
        at += 1
        if tag > ONE_BYTE:  # few numbers are longer, and a call costs more than the rest of a field
            tag, at = varint(message, at - 1)
        wire = tag & 7
        if wire in WIDTHS:
            value = WIDTHS[wire]
        elif wire not in (VARINT, DELIMITED):
            raise KeyError(wire)
        elif (value := message[at]) > ONE_BYTE:
            value, at = varint(message, at)
        else:
            at += 1
        if wire == VARINT:
            yield tag >> 3, value, at
            continue
        at += value
        if at > size:
            raise ValueError("a field of the message ends after it")
        yield tag >> 3, message[at - value : at], at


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
        byte = message[at]
        value |= (byte & ONE_BYTE) << shift
        shift += 7
        at += 1
        if byte <= ONE_BYTE:
            return value, at


def repeated(message: bytes, number: int) -> list[bytes]:
    return [value for n, value, _ in parsed(message) if n == number]


def replaced(message: bytes, values: Mapping[int, int | bytes | None]) -> bytes:
    """Set some fields. None removes one."""
    kept = [raw for number, raw in pieces(message) if number not in values]
    for number, value in values.items():
        if value is not None:
            kept.append(numeric(number, value) if isinstance(value, int) else delimited(number, value))
    return b"".join(kept)


def ordered(message: bytes) -> bytes:
    """Sort the fields by their numbers, as Lance writes them."""
    return b"".join(raw for _, raw in sorted(pieces(message), key=operator.itemgetter(0)))


def canonical(message: bytes) -> bytes:
    """Sort the fields and the entries of maps, for a comparison."""
    return b"".join(raw for _, raw in sorted(pieces(message)))


def pieces(message: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the number of each field, and all of its bytes."""
    start = 0
    for number, _, end in parsed(message):
        yield number, message[start:end]
        start = end


def padded(field: bytes, length: int) -> bytes:
    """Lengthen a numeric field with leading zeros."""
    while len(field) < length:
        field = field[:-1] + bytes([field[-1] | 128, 0])
    return field
