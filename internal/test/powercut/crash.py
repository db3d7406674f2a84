"""Cuts the power under a writing LanceDB application, repairs its tables, and has it use them again: make powercut."""

from __future__ import annotations

import argparse
import json
import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import pyarrow as pa

from powercut import filesystem
from powercut.cuts import PATIENCE, Cuts
from robustness import require
from robustness.client import CallFailed, Client, Handle
from robustness.processes import PYTHON, lancemaster
from robustness.values import DIMENSION, Row, arrow, schema

TABLES = ("first", "second", "third")
ROWS, BATCH = 300, 20
BOOT_EVERY = 4  # cuts
STAGE = {".txn": 1, ".manifest": 2}  # a commit writes these last, often within one tick of the file system's clock


def rows(keys: range | list[int], write: int = 0) -> pa.Table:
    return arrow([Row(key, write) for key in keys], schema([]))


class Traffic:
    """The writes of an application that keeps its handles open, and syncs nothing."""

    def __init__(self, tables: dict[str, Handle], dice: random.Random) -> None:
        self.tables = tables
        for table in tables.values():
            table.create(rows=rows(range(ROWS)))
        self.keys = {name: set(range(ROWS)) for name in TABLES}  # that it has written, and never tried to delete
        self.dice, self.steps = dice, 0

    def step(self) -> None:
        self.steps += 1
        name = self.dice.choice(TABLES)
        table, keys = self.tables[name], self.keys[name]
        new, old = range(1000 * self.steps, 1000 * self.steps + BATCH), self.dice.sample(sorted(keys), BATCH // 4)
        kind = self.dice.choices(("add", "upsert", "delete", "index", "optimize", "tag"), (8, 4, 3, 1, 1, 1))[0]
        if kind == "add":
            table.append(rows=rows(new))
            keys.update(new)
        elif kind == "upsert":
            table.upsert(rows=rows([*old, *new], self.steps), key="id")
            keys.update(new)
        elif kind == "delete":
            keys.difference_update(old)
            table.delete(where=f"id IN ({', '.join(map(str, old))})")
        elif kind == "index":
            table.index(column="id", kind="BTREE")
        elif kind == "optimize":
            table.optimize()
        else:
            table.tag(name=f"step{self.steps}", version=table.version())

    def work(self, stop: threading.Event) -> None:
        with suppress(CallFailed):  # the cut ends it
            while not stop.is_set():
                self.step()


def crash(
    system: filesystem.FileSystem, application: Traffic, dice: random.Random, in_order: bool
) -> dict[str, set[int]]:
    """Cut the power under the application. Return the rows that it may count on."""
    db, stop = system.root / "db", threading.Event()
    for _ in range(dice.randrange(12)):
        application.step()
    system.flush()
    synced, settled = {name: set(keys) for name, keys in application.keys.items()}, set(db.rglob("*"))
    last = application.steps + dice.randint(2, 16)
    writer = threading.Thread(target=application.work, args=(stop,))
    writer.start()
    while application.steps < last and writer.is_alive():
        time.sleep(0.001)
    written = {}
    for file in set(db.rglob("*")) - settled:
        with suppress(FileNotFoundError):
            written[file] = file.stat().st_mtime_ns if file.is_file() else 0
    files = sorted(filter(written.get, written), key=lambda file: (written[file], STAGE.get(file.suffix, 0)))
    for file in files[: dice.randint(0, len(files))] if in_order else dice.sample(files, len(files) // 2):
        system.write_back(file)
    system.commit_journal()
    system.cut()
    stop.set()
    writer.join(PATIENCE)
    return {name: keys & application.keys[name] for name, keys in synced.items()}


def check(table: Handle, keys: set[int]) -> None:
    found = table.scan()["id"].to_pylist()
    assert keys <= set(found), f"{table.table} lacks the synced rows {sorted(keys - set(found))[:10]}"
    assert len(found) == len(set(found)) == table.count(where="id >= 0"), f"{table.table}: duplicates, or a bad index"
    assert table.search(column="vector", near=[0] * DIMENSION, limit=3).num_rows
    assert table.versions() and all(version <= table.version() for version in table.tags().values())
    table.append(rows=rows([-1]))
    table.upsert(rows=rows([min(keys)], -1), key="id", inserts=False)
    table.optimize()
    assert table.scan().num_rows == len(found) + 1


def trial(client: Client, seed: int, system: filesystem.FileSystem, number: int) -> list[str]:
    """Return the actions of the repair."""
    dice, boot = random.Random(f"{seed}-{number}"), number % BOOT_EVERY == 0
    db = system.root / "db"
    tables = {name: Handle(client, db / f"{name}.lance", "open") for name in TABLES}
    expected = crash(system, Traffic(tables, dice), dice, in_order=boot or dice.choice((True, False, False)))
    for table in tables.values():
        table.close()  # it holds files open
    system.reboot()
    command = ["run", db, "--repair"] if boot else ["repair", db, "--yes"]
    report = lancemaster(*command, "--data", system.root.with_name("journal"), "--python", PYTHON, patience=PATIENCE)
    system.root.with_name("repair.json").write_text(json.dumps(report))
    for name, keys in expected.items():
        with closing(tables[name]) as table:
            check(table, keys)
    records = [json.loads(file.read_text()) for file in db.glob("*/_lancemaster/repairs/*/record.json")]
    print(f"crash {number}: {len(records)} tables repaired")
    return [step.split()[0] for record in records for step in record["steps"]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("release", type=Path, help="the folder in which LanceDB is installed")
    cuts = Cuts("crash", parser, parallel=3)
    options = cuts.options

    def share(first: int) -> list[list[str] | None]:
        with Client.of(options.release) as client:
            numbers = range(first + 1, options.cuts + 1, options.parallel)
            return [cuts.attempt(partial(trial, client, options.seed), number) for number in numbers]

    with ThreadPoolExecutor(options.parallel) as pool:
        repairs = [steps for part in pool.map(share, range(options.parallel)) for steps in part if steps]
    cuts.finish(f"{len(repairs)} left damage: {dict(Counter(step for steps in repairs for step in steps))}")
    require(repairs, "no cut has left damage, so nothing is proven")


if __name__ == "__main__":
    main()
