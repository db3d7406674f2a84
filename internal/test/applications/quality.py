"""How the searches on a table compare with exact ones."""

from __future__ import annotations

from collections import defaultdict
from statistics import mean

RECALL = 0.9  # the target of 0.95, less the error of a few hundred neighbours
SCORE_ERROR = 0.05  # on average, as a share of the exact score; quantized indexes estimate distances
HITS_ERROR = 0.1  # as a share of the exact number of hits within a threshold

Hits = list[tuple[str, float | None]]


class Quality:
    def __init__(self) -> None:
        self.found: dict[str, list[bool]] = defaultdict(list)  # for each exact hit, by kind of search
        self.score_errors: list[float] = []
        self.near = 0  # hits of vague queries within the application's threshold
        self.exactly_near = 0

    def add(self, name: str, exact: Hits, hits: Hits) -> None:
        if name == "vague":
            self.near += len(hits)
            self.exactly_near += len(exact)
            return
        scores = dict(hits)
        self.found[name] += [text in scores for text, _ in exact]
        self.score_errors += [abs(scores[text] / score - 1) for text, score in exact if scores.get(text)]

    def recall(self) -> float:
        return min(map(mean, self.found.values()))

    def score_error(self) -> float:
        return mean(self.score_errors or [0])

    def hits_error(self) -> float:
        return abs(self.near - self.exactly_near) / max(self.exactly_near, 1)

    def is_as_good_as(self, untouched: Quality) -> bool:
        """The untouched table has errors only if the application has built a vector index itself."""
        return (
            self.recall() >= RECALL
            and self.score_error() <= untouched.score_error() + SCORE_ERROR
            and self.hits_error() <= untouched.hits_error() + HITS_ERROR
        )

    def __str__(self) -> str:
        recall = ", ".join(f"{mean(found):.2f} {name}" for name, found in self.found.items())
        near = f"; {self.near} hits within the threshold for {self.exactly_near}" if self.exactly_near else ""
        return f"recall {recall}; scores off by {self.score_error():.1%}{near}"
