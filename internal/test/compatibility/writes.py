"""The writes with which an application prepares the table of a case."""

from __future__ import annotations

from compatibility import rows
from compatibility.cases import STABLE, Case
from compatibility.probes import Probes
from robustness.client import Handle

FRAGMENT = 170  # rows


def fill(table: Handle, case: Case) -> None:
    """Write three fragments."""
    table.create(rows=rows.schema(case).empty_table(), stable=STABLE in case.features)
    for start in range(0, 3 * FRAGMENT, FRAGMENT):
        Probes(case, table).add(rows.made(case, range(start, start + FRAGMENT)))


def upsert(table: Handle, case: Case) -> None:
    table.upsert(rows=rows.arrow(case, rows.made(case, range(100, 130), 7001)), key="id")


def delete_second_fragment(table: Handle, _: Case) -> None:
    table.delete(where=f"id >= {FRAGMENT} AND id < {2 * FRAGMENT}")


def optimize(table: Handle, _: Case) -> None:
    table.optimize()


def grow(table: Handle, case: Case) -> None:
    """Leave new, changed and deleted rows for maintenance. What this release cannot do is left out."""
    probes = Probes(case, table)
    probes.check("append", "first", lambda: probes.add(rows.made(case, range(600, 640))))
    probes.check("append", "second", lambda: probes.add(rows.made(case, range(640, 680))))
    probes.upsert(range(100, 130), 7001)
    probes.check("delete", "some", lambda: table.delete(where="seed % 9 = 5"))
