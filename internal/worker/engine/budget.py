"""Divides the memory of a job among buffers, batches, samples and caches. Lance's defaults follow the machine instead.

Lance sizes most pools once, from the environment, so a budget holds for a whole process. The master's estimate in
internal/job/estimate follows these shares.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
from collections.abc import Iterator
from dataclasses import dataclass

VARIABLE = "ENGINE_BUDGET"  # the fields of a Budget, apart by spaces
MB = 1 << 20
LIBRARIES = 300 * MB  # Python, Lance and NumPy; half is their code, which a cgroup needs room for to run at speed
THREAD = 128 * MB  # of room for each one that computes
MOST_ROWS = 8192  # in a batch, as Lance has it
BATCH_SIZE = "LANCE_DEFAULT_BATCH_SIZE"  # Lance reads this one for each scan
MERGE_WINDOW = "LANCE_IVF_PQ_MERGE_PARTITION_WINDOW_SIZE"  # partitions that a merge of parts reads at once
MERGE_PREFETCH = "LANCE_IVF_PQ_MERGE_PARTITION_PREFETCH_WINDOW_COUNT"
PARTITION = 16 * MB  # of a quantized index, at most, unless it has very few
M_TRIM_THRESHOLD, M_TOP_PAD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -2, -3, -8  # of mallopt(3)


@dataclass(frozen=True)
class Budget:
    memory: int
    cpus: int
    retries: int = 0  # how often the job has run out of this memory

    @property
    def room(self) -> int:
        """Return the bytes to plan with."""
        return max(self.memory - LIBRARIES, self.memory // 4) >> 2 * self.retries

    def share(self, divisor: int, least: int, most: int) -> int:
        """More than the most is no faster. It shrinks with each retry too, or a large budget would not change."""
        return max(least, min(self.room // divisor, most >> 2 * self.retries))

    @property
    def threads(self) -> int:
        return max(1, min(self.cpus >> self.retries, self.room // THREAD))

    @property
    def read_ahead(self) -> int:
        return self.share(16, 8 * MB, 128 * MB * self.threads)

    @property
    def batch(self) -> int:
        """Each thread holds several batches, and copies of them."""
        return self.share(64 * self.threads, MB // 2, 16 * MB)

    @property
    def partitions(self) -> int:
        """Return the bytes for the partitions of a new index. A retry only halves them: recall depends on them."""
        return self.room << self.retries

    @property
    def sample(self) -> int:
        """Return the bytes of vectors to train on, which likewise shrink slowly."""
        return self.partitions // 4

    @property
    def cache(self) -> int:
        return self.room // 5

    @property
    def largest_cache(self) -> int:
        """A query holds its partitions anyway, so it costs little more to keep them for the next one."""
        return 2 * self.room // 3

    def caches(self, probed: float) -> bool:
        """Say whether the bytes that one query probes can stay for the next, beside the copies that loading makes."""
        return probed <= self.room // 2

    @property
    def spare(self) -> int:
        """Return the free bytes that each heap keeps. Without them, half of a scan's time is page faults."""
        return self.share(8 * self.threads, MB, 64 * MB)

    @property
    def page(self) -> int:
        """Return the most bytes of a page that is read at once. Lance holds it three times."""
        return max(self.room // 6, 32 * MB)

    def write_buffer(self, columns: int) -> int:
        """Return the bytes in which a writer gathers pages. Lance would take 8 MB for each column."""
        return min(8 * MB * columns, self.room // 4)

    def rows(self, row_bytes: float) -> int:
        """Return how many rows make a batch. A retry distrusts the width, since a sample can miss wide rows."""
        return int(max(1, min(MOST_ROWS >> 4 * self.retries, self.batch // max(row_bytes, 1))))

    def environment(self) -> dict[str, str]:
        """Return the variables that keep Lance within this budget."""
        threads = ("LANCE_CPU_THREADS", "LANCE_FTS_NUM_SHARDS", "LANCE_NGRAM_TOKENIZE_PARALLELISM", "RAYON_NUM_THREADS")
        sizes = dict.fromkeys(threads, self.threads) | {
            "MALLOC_ARENA_MAX": self.threads,  # by default eight for each processor, and each keeps what was freed
            BATCH_SIZE: self.rows(1),
            "LANCE_DEFAULT_IO_BUFFER_SIZE": self.read_ahead,
            "LANCE_SHUFFLE_BATCH_BYTES": self.share(32, 4 * MB, 128 * MB),
            "LANCE_IVF_STREAMING_SEARCH_BATCH_SIZE": 1,  # partitions that a batch of queries scores at once, not 16
            MERGE_WINDOW: self.share(8, PARTITION, 64 * PARTITION) // PARTITION,
            "LANCE_FTS_PARTITION_SIZE": self.share(4 * self.threads, 16 * MB, 2048 * MB) // MB,
        }
        if self.room < 4 * THREAD * self.threads:  # Lance then builds one partition in each thread, not many
            sizes["LANCE_SHUFFLE_MAX_PRELOADED_OFFSETS_BYTES"] = 0
        words = {"ARROW_DEFAULT_MEMORY_POOL": "system"}
        if self.cache < 1024 * MB:  # these columns of a large index would leave no room for its partitions
            words["LANCE_RQ_RESIDENT_COLUMNS"] = "off"
        return {name: str(size) for name, size in sizes.items()} | words


def current() -> Budget:
    """Return what the worker has granted this process and its children."""
    granted = os.environ.get(VARIABLE)
    return Budget(*map(int, granted.split())) if granted else Budget(16 << 30, os.cpu_count() or 1)


def apply() -> None:
    """Configure this process, before it loads Lance. A variable that the operator has set stays."""
    if "MALLOC_ARENA_MAX" not in os.environ:
        glibc("mallopt", M_ARENA_MAX, current().threads)
    glibc("mallopt", M_MMAP_THRESHOLD, current().share(32, MB, 32 * MB))
    glibc("mallopt", M_TRIM_THRESHOLD, current().share(32, MB, 32 * MB))
    glibc("mallopt", M_TOP_PAD, current().spare)
    for name, value in current().environment().items():
        os.environ.setdefault(name, value)


@contextlib.contextmanager
def batches(row_bytes: float) -> Iterator[None]:
    """Size the batches of the scans that Lance starts by itself."""
    before = os.environ.get(BATCH_SIZE, str(MOST_ROWS))
    os.environ[BATCH_SIZE] = str(min(int(before), current().rows(row_bytes)))
    try:
        yield
    finally:
        os.environ[BATCH_SIZE] = before


def fit_merge(partition: float) -> None:
    """Narrow the window of a merge for partitions of so many bytes, if they are larger than the usual ones."""
    if partition > PARTITION:
        window = int(os.environ.get(MERGE_WINDOW, "1"))
        os.environ[MERGE_WINDOW] = str(max(1, int(window * PARTITION / partition)))
        os.environ.setdefault(MERGE_PREFETCH, "1")


def release() -> None:
    """Return freed memory to the system, so that the peak of one stage does not add to that of the next."""
    glibc("malloc_trim", 0)


@contextlib.contextmanager
def ordinary_heap() -> Iterator[None]:
    """Pay for page faults as an application does."""
    tuned = VARIABLE in os.environ
    if tuned:
        glibc("mallopt", M_TOP_PAD, 0)
    release()
    try:
        yield
    finally:
        if tuned:
            glibc("mallopt", M_TOP_PAD, current().spare)


def glibc(name: str, *arguments: int) -> None:
    if function := getattr(ctypes.CDLL(None), name, None):  # other C libraries lack it
        function(*arguments)
