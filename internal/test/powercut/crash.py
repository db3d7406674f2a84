"""Cuts the power under a writing LanceDB application, repairs its tables, and has it use them again: make powercut."""

from __future__ import annotations

import argparse
import gc
import json
import multiprocessing
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from pathlib import Path

import filesystem
import lancedb
import pyarrow as pa

TABLES = ("first", "second", "third")
ROWS, BATCH = 300, 20
PATIENCE = 600  # seconds
BOOT_EVERY = 4  # cuts
STAGE = {".txn": 1, ".manifest": 2}  # a commit writes these last, often within one tick of the file system's clock


def rows(keys: range | list[int], text: str = "old") -> pa.Table:
    vectors = pa.array([[key % 7, key % 11, key % 13, key] for key in keys], pa.list_(pa.float32(), 4))
    return pa.table({"id": pa.array(keys, pa.int64()), "text": [f"{text} w{key}" for key in keys], "vector": vectors})


class Application:
    """Keeps its handles open, and syncs nothing."""

    def __init__(self, db: Path, dice: random.Random) -> None:
        connection = lancedb.connect(db)
        self.tables = {name: connection.create_table(name, rows(range(ROWS))) for name in TABLES}
        self.keys = {name: set(range(ROWS)) for name in TABLES}  # that it has written, and never tried to delete
        self.dice, self.steps = dice, 0

    def step(self) -> None:
        self.steps += 1
        name = self.dice.choice(TABLES)
        table, keys = self.tables[name], self.keys[name]
        new, old = range(1000 * self.steps, 1000 * self.steps + BATCH), self.dice.sample(sorted(keys), BATCH // 4)
        kind = self.dice.choices(("add", "upsert", "delete", "index", "optimize", "tag"), (8, 4, 3, 1, 1, 1))[0]
        if kind == "add":
            table.add(rows(new))
            keys.update(new)
        elif kind == "upsert":
            merge = table.merge_insert("id").when_matched_update_all().when_not_matched_insert_all()
            merge.execute(rows([*old, *new], "new"))
            keys.update(new)
        elif kind == "delete":
            keys.difference_update(old)
            table.delete(f"id IN ({', '.join(map(str, old))})")
        elif kind == "index":
            table.create_scalar_index("id", replace=True)
        elif kind == "optimize":
            table.optimize()
        else:
            table.tags.create(f"step{self.steps}", table.version)

    def work(self, stop: threading.Event) -> None:
        with suppress(Exception):  # the cut ends it
            while not stop.is_set():
                self.step()


def crash(system: filesystem.FileSystem, db: Path, dice: random.Random, in_order: bool) -> dict[str, set[int]]:
    """Cut the power under the application. Return the rows that it may count on."""
    application, stop = Application(db, dice), threading.Event()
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


def check(db: Path, expected: dict[str, set[int]]) -> None:
    for name, keys in expected.items():
        table = lancedb.connect(db).open_table(name)
        found = table.to_arrow()["id"].to_pylist()
        assert keys <= set(found), f"{name} lacks the synced rows {sorted(keys - set(found))[:10]}"
        assert len(found) == len(set(found)) == table.count_rows("id >= 0"), f"{name} has rows twice, or a wrong index"
        assert table.search([0, 0, 0, 0]).limit(3).to_arrow().num_rows
        assert table.list_versions() and all(tag["version"] <= table.version for tag in table.tags.list().values())
        table.add(rows([-1]))
        table.merge_insert("id").when_matched_update_all().execute(rows([min(keys)], "again"))
        table.optimize()
        assert table.to_arrow().num_rows == len(found) + 1


def trial(program: Path, python: str, folder: Path, seed: int, number: int) -> list[str] | None:
    """Return the actions of the repair, or None if the cut fails."""
    dice, boot = random.Random(f"{seed}-{number}"), number % BOOT_EVERY == 0
    folder.mkdir()
    try:
        with filesystem.mounted(folder) as system:
            db = system.root / "db"
            expected = crash(system, db, dice, in_order=boot or dice.choice((True, False, False)))
            gc.collect()  # the handles hold files open
            system.reboot()
            command = ["run", db, "--repair"] if boot else ["repair", db, "--yes"]
            command += ["--data", folder / "journal", "--python", python, "-o", "json"]
            ended = subprocess.run([program, *command], capture_output=True, text=True, timeout=PATIENCE, check=False)
            (folder / "repair.log").write_text(ended.stdout + ended.stderr)
            assert ended.returncode == 0, f"{command[0]} ended with status {ended.returncode}"
            check(db, expected)
            gc.collect()
            records = [json.loads(file.read_text()) for file in db.glob("*/_lancemaster/repairs/*/record.json")]
    except Exception:
        print(f"crash {number} FAILED; see {folder}\n{traceback.format_exc(limit=-1)}", flush=True)
        return None
    shutil.rmtree(folder)
    print(f"crash {number}: {len(records)} tables repaired", flush=True)
    return [step.split()[0] for record in records for step in record["steps"]]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("python", help="with pylance")
    parser.add_argument("--cuts", type=int, default=200)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--parallel", type=int, default=3)
    args = parser.parse_args()
    if os.geteuid():
        sys.exit("power cuts need root, to mount an image on a loop device")
    top = Path(tempfile.mkdtemp(prefix="crash-"))
    print(f"crash: seed {args.seed}, in {top}", flush=True)
    with ProcessPoolExecutor(args.parallel, multiprocessing.get_context("spawn")) as pool:
        started = [
            pool.submit(trial, args.program.resolve(), args.python, top / str(number), args.seed, number)
            for number in range(1, args.cuts + 1)
        ]
        ended = [future.result() for future in started]
    steps, failed = Counter(step for steps in ended for step in steps or []), ended.count(None)
    print(f"crash: {args.cuts - failed} of {args.cuts} cuts passed; {sum(map(bool, ended))} left damage: {dict(steps)}")
    if not failed:
        top.rmdir()
    return int(failed > 0 or not steps)


if __name__ == "__main__":
    os.environ.pop("LANCEMASTER_ADDR", None)  # the repair must use its own master
    sys.exit(main())
