"""Prints results as the tables of the documentation."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence


def table(title: str, columns: Sequence[str], rows: Mapping[str, Iterable[str]]) -> None:
    print(f"\n| {' | '.join([title, *columns])} |")
    print("|---" * (len(columns) + 1) + "|")
    for name, cells in rows.items():
        print(f"| {' | '.join([name, *cells])} |")


def number(value: float) -> str:
    """Give a decimal only where it matters."""
    return f"{value:,.0f}" if round(value) >= 100 else f"{value:.1f}"  # noqa: PLR2004
