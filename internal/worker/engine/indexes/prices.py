"""Ranks the indexes that hold their recall under filters, by the work of the application's average search.

The work is counted in rows and values, so a choice does not depend on the machine's load. The weights are CPU
nanoseconds, of which only the ratios matter. `make bench-learn ONLY=choice` shows how well they rank.
"""

from __future__ import annotations

from dataclasses import dataclass

from engine.indexes.candidates import Candidate

PASSING = 0.02  # of the rows are assumed to pass a filter
# An index is assumed to serve so many searches until it is written again. A graph is then built again: by each merge
# of its segment, and by each compaction of its rows.
SEARCHES = 100_000
MARGIN = 1.1  # by which a slow build has to win, since all of this is an estimate

QUERY = 4_500_000  # to plan a search and to fetch its hits
WALK = 500_000  # through a graph
ROW, MASK = 8, 22  # to rank a row, and to test it against a filter, which a graph does for all rows too
VALUE = {"RQ": 0.005, "PQ": 0.05, "SQ": 0.15, "FLAT": 0.5}  # to compare one dimension
ENCODE = 2.3  # one dimension, for each level of an IVF_RQ code
LINK, LINK_VALUE = 280, 1  # to add a row and each of its dimensions to a graph, times m and ef_construction


@dataclass(frozen=True)
class Prices:
    rows: int
    dimension: int
    filtered: float  # the share of the searches with a prefilter

    def of(self, candidate: Candidate) -> float:
        """Return the cost of a search, with its share of the build."""
        margin = MARGIN if candidate.graph or candidate.finest_code else 1
        return margin * (self.search(candidate) + self.build(candidate) / SEARCHES)

    def search(self, candidate: Candidate) -> float:
        scan = self.rows * (ROW + self.dimension * VALUE[candidate.type.rpartition("_")[2]])
        plain = WALK if candidate.graph else scan
        return QUERY + (1 - self.filtered) * plain + self.filtered * (self.rows * MASK + PASSING * scan)

    def build(self, candidate: Candidate) -> float:
        """Leave out what all builds cost."""
        if candidate.density:
            return self.rows * candidate.density.m * candidate.density.beam * (LINK + self.dimension * LINK_VALUE)
        return self.rows * self.dimension * ENCODE * 2**candidate.bits if candidate.type == "IVF_RQ" else 0
