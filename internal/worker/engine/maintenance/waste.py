"""Chooses what a reclaim rewrites beyond the size tiers: large files with dropped columns, or with a few deleted rows.

The master predicts this in internal/lance/health/reclaim.go.
"""

from __future__ import annotations

from itertools import groupby

from lance import LanceDataset

from engine.lancelib import fields
from engine.maintenance.tiers import Fragment, Group


def groups(ds: LanceDataset, fragments: list[Fragment]) -> list[Group]:
    """Return the runs of neighbours that Lance can merge, and of which one wastes space."""
    current = set().union(*map(fields.ids, ds.lance_schema.fields()))
    wasteful = {f.id for f in fragments if f.deleted}
    for fragment in ds.get_fragments():
        if any(not current.issuperset(file.fields) for file in fragment.data_files()):
            wasteful.add(fragment.fragment_id)
    runs = [list(run) for (stays, _), run in groupby(fragments, lambda f: (f.placed, f.segments)) if not stays]
    return [run for run in runs if len(run) > 1 and any(f.id in wasteful for f in run)]
