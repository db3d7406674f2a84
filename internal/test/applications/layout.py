"""The fragments and indexes of a table, as pylance reads them."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import lance

COMPACTION_DUE = 50  # fragments


@dataclass(frozen=True)
class Index:
    column: str
    unindexed: int  # rows


@dataclass(frozen=True)
class Layout:
    fragments: int
    indexes: dict[str, Index]

    @classmethod
    def of(cls, path: Path) -> Layout:
        table = lance.dataset(path)
        rows = {fragment.fragment_id: fragment.count_rows() for fragment in table.get_fragments()}
        indexes = {}
        for index in table.describe_indices():
            covered = {fragment for segment in index.segments for fragment in segment.fragment_ids}
            unindexed = sum(count for fragment, count in rows.items() if fragment not in covered)
            indexes[index.name] = Index(index.field_names[0], unindexed)
        return cls(len(rows), indexes)

    def vector_indexes(self) -> list[str]:
        return [name for name, index in self.indexes.items() if index.column == "vector"]

    def shortfalls(self, cron: Layout, runs: int, optimizes: bool) -> list[str]:
        """Say in what a table is behind its copy under the cron job. An index that only we have must be complete.

        Each run may leave one more fragment: it merges the new ones, and need not rewrite those of earlier runs.
        """
        found = []
        left_alone = optimizes and self.fragments < COMPACTION_DUE  # the application has compacted since the last run
        if self.fragments > cron.fragments + runs and not left_alone:
            found.append(f"{self.fragments} fragments for its {cron.fragments}")
        for name, index in self.indexes.items():
            allowed = cron.indexes[name].unindexed if name in cron.indexes else 0
            if index.unindexed > allowed:
                found.append(f"{index.unindexed} unindexed rows in {name} for its {allowed}")
        return found
