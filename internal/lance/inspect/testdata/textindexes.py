"""Writes tables whose full-text index an application optimizes or replaces after each batch. Usage: FOLDER SEED"""

from __future__ import annotations

import os
import random
import shutil
import sys
import warnings
from datetime import timedelta
from pathlib import Path

import lancedb
import pyarrow as pa

HABITS = ("optimizes", "prunes", "replaces", "both")
TABLES, BATCHES = 12, 6
BLANKS = (None, "", "the")  # texts without a token
IDS = 10_000  # for each batch


def batch(draw: random.Random, number: int, blank: bool) -> pa.Table:
    words = [f"w{n}" for n in range(draw.choice([20, 3000]))]
    count = draw.choice([1, 3, 50, 400, 2500])
    texts: list[str | None] = [" ".join(draw.choices(words, k=draw.randint(1, 40))) for _ in range(count)]
    if blank:
        texts = [draw.choice(BLANKS)] * count
    return pa.table({"id": range(number * IDS, number * IDS + count), "text": pa.array(texts, pa.string())})


def write(path: Path, habit: str, deletes: bool, blank: int, draw: random.Random) -> None:
    table = lancedb.connect(path.parent).create_table(path.stem, batch(draw, 0, blank == 0))
    table.create_fts_index("text", use_tantivy=False)
    for number in range(1, BATCHES):
        table.add(batch(draw, number, blank == number))
        if deletes and number < BATCHES - 1:  # with only new rows in each, no commit would tell the habit
            start = number * IDS
            table.delete(draw.choice([f"id % 7 = {number}", f"id < {start}", f"id BETWEEN {start - IDS} AND {start}"]))
        if habit != "replaces":
            table.optimize(cleanup_older_than=timedelta(0) if habit == "prunes" else None)
        if habit in ("replaces", "both"):
            table.create_fts_index("text", use_tantivy=False, replace=True)


def main(folder: str, seed: str) -> None:
    warnings.simplefilter("ignore")
    for habit in HABITS:
        for number in range(TABLES):
            path = Path(folder, f"{habit}-{number}.lance")
            try:
                write(path, habit, number % 2 == 1, number // 2 - 2, random.Random(f"{seed} {path.name}"))
            except Exception as error:
                if "panic" not in str(error):  # the optimize of some releases does that at random
                    raise
                shutil.rmtree(path)


if __name__ == "__main__":
    main(*sys.argv[1:])
    os._exit(0)  # some releases abort while Python shuts down
