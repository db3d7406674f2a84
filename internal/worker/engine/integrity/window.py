"""Chooses the bytes that a check decodes."""

from __future__ import annotations

import random

from engine.report import MOST
from engine.request import Options


class Window:
    """The bytes to read. A share begins anywhere and wraps around; a budget goes on where the last one ended."""

    def __init__(self, options: Options, total: int) -> None:
        self._total, self.next = total, 0
        share = 1 if len(options.suspects) >= MOST else options.read_share  # more may be unlisted
        self.length = int(share * total)
        self._start = random.randrange(total) if 0 < self.length < total else 0
        if (budget := options.read_bytes) and share < 1:
            self._start = start if (start := options.read_from) < total else 0
            self.length = min(budget, total - self._start)
            self.next = (self._start + self.length) % max(total, 1)

    def shares(self, at: int, size: int) -> list[tuple[float, float]]:
        """Return the parts of a unit that are in the window, as shares of it."""
        spans = [(max(start - at, 0), min(start + self.length - at, size)) for start in self._starts()]
        return [(start / size, end / size) for start, end in spans if start < end]

    def _starts(self) -> tuple[int, int]:
        return self._start, self._start - self._total
