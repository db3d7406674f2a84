"""Finds the partitions with which a search reads the fewest bytes.

With an empty cache, a search reads all centroids, and then each partition that it probes. So narrow partitions save
bytes until their centroids outweigh them, or until the probes miss too many neighbours.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from engine.indexes.candidates import Candidate
from engine.indexes.trials import Bar, Trial
from engine.quality.space import ADAPTIVE_PROBES, FIXED_PROBES, Space

LEAST_ROWS = 256  # in a partition; fewer cannot be trained apart from a build
STEP = 1.5  # between two sizes of partitions
SIZES = 3  # for which codes are tried; in a wider one, a coarser code may do
USUAL_PROBES, USUAL_BITS = 8, 6
UNCOMPRESSED = 4  # times the bytes of the finest code
SEGMENTS = 1.5  # of an index on average, if its table is written to; each has all centroids
PROBE_MISSES = 1 / 2  # of those that the target allows; see for_questions
FLAWLESS = 0.0075  # misses of the probes, below which wider partitions gain nothing
MOST_PROBED = 2 / 3  # of the partitions; with more, a single one is as cheap, and holds under any filter


class Narrowing:
    def __init__(self, space: Space, rows: int, bar: Bar, widest: int, probes: Callable[[int], Trial | None]) -> None:
        """`probes` tries uncompressed partitions of so many rows, which shows what the probes alone miss."""
        self.space = space
        self.rows = rows
        self.widest = widest
        self.probes = probes
        self.allowed_misses = PROBE_MISSES * (1 - max(bar.target, bar.floor))

    def candidates(self, wide: Sequence[Candidate]) -> list[Candidate]:
        """Return the given ones in narrower partitions, the cheapest first. All are codes, or all uncompressed."""
        sizes = list(itertools.islice(self.sizes(compressed=bool(wide[0].bits)), SIZES))
        return sorted((replace(one, partition=size) for size in sizes for one in wide), key=self.cold_bytes)

    def saves(self, candidate: Candidate, beside_codes: bool) -> bool:
        """Say whether a search reads clearly less than a single partition has, which may be one of codes."""
        trial = self.probes(candidate.partition)
        larger = UNCOMPRESSED if beside_codes and not candidate.bits else 1
        return trial is not None and larger * trial.probed <= MOST_PROBED

    def loss(self, candidate: Candidate) -> float:
        """Return the recall that narrow partitions cost by themselves, or 0 for others."""
        trial = self.probes(candidate.partition) if candidate.partition < self.widest else None
        return 1 - trial.unfiltered if trial else 0

    def for_questions(self, candidate: Candidate, trial: Trial) -> Trial:
        """Count that loss twice. Only stored vectors can be tried, and a question lies farther from any centroid."""
        loss = self.loss(candidate)
        return trial.lowered(loss) if loss else trial

    def sizes(self, compressed: bool) -> Iterator[int]:
        """Yield those below the widest whose probes find enough, the narrowest first."""
        size = max(LEAST_ROWS, self.best_size(compressed))
        if size * STEP > self.widest or not self.meets_target(self.probes(self.widest)):
            return
        while size * math.sqrt(STEP) <= self.widest:
            trial = self.probes(size)
            if trial and self.meets_target(trial):
                yield size
                if 1 - trial.unfiltered <= FLAWLESS:
                    return
            size = int(size * STEP)

    def best_size(self, compressed: bool) -> int:
        """Return the rows of a partition at which a search reads as much of centroids as of rows."""
        probes = USUAL_PROBES if self.space.reader >= ADAPTIVE_PROBES else FIXED_PROBES
        row_share = USUAL_BITS / 32 if compressed else 1  # of a centroid's bytes
        return int(math.sqrt(SEGMENTS * self.rows / (probes * row_share)))

    def meets_target(self, trial: Trial | None) -> bool:
        return trial is not None and 1 - trial.unfiltered <= self.allowed_misses

    def cold_bytes(self, candidate: Candidate) -> float:
        trial = self.probes(candidate.partition)
        centroids = SEGMENTS * 4 * self.space.dimension * self.rows / candidate.partition
        return centroids + (trial.probed if trial else 1) * candidate.size(self.space, self.rows, 1)
