"""What a trial has shown of one kind of call."""

from __future__ import annotations

from dataclasses import dataclass

WORSE = 1.25  # times the work, from which a call is clearly worse

# Work is counted in bytes read, since the clock depends on the machine's load. In LanceDB 0.38 and 0.42, on 26,000 to
# 300,000 rows and batches of 5 to 2,000, these take about as much CPU time:
CALL = 4_000_000  # what each call does anyway, as planning and committing
SCANNED_ROW = 4
COMPARED_TEXT = 20  # or list, on top of that
RUN_OF_ROWS = 70  # that an index has found
JOINED_ROW = 40
WRITTEN_ROW = 2400
LOOKED_UP_KEY = 3000
FETCHED_BYTE = 3
# The same for a substring, in pylance 15 on 30,000 to 300,000 texts of 40 to 700 bytes:
SEARCHED_TEXT = 180
RUN_OF_TEXTS = 800  # that an index has proposed
READ = 60_000  # of a range of bytes


@dataclass(frozen=True)
class Verdict:
    used: bool = False  # Lance uses the index for it
    harm: str = ""  # a clause that names no value

    @classmethod
    def of_work(cls, call: str, plain: float, indexed: float) -> Verdict:
        """Judge a call that uses the index."""
        factor = (CALL + indexed) / (CALL + plain)
        harm = f"{call} would take about {factor:.1f} times as much work with the index as without"
        return cls(True, harm if factor > WORSE else "")
