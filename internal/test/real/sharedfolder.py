"""Writes tables as they are after other tools have handled their folder.

sharedfolder.py history TABLE TIMES   a month of history, whose files then get other times
sharedfolder.py conflict TABLE        a conflict copy with another machine's commit; prints its name
sharedfolder.py look TABLE            prints what an application sees, as JSON
"""

from __future__ import annotations

import json
import os
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import lance
import pyarrow as pa

sys.path.insert(0, str(Path(__file__).parents[2] / "worker"))
from engine.lancelib import manifest, protobuf

DAY = 86_400
NOW = time.time()
TIMES: dict[str, Callable[[float], float]] = {  # the new time of a file, given that of its commit
    "kept": lambda committed: committed,
    "reset": lambda _: NOW,
    "epoch": lambda _: 1,
    "future": lambda committed: committed + 365 * DAY,
    "shuffled": lambda _: NOW + random.uniform(-60, 60) * DAY,
}


def rows(start: int) -> pa.Table:
    return pa.table({"id": range(start, start + 100)})


def history(table: Path, times: str) -> None:
    """Commit every third day until yesterday, in turn an overwrite, an append and a delete."""
    random.seed(1)
    seen: set[Path] = set()
    for step in range(11):
        mode = ("overwrite", "append", "delete")[step % 3]
        if mode == "delete":
            lance.dataset(table).delete("id % 50 = 0")
        else:
            lance.write_dataset(rows(100 * step), table, mode=mode)
        committed = NOW - (31.5 - 3 * step) * DAY
        for file in sorted({path for path in table.rglob("*") if path.is_file()} - seen):
            if file.suffix == ".manifest":
                stored = manifest.ManifestFile(file.read_bytes())
                file.write_bytes(stored.with_fields({manifest.TIMESTAMP: protobuf.numeric(1, int(committed))}).content)
            at = TIMES[times](committed)
            os.utime(file, (at, at))
            seen.add(file)
    orphan = table / "data/orphan.lance"
    orphan.write_bytes(bytes(1000))
    at = TIMES[times](NOW - 20 * DAY)
    os.utime(orphan, (at, at))


def conflict(table: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        other = Path(shutil.copytree(table, Path(folder, "table")))
        lance.write_dataset(rows(0), other, mode="append")
        lance.write_dataset(rows(0), table, mode="append")
        shutil.copytree(other / "data", table / "data", dirs_exist_ok=True)
        newest = min(other.glob("_versions/*.manifest"))
        name = f"{newest.stem}.sync-conflict-20270105-120000-ABCDEFG.manifest"
        shutil.copy(newest, table / "_versions" / name)
    print(name)


def look(table: Path) -> None:
    ds = lance.dataset(table)
    plan = ds.scanner(filter="id = 901").explain_plan()
    metadata = [*ds.config(), *ds.metadata, *map(bytes.decode, ds.schema.metadata or {})]
    refs = [*ds.tags.list(), *ds.branches.list()]
    print(json.dumps({"rows": ds.count_rows(), "indexed": "ScalarIndexQuery" in plan, "names": metadata + refs}))


if __name__ == "__main__":
    commands: dict[str, Callable[..., None]] = {"history": history, "conflict": conflict, "look": look}
    commands[sys.argv[1]](Path(sys.argv[2]), *sys.argv[3:])
