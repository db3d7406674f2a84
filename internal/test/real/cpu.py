"""Tables and baselines for the benchmarks of CPU time: cpu.py make|loop|check PATH."""

import sys
from datetime import timedelta
from pathlib import Path

ROWS, APPENDED = 300, 3
MOST_FRAGMENTS, MOST_VERSIONS = 4, 2


def make(uri, appends, compact_every="0"):
    """Write one table with a BTREE and many small appends. It may be compacted as it goes, but is never cleaned up."""
    import lance  # noqa: PLC0415 - the loop's Python has only lancedb
    import pyarrow as pa  # noqa: PLC0415

    def rows(start, count):
        ids = range(start, start + count)
        return pa.table({"id": ids, "text": [f"row {i}" for i in ids]})

    table = lance.write_dataset(rows(0, ROWS), uri)
    table.create_scalar_index("id", "BTREE")
    for i in range(int(appends)):
        if int(compact_every) and i and i % int(compact_every) == 0:
            table.optimize.compact_files()
            table.optimize.optimize_indices()
        table.insert(rows(ROWS + i * APPENDED, APPENDED))


def loop(folder, command):
    """Do with LanceDB what a command of lancemaster does."""
    import lancedb  # noqa: PLC0415

    db = lancedb.connect(folder)
    keep = timedelta(0) if command == "reclaim" else None
    for path in Path(folder).glob("*.lance"):
        db.open_table(path.stem).optimize(cleanup_older_than=keep)


def check(folder, command, appends):
    """Fail unless the command has done its work in each table."""
    import lance  # noqa: PLC0415

    for path in Path(folder).glob("*.lance"):
        table = lance.dataset(path)
        assert table.count_rows() == ROWS + int(appends) * APPENDED, f"{path} has lost rows"
        assert len(table.get_fragments()) <= MOST_FRAGMENTS, f"{path} is not compacted"
        if command == "reclaim":
            assert len(table.versions()) <= MOST_VERSIONS, f"{path} has old versions"
        else:
            assert table.describe_indices()[0].num_rows_indexed == table.count_rows(), f"{path} has unindexed rows"


{"make": make, "loop": loop, "check": check}[sys.argv[1]](*sys.argv[2:])
