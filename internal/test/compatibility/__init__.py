"""Measures what our jobs do to applications on each release of LanceDB.

Each release for Python runs as an application, and so do the Node clients whose Lance none of those has. Of the other
Node clients, only the row in the table of releases is measured. The tables have about 500 rows in three fragments with
deleted rows. The probes filter (AND, OR, NOT, IN, ranges and NULLs, with limits and offsets, on up to three indexes),
count, search vectors and text with prefilters, compare distances and distance ranges, write in every way, and optimize.

A fault is a probe that is right on an untouched twin of the table, and wrong after the job. For a build, that twin has
no index, or for a text search the application's own. For maintenance, it has the application's own index and unindexed
rows. A second twin gets the application's own create_index or optimize(). Two faults of maintenance do not count if the
second twin has them too: right rows with distances of another scale, and whatever needs the application's optimize().

If a release cannot build a type itself, our index stands in. If that is unsafe, so is every job that rewrites it.
Compaction by binary copy is tried on tables without indexes and deleted rows. Compaction of unindexed fragments is
tried where a whole compaction is unsafe.

To save time, several features are first tried on one table, and one by one only if that fails. Maintenance is tried
with other column types and parameters only if their build fails. What a newer release rules out is not tried on older
releases, except the plain build and shared faults. Whether a vector search misses rows depends on the training, so such
a finding stays until pylance changes, or until it is removed from the release's file in measured/.

`make compatibility ONLY=regexp` measures some cases again, such as ONLY='0.36.0 BTREE', and keeps the rest. These
groups of cases have names. In all but the first, any harm fails the run:

searches: The release and the worker's Lance search the same index of 400 random rows, for each vector type and element
    type. It is a fault if the release's recall is over 0.15 lower, or if its mean error of a distance is higher by over
    a quarter of the tenth exact distance.
guards: With the finished table of findings, the worker maintains each release's own indexes.
races: Every client writes through a handle that was opened before a compaction. Clients that retry also write during
    a compaction, and then run the probes.
repair, undo: These jobs run with their guards, on tables with the Python clients' own indexes.
plans: Each client sends the same queries to a table without indexes, with them, and with new rows. The plan reader must
    find the right table, metric, limit, filter and index, and must leak no filter value.
"""

import os

os.environ |= {"LANCE_LOG": "error", "LANCEDB_LOG": "error", "RUST_BACKTRACE": "0"}
os.environ["OPENBLAS_NUM_THREADS"] = "1"  # its idle threads spin
