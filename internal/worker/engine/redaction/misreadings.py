"""Refuses the forms of a filter for which Lance 15 finds other rows than SQL does.

Its simplifier drops a cast between numeric types from a comparison, and merges two IN lists of a column as if they had
no columns and the rows no nulls. Its planner narrows literals to their column's type before it computes with them, and
reads a fraction inside an expression as a double. A projection takes the same way, so no second scan would notice.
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
QUOTED = r'`[^`]*`|"[^"]*"'
NUMBER = r"(?<![\w.])(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?"
ARITHMETIC = r"#[\s)]*(?:[-+*/%]|<<|>>)[-+\s(]*#"  # each # stands for a number
CHOICE = r"\b(?:coalesce|case|greatest|least|nvl2?|ifnull|nullif)\b"
FLOAT32 = (1.2e-38, 3.4e38)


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
    check_numbers(code, schema)


def check_numbers(code: str, schema: pa.Schema) -> None:
    names = {name.strip("`") for name in re.findall(NAME, code)}
    types = [field.type for field in with_children(list(schema)) if field.name.casefold() in names]
    bare = re.sub(QUOTED, "''", code)
    numbers = re.findall(NUMBER, bare)
    least, most = FLOAT32
    if re.search(ARITHMETIC, re.sub(NUMBER, "#", bare)):
        form, step = "computes with two numbers", "write the result instead"
    elif pa.float32() in types and any(float(n) and not least <= float(n) <= most for n in numbers):
        form, step = "has a number outside the range of its float32 column", "use a number within that range"
    elif any(map(pa.types.is_decimal, types)) and re.search(CHOICE, bare) and not all(map(str.isdigit, numbers)):
        form, step = "has a decimal column, a fraction and a choice such as COALESCE", "use IS NULL, AND and OR instead"
    else:
        return
    raise Refusal(Reason.INVALID, f"Lance can find the wrong rows if a filter {form}", step)


def with_children(fields: list[pa.Field]) -> Iterator[pa.Field]:
    for field in fields:
        yield field
        yield from with_children([field.type.field(i) for i in range(field.type.num_fields)])


def is_numeric(kind: pa.DataType) -> bool:
    return bool(pa.types.is_integer(kind) or pa.types.is_floating(kind) or pa.types.is_decimal(kind))
