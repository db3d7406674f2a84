"""The users of the upkeep trial: upkeep.py ROOT TABLES SEED writes to tables, and watches how well they are kept.

It prints facts as lines of JSON. SIGTERM ends the writes. Then it judges the tables, and ends.
"""

import json
import os
import random
import signal
import sys
import tempfile
import threading
import time
from datetime import timedelta

os.environ["OPENBLAS_NUM_THREADS"] = "1"  # its threads would start before SIGTERM is blocked, and take it

import lance
import pyarrow as pa
from pyarrow import fs

ROWS = 4000  # of each table
DIMENSION = 32
INDEXES = ["vec_idx", "id_idx"]
PAUSE = 4.0  # seconds between two writes to a table, on average
ROUND = 5.0  # seconds between two looks at all tables
QUERIES = 100  # per table, for the recall
NEIGHBOURS = 10
WIDTHS = [1] * 10 + [100] * 5  # of the ranges of ids that queries ask for
MANY = 50  # rows that a vector search asks for, to see whether one comes twice


def say(**facts: object) -> None:
    sys.stdout.write(json.dumps(facts) + "\n")  # in one piece, as threads share the output
    sys.stdout.flush()


def now() -> int:
    return time.time_ns() // 1_000_000


def vector(dice: random.Random) -> list[float]:
    """Choose a point on a surface. An IVF_PQ index finds few neighbours in pure noise."""
    return [p[i % 2] * (1 + i / DIMENSION) for p in [(dice.random(), dice.random()) for _ in "ab"] for i in range(16)]


def rows(ids: list[int], dice: random.Random) -> pa.Table:
    vectors = pa.array([vector(dice) for _ in ids], pa.list_(pa.float32(), DIMENSION))
    return pa.table({"id": ids, "written": [now()] * len(ids), "vec": vectors})


class User(threading.Thread):
    """Appends, upserts and deletes. A table keeps its size, and after 20 minutes none of its first rows is left."""

    def __init__(self, uri: str, seed: str, stop: threading.Event) -> None:
        super().__init__()
        self.uri, self.dice, self.stop = uri, random.Random(f"{seed}{uri}"), stop
        self.first, self.next = 0, ROWS
        self.waits: list[int] = []  # milliseconds, of each write
        lance.write_dataset(rows(list(range(ROWS)), self.dice), uri)

    def run(self) -> None:
        while not self.stop.wait(self.dice.uniform(0, 2 * PAUSE)):
            began = now()
            try:
                self.write()
            except Exception as error:  # whatever it is, it is the trial's result
                say(table=self.uri, failure=f"{type(error).__name__}: {error}")
            self.waits.append(now() - began)

    def write(self) -> None:
        fresh = list(range(self.next, self.next + 20))
        match self.dice.randrange(3):
            case 0:
                self.next += len(fresh)
                lance.write_dataset(rows(fresh, self.dice), self.uri, mode="append")
            case 1:
                self.next += len(fresh)
                upsert = lance.dataset(self.uri).merge_insert("id").when_matched_update_all()
                known = self.dice.sample(range(self.first, fresh[0]), 10)
                upsert.when_not_matched_insert_all().execute(rows(known + fresh, self.dice))
            case 2:
                self.first += 2 * len(fresh)
                lance.dataset(self.uri).delete(f"id < {self.first}")


class Watch:
    """Looks at a table through a dataset that stays open, as services do."""

    def __init__(self, uri: str, seed: str) -> None:
        self.uri, self.dice, self.ds = uri, random.Random(f"{uri}{seed}"), lance.dataset(uri)
        self.ages: dict[str, int] = {}
        self.indexed = False

    def missing(self) -> dict[str, int | None]:
        """Tell for each index when the oldest row was written that it lacks."""
        self.ds.checkout_latest()
        covers = covered(self.ds)
        self.indexed = covers.keys() >= set(INDEXES)
        fragments = {f.fragment_id: f for f in self.ds.get_fragments()}
        found = {}
        for name in INDEXES:
            lacks = [self.written(f) for number, f in fragments.items() if number not in covers.get(name, ())]
            found[name] = min(lacks, default=None)
        return found

    def written(self, fragment: lance.LanceFragment) -> int:
        key = str(fragment.metadata)  # which changes when rows are deleted
        if key not in self.ages:
            self.ages[key] = min(fragment.to_table(columns=["written"])["written"].to_pylist(), default=now())
        return self.ages[key]

    def compare(self) -> int:
        """Compare what queries find by the indexes with a full scan of the same version. Return how many there were."""
        truth = self.ids_and_times(use_scalar_index=False)
        ids = {row[0] for row in truth}
        for width in WIDTHS:
            low = self.dice.randrange(min(ids) - width, max(ids) + width)
            text = f"id >= {low} AND id < {low + width}" if width > 1 else f"id = {low}"
            found, right = self.ids_and_times(filter=text), [row for row in truth if low <= row[0] < low + width]
            if found != right:
                say(table=self.uri, wrong=f"{text} finds {len(found)} rows, a full scan {len(right)}, and they differ")
        near = search(self.ds, vector(self.dice), MANY)
        if len(near) != MANY or len(ids.intersection(near)) != MANY:
            say(table=self.uri, wrong=f"a search for {MANY} vectors finds {len(near)}, {len(ids & set(near))} rows")
        return len(WIDTHS) + 1

    def ids_and_times(self, **query: object) -> list[tuple[int, int]]:
        found = self.ds.scanner(columns=["id", "written"], **query).to_table()
        return sorted(zip(*found.to_pydict().values(), strict=True))

    def disk(self) -> dict[str, int]:
        """Add up the files of the newest version, of all versions, and of none."""
        store = fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT"], region=os.environ["AWS_REGION"])
        files = store.get_file_info(fs.FileSelector(self.uri.removeprefix("s3://"), recursive=True))
        week = timedelta(days=7)  # no version is as old, so this leaves only files that no version has
        try:
            left = self.ds.explain_cleanup_old_versions(week, delete_unverified=True).stats.bytes_removed
        except OSError:
            return {}  # a cleanup has just removed one of the versions that this reads
        live = sum(f.file_size_bytes for fragment in self.ds.get_fragments() for f in fragment.metadata.files)
        live += sum(index.total_size_bytes for index in self.ds.describe_indices())
        return {"live": live, "stored": sum(f.size or 0 for f in files) - left, "leftover": left}


def covered(ds: lance.LanceDataset) -> dict[str, set[int]]:
    """Return the fragments that each index covers."""
    return {i.name: {f for s in i.segments for f in s.fragment_ids} for i in ds.describe_indices()}


def search(ds: lance.LanceDataset, query: list[float], k: int, use_index: bool = True, **more: object) -> list[int]:
    nearest = {"column": "vec", "q": query, "k": k, "use_index": use_index}
    return ds.scanner(columns=["id"], nearest=nearest, **more).to_table()["id"].to_pylist()


def recall(ds: lance.LanceDataset, dice: random.Random) -> tuple[int, int]:
    """Count the true neighbours that the index finds, and those that a new index on the same rows would find.

    Rows that the index lacks are left out. A search compares them one by one, and so finds them all.
    """
    kept = new = 0
    index, covers = ds.stats.index_stats("vec_idx")["indices"][0], covered(ds)["vec_idx"]
    fragments = [f for f in ds.get_fragments() if f.fragment_id in covers]
    with tempfile.TemporaryDirectory() as folder:
        copy = lance.write_dataset(ds.scanner(fragments=fragments).to_table(), folder)
        copy.create_index(
            "vec",
            index["index_type"],
            metric=index["metric_type"],
            num_partitions=index["num_partitions"],
            **{key: value for key, value in index["sub_index"].items() if key in ("num_sub_vectors", "num_bits")},
        )
        for query in [vector(dice) for _ in range(QUERIES)]:
            truth = set(search(copy, query, NEIGHBOURS, use_index=False))
            kept += len(truth & set(search(ds, query, NEIGHBOURS, fast_search=True)))
            new += len(truth & set(search(copy, query, NEIGHBOURS)))
    return kept, new


def main(root: str, tables: str, seed: str) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})  # sigtimedwait takes it
    stop = threading.Event()
    users = [User(f"{root}/t{n}.lance", seed, stop) for n in range(int(tables))]
    watches = [Watch(user.uri, seed) for user in users]
    for user in users:
        user.start()
    say(made=len(users))
    queries, turn, ready = 0, 0, False
    while not signal.sigtimedwait({signal.SIGTERM}, ROUND):
        for watch in watches:
            say(table=watch.uri, at=now(), lacks=watch.missing())
        if not ready and (ready := all(watch.indexed for watch in watches)):
            say(ready=now())
        watch = watches[turn % len(watches)]
        queries, turn = queries + watch.compare(), turn + 1
        say(table=watch.uri, disk=watch.disk())
    stop.set()
    for user in users:
        user.join()
    kept = new = 0
    for watch in watches:
        watch.missing()
        queries += watch.compare()
        say(table=watch.uri, disk=watch.disk())
        found = recall(lance.dataset(watch.uri), watch.dice)
        kept, new = kept + found[0], new + found[1]
    waits = sorted(wait for user in users for wait in user.waits)
    say(
        writes=len(waits),
        median=waits[len(waits) // 2],
        slowest=waits[-1],
        queries=queries,
        neighbours=len(users) * QUERIES * NEIGHBOURS,
        kept=kept,
        new=new,
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
