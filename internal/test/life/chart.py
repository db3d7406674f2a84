"""Draws query cost and size over time, for each history that has results."""

from __future__ import annotations

import json
from pathlib import Path

from matplotlib.figure import Figure

from life.lives import LIVES

LINES = {
    "ours": {"label": "lancemaster", "color": "#0b6bcb", "linewidth": 2.2, "zorder": 3},
    "cron": {"label": "cron job with optimize()", "color": "#d9730d"},
    "new": {"label": "newly built copy", "color": "#666666", "linestyle": "--"},
}
FIGURES = (("vector", "vector query, CPU ms", 1), ("cold", "cold query, S3 requests", 1), ("size", "size, MB", 1e6))


def draw(results: Path) -> None:
    lives = [life for life in LIVES if (results / f"{life.name}.json").exists()]
    if not lives:
        return
    figure = Figure(figsize=(3 * len(lives), 7), layout="constrained")
    columns = figure.subplots(len(FIGURES), len(lives), sharex="col", squeeze=False).T
    for life, column in zip(lives, columns, strict=True):
        points = [point for point in json.loads((results / f"{life.name}.json").read_text()) if "size" in point]
        for axes, (name, _, unit) in zip(column, FIGURES, strict=True):
            for keeper, style in LINES.items():
                axes.plot([p["round"] for p in points], [p[name][keeper] / unit for p in points], **style)
            axes.set_ylim(bottom=0)
            axes.spines[["top", "right"]].set_visible(False)
        column[0].set_title(life.title, fontsize="medium")
        column[-1].set_xlabel("round")
        column[-1].locator_params("x", integer=True)
    for axes, (_, label, _) in zip(columns[0], FIGURES, strict=True):
        axes.set_ylabel(label)
    figure.legend(*columns[0][0].get_legend_handles_labels(), loc="outside lower center", ncols=len(LINES))
    figure.savefig(results / "life.png", dpi=100)
    print(f"the chart is {results / 'life.png'}")
