"""Finds the code and the partitions with which a search reads the fewest bytes.

With an empty cache, a search opens the index, which reads all centroids, and then reads each partition that it probes.
So narrow partitions save bytes until their centroids outweigh them, or until the probes miss too many neighbours.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

from engine.indexes.candidates import Candidate
from engine.indexes.trials import Bar, Trial
from engine.lancelib.kinds import ALWAYS_PROBED
from engine.quality import cold
from engine.quality.space import Space

LEAST_ROWS = 256  # in a partition; fewer cannot be trained apart from a build
# The rows of a partition. The steps are fixed, so that the noise of a trial seldom changes the choice.
WIDTHS = tuple(int(LEAST_ROWS * 1.5**step) for step in range(7))
SLACK = 1.1  # times the fewest bytes, for which wider partitions are better: they miss less, and are trained faster
SEGMENTS = 1.5  # of an index on average, if its table is written to; each has all centroids
PROBE_MISSES = 1 / 2  # of those that the target allows; see for_questions
MOST_PROBED = 2 / 3  # of the partitions; with more, a single one is as cheap, and holds under any filter
MARGIN_PRICE = 1.4  # times the bytes, up to which a safe margin of recall is preferred to a thin one


@dataclass(frozen=True)
class Narrowing:
    space: Space
    rows: int
    bar: Bar
    widest: int  # rows of a partition
    partitions: Callable[[Candidate], int]
    # It tries uncompressed partitions of so many rows, which shows what the probes alone read and miss.
    probes: Callable[[int], Trial | None]

    @property
    def widths(self) -> list[int]:
        return [*(size for size in WIDTHS if size < self.widest), self.widest]

    def candidates(self, wide: Sequence[Candidate], is_hopeless: Callable[[Candidate], bool]) -> Iterator[Candidate]:
        """Yield the given ones, also in narrower partitions, by the bytes of a cold search.

        Each size costs a training. So it is tried only once a code has been passed over in the size before it.
        """
        narrowest = self.narrowest(max(wide, key=lambda candidate: candidate.bits))

        def widening(code: Candidate) -> Iterator[Candidate]:
            for size in self.sizes(narrowest):
                candidate = replace(code, partition=size)
                yield candidate
                if is_hopeless(candidate):
                    break
            yield code

        return heapq.merge(*map(widening, wide), key=self.cold_bytes)

    def saves(self, candidate: Candidate) -> bool:
        """Say whether a search reads clearly less than a single partition has."""
        trial = self.probes(candidate.partition)
        return trial is not None and trial.probed <= MOST_PROBED

    def cheaper(self, others: Sequence[Candidate], candidate: Candidate) -> list[Candidate]:
        """Return those of the others with which a search reads far less, the cheapest first."""
        if candidate.partition > self.widest:
            return []
        most = self.cold_bytes(candidate) / MARGIN_PRICE
        found = [other for other in others if other.partition <= self.widest and self.cold_bytes(other) <= most]
        return sorted(found, key=self.cold_bytes)

    def only_widens(self, candidate: Candidate, other: Candidate) -> bool:
        """Say whether it is the other one in wider partitions, which leave the misses of the code as they are."""
        is_wider = other.partition < candidate.partition < self.widest
        return is_wider and replace(other, partition=candidate.partition) == candidate

    def narrow_probes(self, candidate: Candidate) -> Trial | None:
        return self.probes(candidate.partition) if candidate.partition < self.widest else None

    def loss(self, candidate: Candidate) -> float:
        """Return the recall that narrow partitions cost by themselves on the usual queries, or 0 for others."""
        probes = self.narrow_probes(candidate)
        return 1 - probes.usual if probes else 0

    def for_questions(self, candidate: Candidate, trial: Trial) -> Trial:
        """Count the probes' misses twice. Trials ask stored vectors, and a question lies farther from any centroid."""
        probes = self.narrow_probes(candidate)
        loss = 1 - probes.unfiltered if probes else 0
        return trial.lowered(loss) if loss else trial

    def sizes(self, narrowest: int) -> Iterator[int]:
        """Yield those below the widest whose probes find enough."""
        for size in self.widths[self.widths.index(narrowest) : -1]:
            trial = self.probes(size)
            if trial and self.meets_target(trial):
                yield size

    def narrowest(self, code: Candidate) -> int:
        """Return the least size that is worth a trial.

        The number of probes depends on the metric, the data and the reader. So each trial predicts the best size from
        its own probes, until none is narrower.
        """
        size = self.widest
        while (trial := self.probes(size)) and self.meets_target(trial):
            best = self.best_size(code, trial.probed * self.partitions(replace(code, partition=size)))
            if best >= size:
                break
            size = best
        return size

    def best_size(self, code: Candidate, probes: float) -> int:
        """Return the widest size with which so many probes read about the least."""

        def read(size: int) -> float:
            candidate = replace(code, partition=size)
            return self.bytes_read(candidate, min(1, probes / self.partitions(candidate)))

        least = min(map(read, self.widths))
        return max(size for size in self.widths if read(size) <= SLACK * least)

    @property
    def allowed_misses(self) -> float:
        return PROBE_MISSES * (1 - max(self.bar.target, self.bar.floor))

    def meets_target(self, trial: Trial) -> bool:
        return 1 - trial.unfiltered <= self.allowed_misses

    def in_doubt(self, candidate: Candidate, trial: Trial) -> bool:
        """Say whether the sampling error of a trial could decide the size of the partitions.

        A few queries cause most misses of the probes, and each training hits other ones. So the usual queries cannot
        tell one size from the next, although that may read half as much again.
        """
        if candidate.partition > self.widest or self.partitions(candidate) <= ALWAYS_PROBED:
            return False
        if candidate.bits:
            return self.bar.in_doubt(trial)
        return abs(trial.misses - self.allowed_misses) < trial.plain.error

    def cold_bytes(self, candidate: Candidate) -> float:
        trial = self.probes(candidate.partition)
        return self.bytes_read(candidate, trial.probed if trial else 1)

    def bytes_read(self, candidate: Candidate, probed: float) -> float:
        """Return the bytes of a cold search that probes this share of the partitions."""
        centroids = SEGMENTS * cold.centroid_bytes(self.space, self.partitions(candidate))
        resident = cold.resident_bytes(candidate.type, self.rows, self.space.reader)
        return centroids + resident + probed * (candidate.size(self.space, self.rows, 0) - resident)
