"""Plays random histories, erases, and decodes every file. No removed value may be left, unless its holder is named."""

from __future__ import annotations

import argparse
import os
import random
import sys
import tempfile
import traceback
from collections import Counter
from pathlib import Path

os.environ.update(LANCE_LOG="error", LANCEDB_LOG="off", OPENBLAS_NUM_THREADS="1", RAYON_NUM_THREADS="1")

import worker
from client import Client
from current import Current
from play import History, Unplayable

OLDER = 4  # one of so many histories has an older client


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clients", nargs="*", type=Path, help="environments with older releases of LanceDB")
    parser.add_argument("--count", type=int, default=200)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="of the first history")
    asked = parser.parse_args()
    clients = [Client(environment, Path(__file__).with_name("older.py")) for environment in asked.clients]
    seen: Counter[str] = Counter()
    worker.load("", Path())
    for seed in range(asked.seed, asked.seed + asked.count):
        client = clients[seed // OLDER % len(clients)] if clients and seed % OLDER == 0 else Current()
        with tempfile.TemporaryDirectory() as folder:
            history = History(seed, client, Path(folder))
            try:
                history.play()
                seen["passed"] += 1
            except Unplayable as error:
                print(f"SEED={seed} ends early, as Lance {client.lance} fails by itself: {str(error)[:300]}")
                seen["ended early"] += 1
            except Exception:
                print(f"SEED={seed} with Lance {client.lance}", *history.log, traceback.format_exc(-2), sep="\n")
                seen["failed"] += 1
            seen.update(history.seen)
    for client in clients:
        client.close()
    print(", ".join(f"{name}: {count}" for name, count in sorted(seen.items())))
    return int(bool(seen["failed"]) or not seen["markers before an erasure"] or 5 * seen["ended early"] > asked.count)


if __name__ == "__main__":
    sys.exit(main())
