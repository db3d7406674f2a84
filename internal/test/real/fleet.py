"""Many small tables for the benchmarks: fleet.py make|loop|bare|check URI."""

import sys
import time

ROWS, APPENDS, APPENDED = 1000, 5, 20


def make(uri, state):
    """Write one table with a BTREE. A stale one has appends after it."""
    import lance  # noqa: PLC0415 - the loop's Python has only lancedb
    import pyarrow as pa  # noqa: PLC0415

    def rows(start, count):
        ids = range(start, start + count)
        return pa.table({"id": ids, "text": [f"row {i}" for i in ids]})

    lance.write_dataset(rows(0, ROWS), uri).create_scalar_index("id", "BTREE")
    for i in range(APPENDS if state == "stale" else 0):
        lance.write_dataset(rows(ROWS + i * APPENDED, APPENDED), uri, mode="append")


def loop(uri, count):
    """Do what people do without lancemaster, and print the seconds that it took, without the start of Python."""
    import lancedb  # noqa: PLC0415

    began, db = time.monotonic(), lancedb.connect(uri)
    for i in range(int(count)):
        db.open_table(f"t{i}").optimize()
    print(time.monotonic() - began)


def bare(uri, count, syncs="false"):
    """Only index the new rows, with pylance, and print the seconds likewise."""
    import lance  # noqa: PLC0415

    began = time.monotonic()
    for i in range(int(count)):
        lance.dataset(f"{uri}/t{i}.lance", storage_options={"local_fsync": syncs}).optimize.optimize_indices()
    print(time.monotonic() - began)


def check(uri, count):
    import lance  # noqa: PLC0415

    for i in range(int(count)):
        (index,) = lance.dataset(f"{uri}/t{i}.lance").describe_indices()
        assert index.num_rows_indexed == ROWS + APPENDS * APPENDED, f"t{i} has unindexed rows"


{"make": make, "loop": loop, "bare": bare, "check": check}[sys.argv[1]](*sys.argv[2:])
