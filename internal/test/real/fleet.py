"""Many small tables for the benchmarks, t0, t1 and so on, and their baselines: fleet.py FUNCTION URI."""

import random
import sys
import time
from datetime import timedelta

ROWS, APPENDS, APPENDED = 1000, 5, 20
FEW_ROWS, FEW_APPENDED = 300, 3  # of a table with a long history
MOST_FRAGMENTS, MOST_VERSIONS = 4, 2

if sys.argv[1] == "loop":  # its Python has only lancedb
    import lancedb
else:
    import lance
    import pyarrow as pa


def rows(start, count):
    ids = range(start, start + count)
    return pa.table({"id": ids, "text": [f"row {i}" for i in ids]})


def history(uri, appends, compact_every=0, first=FEW_ROWS, appended=FEW_APPENDED):
    """Write one table with a BTREE and small appends. It may be compacted as it goes, but is never cleaned up."""
    table = lance.write_dataset(rows(0, first), uri)
    table.create_scalar_index("id", "BTREE")
    for i in range(int(appends)):
        if int(compact_every) and i and i % int(compact_every) == 0:
            table.optimize.compact_files()
            table.optimize.optimize_indices()
        table.insert(rows(first + i * appended, appended))


def documents(uri):
    """Write one table as a search application has it: text, labels and vectors, each indexed, and some deletes."""

    def some(start, count):
        dice, ids = random.Random(start), range(start, start + count)
        texts = [" ".join(f"word{int(dice.paretovariate(0.5)) % 5000}" for _ in range(30)) for _ in ids]
        vectors = pa.array([[dice.random() for _ in range(64)] for _ in ids], pa.list_(pa.float32(), 64))
        return pa.table({"id": ids, "text": texts, "label": [f"label{i % 9}" for i in ids], "vector": vectors})

    table = lance.write_dataset(some(0, 2000), uri)
    table.create_scalar_index("text", "INVERTED")
    table.create_scalar_index("label", "BITMAP")
    table.create_index("vector", "IVF_FLAT", num_partitions=1)
    for i in range(16):
        table.insert(some(2000 + 25 * i, 25))
        if i % 4 == 0:
            table.delete(f"id % 200 = {i}")


def fragments(uri, count):
    """Write one table with a BTREE, and a single append of so many tiny fragments."""
    history(uri, 0)
    lance.write_dataset(rows(FEW_ROWS, FEW_APPENDED * int(count)), uri, mode="append", max_rows_per_file=FEW_APPENDED)


def columns(uri, count):
    """Write one table with a BTREE, so many columns and twelve small appends."""

    def wide(start, length):
        narrow = rows(start, length)
        more = {f"c{i}": narrow["id"] for i in range(int(count) - narrow.num_columns)}
        return pa.table(dict(zip(narrow.column_names, narrow.columns, strict=True)) | more)

    table = lance.write_dataset(wide(0, FEW_ROWS), uri)
    table.create_scalar_index("id", "BTREE")
    for i in range(12):
        table.insert(wide(FEW_ROWS + i * FEW_APPENDED, FEW_APPENDED))


def make(uri, state):
    history(uri, APPENDS if state == "stale" else 0, first=ROWS, appended=APPENDED)


def loop(uri, count, command="run"):
    """Do with LanceDB what a command does, and print the seconds that it took, without the start of Python."""
    began, db = time.monotonic(), lancedb.connect(uri)
    for i in range(int(count)):
        db.open_table(f"t{i}").optimize(cleanup_older_than=timedelta(0) if command == "reclaim" else None)
    print(time.monotonic() - began)


def bare(uri, count, syncs="false"):
    """Only index the new rows, with pylance, and print the seconds likewise."""
    began = time.monotonic()
    for i in range(int(count)):
        lance.dataset(f"{uri}/t{i}.lance", storage_options={"local_fsync": syncs}).optimize.optimize_indices()
    print(time.monotonic() - began)


def check(uri, count, command="run", model=""):
    """Fail unless a command has done its work. Only the copies of a model that is named have to be compacted."""
    expected = lance.dataset(model).count_rows() if model else ROWS + APPENDS * APPENDED
    for i in range(int(count)):
        table = lance.dataset(f"{uri}/t{i}.lance")
        assert table.count_rows() == expected, f"t{i} has lost rows"
        assert not model or len(table.get_fragments()) <= MOST_FRAGMENTS, f"t{i} is not compacted"
        if command == "reclaim":
            assert len(table.versions()) <= MOST_VERSIONS, f"t{i} has old versions"
        else:
            indexed = {index.num_rows_indexed for index in table.describe_indices()}
            assert indexed == {expected}, f"t{i} has unindexed rows"


globals()[sys.argv[1]](*sys.argv[2:])
