"""Keeps updated rows visible to a Lance before 9, on a table with stable row ids.

Such a row moves to a new fragment, and leaves a gap in the ids of its old one. If the application's optimize() merges
the old fragment behind the new one, that gap hides the row from every search; see lancelib/rowids.py. An optimize()
moves each fragment that it rewrites to the end of the table, and it rewrites each small one that has a neighbour in the
same indexes. So the two keep their order for as long as the new fragment has such a neighbour.
"""

from __future__ import annotations

import json

from lance import LanceDataset
from lance.optimize import CompactionTask

from engine.job import Job
from engine.lancelib import rowids
from engine.maintenance import tiers
from engine.safety import compatibility


class MovedRows:
    """The updated rows of one version."""

    def __init__(self, job: Job, ds: LanceDataset) -> None:
        self._ds = ds
        self._at_risk = ds.has_stable_row_ids and compatibility.reader(job.request) < rowids.READS_OVERLAPS
        self._live = rowids.LiveIds(ds)

    def hidden_in(self, ids: set[int]) -> set[int]:
        """Return those of the fragments that hide rows already. Our rewrite of one brings them back."""
        if not self._at_risk:
            return set()
        return {
            f.fragment_id for f in self._ds.get_fragments() if f.fragment_id in ids and rowids.hides_rows(f.metadata)
        }

    def in_halves(self, task: CompactionTask, required: set[int]) -> CompactionTask | None:
        """Have a task with such rows write two fragments. Return None if it would then gain nothing.

        The `required` fragments are rewritten in any case. Without an index, all fragments are neighbours.
        """
        ids = {f.id for f in task.fragments}
        rows = sum(f.num_rows for f in task.fragments)
        half = rows // 2
        if not (self._at_risk and half and self._ds.describe_indices() and self._live.overlap_with_earlier(ids)):
            return task
        is_sparse = any(f.num_deletions > tiers.LIMITS.deleted_share * f.physical_rows for f in task.fragments)
        if len(ids) <= rows // half and not is_sparse and ids.isdisjoint(required):
            return None
        plan = json.loads(task.json())
        options = plan["options"]
        options["target_rows_per_fragment"] = min(options["target_rows_per_fragment"], half)
        options["compaction_mode"] = "Reencode"  # a copy of pages cuts no fragment in two
        return CompactionTask.from_json(json.dumps(plan))
