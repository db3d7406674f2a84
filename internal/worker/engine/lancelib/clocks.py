"""Dates the versions of a table. internal/lance/liveness/clocks.go does the same.

A manifest has the time of its writer's clock, which may be wrong. The time of its file is no substitute, since a copy
changes that. But no version is older than its predecessor, and none is younger than its file.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping


class Dates:
    def __init__(self, stamps: Mapping[int, float], arrived: Callable[[int], float], now: float) -> None:
        """`stamps` has the time in each manifest, and `arrived` tells that of its file."""
        self.committed = dict(stamps)  # by version, at the latest
        self._believed: set[int] = set()
        earliest = 0.0  # at which the next version can have been committed
        for version, stamp in sorted(stamps.items()):
            if stamp < earliest:
                self.committed[version] = max(earliest, min(arrived(version), now))
            elif stamp > now:  # its successors must not wait for that time
                earliest = max(earliest, min(stamp, arrived(version)))
            else:
                earliest = stamp
                self._believed.add(version)

    def replaced_before(self, moment: float) -> set[int]:
        """Return the versions that had a successor at some time. Readers may have opened the one that had none.

        A misdated version stays with its predecessor, which is what shows a later cleanup that the clock is behind.
        """
        newest = max(self.committed, default=0)
        old = (version for version, at in self.committed.items() if at <= moment)
        last = max((version for version in old if version in self._believed or version == newest), default=0)
        return {version for version in self.committed if version < last}
