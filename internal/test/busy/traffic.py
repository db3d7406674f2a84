"""An application that never rests."""

import contextlib
import itertools
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from random import Random

import numpy as np
import pyarrow as pa

from busy.table import ROWS, Copy, pairs
from robustness.client import CallFailed, Client, Handle

UPSERTED = 5  # rows
WARM_UP = 2  # writes, which fill the caches and are not timed
SEEDS = itertools.count(1 << 40)  # of upserted rows, beyond those of any table


@dataclass
class Traffic:
    latencies: list[float] = field(default_factory=list)  # seconds, of the acknowledged writes
    errors: list[str] = field(default_factory=list)
    seconds: float = 0

    def rate(self) -> float:
        return len(self.latencies) / self.seconds

    def slowest(self) -> float:
        """Return the 99th percentile, which is the maximum of up to 100 writes."""
        return float(np.percentile(self.latencies or [np.nan], 99, method="higher"))


class Writer:
    """Upserts random rows and deletes one, in turns. Its handle refreshes before each call."""

    def __init__(self, client: Client, copy: Copy, ids: list[int]) -> None:
        self.table = Handle(client, copy.uri, "writer")
        self.copy = copy
        self.ids = ids
        self.dice = Random(ids[0])
        self.writes = itertools.cycle([self.upsert, self.delete])
        self.table.open(consistency=0)
        for write in itertools.islice(self.writes, WARM_UP):
            write()

    def upsert(self) -> float:
        ids = self.dice.sample(self.ids, UPSERTED)
        rows = ROWS.table(next(SEEDS), UPSERTED).set_column(0, "id", pa.array(ids))
        usage = self.table.timed(function="upsert", rows=rows, key="id")
        self.copy.keys.update(pairs(rows))
        self.copy.touched += ids
        return usage["seconds"]

    def delete(self) -> float:
        number = self.ids.pop(self.dice.randrange(len(self.ids)))
        usage = self.table.timed(function="delete", where=f"id = {number}")
        del self.copy.keys[number]
        self.copy.touched.append(number)
        return usage["seconds"]

    def run(self, interval: float, traffic: Traffic, stop: threading.Event) -> None:
        """Write until the stop, and once after it: the first write after a compaction has to load its indexes."""
        stop.wait(self.dice.random() * interval)
        for write in self.writes:
            is_last = stop.is_set()
            due = time.monotonic() + interval
            try:
                traffic.latencies.append(write())
            except CallFailed as failure:
                traffic.errors.append(str(failure))
            if is_last:
                break
            time.sleep(max(due - time.monotonic(), 0))
        self.table.close()


@contextlib.contextmanager
def writing(clients: list[Client], copy: Copy, rate: float, traffic: Traffic) -> Iterator[None]:
    """Have the clients share a rate of commits. Each has its own ids, so their order does not matter."""
    ids = list(copy.keys)
    writers = [Writer(client, copy, ids[number :: len(clients)]) for number, client in enumerate(clients)]
    stop = threading.Event()
    began = time.monotonic()
    with ThreadPoolExecutor(len(writers)) as pool:
        runs = [pool.submit(writer.run, len(writers) / rate, traffic, stop) for writer in writers]
        try:
            yield
        finally:
            stop.set()
    traffic.seconds += time.monotonic() - began
    for run in runs:
        run.result()
