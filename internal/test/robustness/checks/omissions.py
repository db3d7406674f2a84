"""A job leaves out an index or fragments after their preview only if the history has given it a cause."""

from collections.abc import Iterator

import lance

from robustness import require
from robustness.model import Result
from robustness.table import Table
from robustness.values import caption

CODES = ("NOT_COMPACTABLE", "PREVIEW_FAILED", "RECALL_LOW")


def explained(table: Table, result: Result) -> None:
    if result["mutation"] in ("OPTIMIZE", "COMPACT") and not table.model.incident:
        for code in codes(result):
            require(has_cause(table, code), f"{result['mutation']} reports {code} without a cause", result["message"])
            table.outcomes.append(f"left out as {code}")


def codes(result: Result) -> Iterator[str]:
    """A mere note says that nothing is worth a rewrite."""
    refusal = result.get("parts") if result["outcome"] == "refused" else None
    for message in filter(None, [refusal, *(result.get("notices") or [])]):
        if message.get("code") in CODES and message.get("severity") != "note":
            yield message["code"]


def has_cause(table: Table, code: str) -> bool:
    if code == "RECALL_LOW":
        return table.model.indexed.get("vector", "IVF_FLAT") != "IVF_FLAT"  # which is exact with so few partitions
    return has_fragile_index(table) if code == "PREVIEW_FAILED" else has_fragile_rows(table)


def has_fragile_index(table: Table) -> bool:
    model = table.model
    return model.indexed.get("caption") == "FM" and None in map(caption, model.written | model.rows)


def has_fragile_rows(table: Table) -> bool:
    columns = table.model.columns()
    return "shapes" in columns or (table.lance != lance.__version__ and ("still" in columns or "shot" in columns))
