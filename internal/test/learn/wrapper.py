"""Times the same calls with and without `learn --` around the application. It reads Linux's /proc."""

from __future__ import annotations

import os
import statistics
from pathlib import Path

import report
from twin import SCALAR_INDEXES, VECTOR_INDEX, Twin, take_turns
from workload import KINDS, Workload

ROWS = 25_000  # calls are fast, so that the log weighs most


def cpu_milliseconds(pid: int) -> float:
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return 1000 * (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def bench(alone: Twin, data: Path) -> None:
    workload = Workload(data, ROWS)
    workload.write(alone.database)
    alone.run(*VECTOR_INDEX, *SCALAR_INDEXES)
    with alone.app() as plain, alone.copy("wrapped").app(learn=True) as wrapped:
        running = {"alone": plain, "under learn": wrapped}
        take_turns(running, workload, "search")  # the start is not part of a call
        began = cpu_milliseconds(wrapped.process.pid)
        answers = {kind: take_turns(running, workload, kind) for kind in KINDS}
        own = cpu_milliseconds(wrapped.process.pid) - began
    for title, field in (("CPU ms", "cpu"), ("elapsed ms", "elapsed")):
        rows = {
            name: [report.number(statistics.median(getattr(a, field) for a in answers[kind][name])) for kind in KINDS]
            for name in running
        }
        report.table(title, KINDS, rows)
    count = sum(len(answers[kind]["under learn"]) for kind in KINDS)
    print(f"\nlancemaster itself takes {own / count:.2f} ms of CPU for each call")
