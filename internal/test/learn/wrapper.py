"""Times the same calls with and without `learn --` around the application."""

from __future__ import annotations

import statistics
from pathlib import Path

from learn import report
from learn.twin import SCALAR_INDEXES, VECTOR_INDEX, Twin, take_turns
from learn.workload import KINDS, Workload
from recall import sets
from robustness import meter

ROWS = 25_000  # calls are fast, so that the log weighs most


def bench(alone: Twin, data: Path) -> None:
    workload = Workload(sets.patches(data), ROWS)
    workload.write(alone.database)
    alone.run(*VECTOR_INDEX, *SCALAR_INDEXES)
    with alone.app() as plain, alone.copy("wrapped").app(learn=True) as wrapped:
        running = {"alone": plain, "under learn": wrapped}
        take_turns(running, workload, "search")  # the start is not part of a call
        began = meter.cpu(wrapped.client.process.pid)
        answers = {kind: take_turns(running, workload, kind) for kind in KINDS}
        own = meter.cpu(wrapped.client.process.pid) - began
    for title, field in (("CPU ms", "cpu"), ("elapsed ms", "seconds")):
        rows = {}
        for name in running:
            medians = [statistics.median(getattr(usage, field) for usage in answers[kind][name]) for kind in KINDS]
            rows[name] = [report.number(1000 * seconds) for seconds in medians]
        report.table(title, KINDS, rows)
    count = sum(len(answers[kind]["under learn"]) for kind in KINDS)
    print(f"\nlancemaster itself takes {1000 * own / count:.2f} ms of CPU for each call")
