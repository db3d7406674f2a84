"""Compares what `lancemaster index create` reports with what an application gets, and with LanceDB's default index.

A missed or overstated recall fails the run. Times depend on the machine, so they are only shown.
"""

from __future__ import annotations

import argparse
import re
import shutil
import statistics
import sys
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any

from lancedb.index import IvfPq

from recall.searches import PATIENCE, TIMED, Application, Search, Seen
from recall.sets import SETS, Data, Set, patches
from robustness import meter
from robustness.processes import Master

ENOUGH, ACCURACY = 0.94, 0.02
JOB_TIME, GAIN, VERIFICATION = 0.5, 1.5, 0.15
SCANS, PROCESSES = 9, 3
LARGE = 1_000_000

Measurement = dict[str, Any]


def create(master: Master, table: Path, *flags: str) -> tuple[Measurement, float]:
    """Return the measurement of a new index, and the seconds from the command to its end."""
    build = meter.timed(master, "index", "create", table, "vector", "--wait", *flags, patience=PATIENCE)
    return build.value.get("job", build.value)["result"]["measurements"][0], build.seconds


def show(name: str, text: str, met: bool = True) -> bool:
    print(f"  {name:<16}{text}{'' if met else ' (goal missed)'}", flush=True)
    return met


def judge(search: Search, seen: Seen, found: Measurement) -> bool:
    """Each kind of query gets enough, and finite distances."""
    if search.name == "plain":
        show("distances", f"within {seen.distance_error:.3g}, reported {found['distance_error']:.3g}")
        met = seen.recall >= ENOUGH and found["recall"] <= seen.recall + ACCURACY
        return show("plain", f"{seen.recall:.3f}, reported {found['recall']:.3f} ± {found['recall_error']:.3f}", met)
    reported = found.get("filtered_recall" if search.where else "recall_at_100", found["recall"])
    met = seen.recall >= ENOUGH and not seen.infinite
    infinite = ", infinite distances" if seen.infinite else ""
    return show(
        search.name, f"{seen.recall:.3f}{infinite}, reported {'at least ' * bool(search.where)}{reported:.3f}", met
    )


def gain(app: Application, found: Measurement) -> None:
    """Compare with the median of some processes, since a scan's time depends on the state of their heaps."""
    app.write("untouched")
    timings = [app.in_new_process({"untouched": SCANS, "ours": TIMED}) for _ in range(PROCESSES)]
    gains = sorted(scan / ms for scan, ms in timings)
    scan, ms = map(statistics.median, zip(*timings, strict=True))
    seen = scan / ms
    reported = found["scan_ms"] / found["query_ms"]
    text = (
        f"{scan:.1f} to {ms:.1f} ms, {seen:.1f}x ({gains[0]:.1f}x to {gains[-1]:.1f}x); "
        f"reported {found['scan_ms']:.1f} to {found['query_ms']:.1f} ms, {reported:.1f}x"
    )
    show("gain", text, 1 / GAIN <= reported / seen <= GAIN)


def beside_default(app: Application, ours: Any, seconds: float) -> None:
    theirs = app.write("default")
    default_seconds = meter.timed(theirs.create_index, "vector", config=IvfPq(distance_type=app.metric)).seconds
    seen = app.measure(theirs, app.searches()[0])
    ms, default_ms = app.milliseconds([ours, theirs])
    share = seconds / default_seconds
    show("default", f"recall {seen.recall:.3f}; our queries take {ms / default_ms:.2f}x")
    text = f"{seconds:.1f} s, the default's {default_seconds:.1f} s: {share:.2f}x"
    show("job", text, share <= JOB_TIME or len(app.data.rows) >= LARGE)


def bench(master: Master, folder: Path, kind: Set, data: Data) -> bool:
    app = Application(folder, data, kind.metric)
    app.write("ours")
    found, seconds = create(master, folder / "ours.lance", "--metric", kind.metric)
    print(
        f"{kind.name}, {len(data.rows):,} x {data.rows.shape[1]}: {found['type']} {' '.join(found['set'])}, "
        f"{found['bytes'] / data.rows.nbytes:.0%} of the column, in {seconds:.1f} s; "
        f"a cold query reads {found['cold_bytes'] / 1e6:.0f} MB",
        flush=True,
    )
    ours = app.open("ours")
    verdicts = [judge(search, app.measure(ours, search), found) for search in app.searches()]
    if "query_ms" in found:  # the job had room to search it
        gain(app, found)
    if kind.beside_default:
        beside_default(app, ours, seconds)
    shutil.rmtree(folder)
    return all(verdicts)


def verification(master: Master, folder: Path, data: Data) -> None:
    """Time the verification of builds that take about a minute on two cores."""
    print("verification")
    for count, sub_vectors in ((len(data.rows) // 10, 64), (len(data.rows), 32)):
        part = replace(data, rows=data.rows[:count], categories=data.categories[:count])
        Application(folder, part, "l2").write(f"rows-{count}")
        flags = ("--type", "ivf_pq", "--set", f"num_sub_vectors={sub_vectors}")
        found, _ = create(master, folder / f"rows-{count}.lance", *flags)
        share = found["verify_seconds"] / found["build_seconds"]
        text = f"{found['verify_seconds']:.1f} s on a build of {found['build_seconds']:.0f} s: {share:.0%}"
        show(f"{count:,} rows", text, share <= VERIFICATION)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path, help="it keeps the data sets")
    parser.add_argument("--only", default="")
    args, kept = parser.parse_args(), True
    sets = args.folder / "data"
    sets.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=args.folder) as temporary:
        folder = Path(temporary)
        with Master(folder, args.folder / "up.log") as master:
            for kind in SETS:
                if re.search(args.only, kind.name):
                    kept &= bench(master, folder / kind.name, kind, kind.load(sets))
            if re.search(args.only, "verification"):
                verification(master, folder, patches(sets))
    return 0 if kept else 1


if __name__ == "__main__":
    sys.exit(main())
