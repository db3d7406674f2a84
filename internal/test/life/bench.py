"""Plays the life of a table under lancemaster, beside a cron job and a newly built copy: make bench-life.

A missed recall fails the run. The other figures depend on the machine, so they are only shown.
"""

from __future__ import annotations

import argparse
import json
import math
import re
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import lancedb

from life import chart, probes
from life.keepers import Cron, Fresh, Ours
from life.lives import LIVES, NONE, Life, Model
from recall import sets
from robustness import meter
from robustness.processes import s3

TARGET, ACCURACY = 0.95, 0.01  # the second is the error of this benchmark's own queries
WEEK = 7 * 24 * 3600
FEW = 256  # rows, which nobody indexes

Point = dict[str, Any]  # of one round: each figure for "ours", "cron" and "new"


def play(life: Life, options: argparse.Namespace, bucket: probes.Bucket) -> Iterator[Point]:
    texts = [text for text, _, _ in sets.definitions(options.data)[: sets.TEXTS]]
    model = Model(life.load(options.data), texts)
    ours = Ours(bucket.folder / life.name / "ours")
    cron = Cron(bucket.folder / life.name / "cron")
    new = Fresh(bucket.folder / life.name / "new")
    for keeper in (ours, cron):
        lancedb.connect(keeper.database).create_table("items", schema=model.rows(NONE, NONE).schema)
    began: list[float] = []
    for number, writes in enumerate(life.rounds(model)):
        began.append(time.time())
        handles = [ours.open(), cron.open()]
        for write in writes:
            model.play(write, handles)
        # A round stands for a day, however long it takes.
        retention = math.ceil(time.time() - began[-options.retention]) if number >= options.retention else WEEK
        costs = {"ours": ours.maintain(retention), "cron": cron.maintain(retention)}
        point: Point = {
            "round": number,
            "rows": len(model.sources),
            "jobs": [job["result"]["message"] for job in costs["ours"].value["jobs"]],
            "cpu": {name: cost.cpu for name, cost in costs.items()},
            "written": {name: cost.written for name, cost in costs.items()},
        }
        if len(model.sources) >= FEW:
            new.rewrite(model)
            point |= measured({"ours": ours, "cron": cron, "new": new}, model, bucket)
        yield point
    shutil.rmtree(bucket.folder / life.name)


def measured(keepers: dict[str, Any], model: Model, bucket: probes.Bucket) -> Point:
    tables = {name: keeper.open() for name, keeper in keepers.items()}
    asked = probes.queries(model)
    point: Point = {
        "recall": {"ours": probes.recall(tables["ours"], model)},
        "cold": {name: bucket.cold_reads(keeper.database, asked["vector"]) for name, keeper in keepers.items()},
        "fragments": {name: table.stats()["fragment_stats"]["num_fragments"] for name, table in tables.items()},
        "size": {name: meter.stored(keeper.table) for name, keeper in keepers.items()},
    }
    for kind, some in asked.items():
        times = meter.milliseconds(list(tables.values()), some, "cpu", probes.TURNS)
        point[kind] = dict(zip(tables, times, strict=True))
    return point


def show(point: Point) -> None:
    def cells(figure: str, form: str, unit: float = 1) -> str:
        return f"{figure} " + "/".join(format(value / unit, form) for value in point[figure].values())

    figures = [cells("cpu", ".1f"), cells("written", ".1f", 1e6)]
    if "recall" in point:
        figures += [cells("recall", ".3f"), *(cells(kind, ".1f") for kind in ("vector", "text", "key"))]
        figures += [cells("cold", ".0f"), cells("fragments", ".0f"), cells("size", ".0f", 1e6)]
    print(f"{point['round']:4} {point['rows']:8,} rows  {'  '.join(figures)}", flush=True)
    for message in point["jobs"]:
        print(f"{'':20}{message}", flush=True)


def judge(life: Life, points: list[Point]) -> bool:
    """Compare the rounds after the table's first indexes with the goals."""
    points = points[1:]
    searched = [point for point in points if "recall" in point]

    def ratios(figure: str, other: str) -> list[float]:
        return [point[figure]["ours"] / point[figure][other] for point in searched]

    def total(figure: str) -> float:
        return float(sum(p[figure]["ours"] for p in points) / sum(p[figure]["cron"] for p in points))

    recall = min(point["recall"]["ours"] for point in searched)
    print(f"  {'lowest recall':48}{recall:.3f}  goal {TARGET}")
    for name, value, goal in (
        ("vector query, of the new copy's, at most", max(ratios("vector", "new")), 1.4),
        ("vector query, of the cron job's, on average", statistics.fmean(ratios("vector", "cron")), 0.7),
        ("text query, of the cron job's, on average", statistics.fmean(ratios("text", "cron")), 1.1),
        ("key query, of the cron job's, on average", statistics.fmean(ratios("key", "cron")), 1.1),
        ("cold reads, of the new copy's, at most", max(ratios("cold", "new")), 1.5),
        ("bytes written, of the cron job's", total("written"), 1 / 3),
        ("CPU, of the cron job's", total("cpu"), life.most_cpu),
    ):
        print(f"  {name:48}{value:.2f}x  goal {goal:.2g}x{'' if value <= goal else ', missed'}")
    return recall >= TARGET - ACCURACY


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, help="the folder that keeps the data sets")
    parser.add_argument("results", type=Path, help="the folder for the figures of each history, and the chart")
    parser.add_argument("--only", default="")
    parser.add_argument("--retention", type=int, default=7, help="in rounds")
    options = parser.parse_args()
    for folder in (options.data, options.results):
        folder.mkdir(parents=True, exist_ok=True)
    kept = True
    with tempfile.TemporaryDirectory() as temporary:
        tables = Path(temporary, "store", "bucket")
        tables.mkdir(parents=True)
        log = Path(temporary, "requests.log")
        with s3(tables.parent, "--access-log", log) as variables:
            bucket = probes.Bucket(tables, {name.lower(): value for name, value in variables.items()}, log)
            for life in (life for life in LIVES if re.search(options.only, life.name)):
                print(f"{life.name}: {life.title}. Figures are ours/cron/new, in CPU s, MB, CPU ms and requests.")
                points = []
                for point in play(life, options, bucket):
                    show(point)
                    points.append(point)
                kept &= judge(life, points)
                (options.results / f"{life.name}.json").write_text(json.dumps(points))
    chart.draw(options.results)
    return 0 if kept else 1


if __name__ == "__main__":
    sys.exit(main())
