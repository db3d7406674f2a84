"""The demo's LanceDB application, which knows nothing of lancemaster: `python3 app.py [RECORD]`.

It searches the table `tables/items`. With RECORD, it writes the times and the answers of its calls to that file.
"""

import json
import statistics
import sys
import time
from pathlib import Path

import lancedb
import numpy as np

items = lancedb.connect("tables").open_table("items")
queries = np.load("queries.npy")


def search(n: int) -> list[int]:
    """Find the items that are most like a query."""
    found = items.search(queries[n]).distance_type("cosine")
    return [row["id"] for row in found.select(["id", "_distance"]).limit(10).to_list()]


def filtered_search(n: int) -> list[int]:
    """Find them in one shop."""
    found = items.search(queries[n]).distance_type("cosine").where(f"shop = {n}")
    return [row["id"] for row in found.select(["id", "_distance"]).limit(10).to_list()]


def main() -> None:
    """Make each call once for each query, and print the median times."""
    record = {}
    medians = []
    for call in search, filtered_search:
        answers = []
        seconds = []
        for n in range(len(queries)):
            began = time.perf_counter()
            answers.append(call(n))
            seconds.append(time.perf_counter() - began)
        name = call.__name__.replace("_", " ")
        ms = statistics.median(seconds) * 1000
        record[name] = {"ms": ms, "answers": answers}
        medians.append(f"{name} {ms:.0f} ms")
    print(", ".join(medians))
    if len(sys.argv) > 1:
        Path(sys.argv[1]).write_text(json.dumps(record))


if __name__ == "__main__":
    main()
