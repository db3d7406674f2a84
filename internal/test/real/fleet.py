"""Many small tables for the benchmarks, t0, t1 and so on, and their baselines: fleet.py FUNCTION URI."""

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


def check(uri, count, command="run", appends=""):
    """Fail unless a command has done its work. Only the tables of a history, which name their appends, compact."""
    expected = FEW_ROWS + int(appends) * FEW_APPENDED if appends else ROWS + APPENDS * APPENDED
    for i in range(int(count)):
        table = lance.dataset(f"{uri}/t{i}.lance")
        assert table.count_rows() == expected, f"t{i} has lost rows"
        assert not appends or len(table.get_fragments()) <= MOST_FRAGMENTS, f"t{i} is not compacted"
        if command == "reclaim":
            assert len(table.versions()) <= MOST_VERSIONS, f"t{i} has old versions"
        else:
            (index,) = table.describe_indices()
            assert index.num_rows_indexed == expected, f"t{i} has unindexed rows"


globals()[sys.argv[1]](*sys.argv[2:])
