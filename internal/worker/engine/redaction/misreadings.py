"""Refuses the forms of a filter for which Lance 15 finds other rows than SQL does.

Its simplifier drops a cast between numeric types from a comparison, and merges two IN lists of a column as if they had
no columns and the rows no nulls. A projection passes through the same simplifier, so no second scan would notice.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

import pyarrow as pa

from engine.message import Reason
from engine.outcome import Refusal

STRING = r"'[^']*'"
NUMERIC = r"(?:(?:tiny|small|big)?int(?:eger)?|decimal|numeric|float|real|double)\b"
NAME = r"(?:`[^`]*`|\w+)"
CAST = rf"cast\s*\((?P<inner>(?:(?!\bas\b).)*)\bas\s+{NUMERIC}|(?P<name>{NAME})[\s)]*::\s*{NUMERIC}"
IN_LIST = rf"((?:{NAME}\.)*{NAME})[\s)]*(?:\bnot\s+)?\bin\s*\("


def check(where: str, schema: pa.Schema) -> None:
    """The refusal quotes nothing of the filter."""
    code = re.sub(STRING, "''", where).casefold()
    numeric = {field.name.casefold() for field in with_children(list(schema)) if is_numeric(field.type)}
    for cast in re.finditer(CAST, code, re.DOTALL):
        if numeric.intersection(name.strip("`") for name in re.findall(NAME, cast["inner"] or cast["name"] or "")):
            why = "Lance can find the wrong rows if a filter casts a number to another numeric type"
            raise Refusal(Reason.INVALID, why, "compare the column itself, as with price >= 5 AND price < 6")
    listed = [column.replace("`", "") for column in re.findall(IN_LIST, code)]
    if len(set(listed)) < len(listed):
        why = "Lance can find the wrong rows if a filter has two IN lists for one column"
        raise Refusal(Reason.INVALID, why, "merge the lists, or erase with one after the other")


def with_children(fields: list[pa.Field]) -> Iterator[pa.Field]:
    for field in fields:
        yield field
        yield from with_children([field.type.field(i) for i in range(field.type.num_fields)])


def is_numeric(kind: pa.DataType) -> bool:
    return bool(pa.types.is_integer(kind) or pa.types.is_floating(kind) or pa.types.is_decimal(kind))
