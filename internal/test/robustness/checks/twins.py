"""A maintained table is no worse off than its untouched twin.

Rows, filters and text hits must be those of the twin, and indexes must keep their parameters and their recall. The
table must stay within its space budget. After the retention it must be the smaller one, apart from the orphans of a
cancelled compaction.
"""

import contextlib
import random
from datetime import datetime
from pathlib import Path

import lance
import numpy as np
import pyarrow as pa

from engine.indexes.stop_words import SHORT_LIST
from robustness import require
from robustness.meter import Truth, stored
from robustness.table import Table, of_kind

SPACE_FLOOR = 100e6  # maintenance may add as many bytes as the twin takes, or so many
NEIGHBOURS = 10
RECALL_SLACK = 0.1
TARGET = 0.95 - 0.04  # of an index that the worker chooses, less the sampling error of 200 neighbours
QUICK_COSINE = {"metric": "cosine", "num_partitions": 2, "max_iterations": 3, "sample_rate": 8}


def hits(table: Table, limit: int = 10**6, **query: object) -> list[list[int]]:
    """Return the keys that a query finds in the table, and in its twin."""
    found = [
        table.call("search", path, select=["id"], limit=limit, **query) for path in (table.path, table.untouched.path)
    ]
    return [sorted(answer["id"].to_pylist()) for answer in found]


def answers(table: Table, handle: str, with_recall: bool) -> None:
    """All rows are always read through both handles."""
    twin = table.untouched
    rows = table.call("scan", twin.path).sort_by("id")
    for each in ("held", ""):
        require(table.call("scan", handle=each).sort_by("id") == rows, "the rows are not the twin's", each)
    dice = random.Random(table.model.writes)
    for where in (f"id >= {table.model.next_key - 300}", f"id = {dice.randrange(table.model.next_key)}", "kind = 1"):
        ours, theirs = hits(table, handle=handle, where=where)
        require(ours == theirs, "a filter has other hits than on the twin", f"{where}: {len(ours)}, {len(theirs)}")
    if "text" in twin.indexed:
        text_hits(table, handle)
    if with_recall and "vector" in twin.indexed:
        recall(table, handle, rows, [*dice.sample(range(len(rows)), 10), *range(-10, 0)])
    now = parameters(table.path)
    kept = now.keys() == twin.indexed and now | twin.parameters == now
    require(kept, "the indexes have changed", f"from {twin.parameters} to {now}")


def text_hits(table: Table, handle: str) -> None:
    """Some releases miss phrases in unindexed rows. So more hits than on the twin are fine, if they are right."""
    recipe = table.model.recipes.get("text", {})
    for query in ["owl"] + ['"red fox"'] * ("with_position" in recipe) + ["北京"] * ("icu" in recipe.values()):
        ours, theirs = hits(table, handle=handle, column="text", near=query)
        truth = set(hits(table, where="text LIKE '%{}%'".format(query.strip('"')))[1])
        right = theirs and len(ours) == len(set(ours)) and truth & set(theirs) <= set(ours) <= truth | set(theirs)
        require(right, "wrong hits of a text search", f"{query}: {len(ours)}, {len(theirs)} on the twin")


def recall(table: Table, handle: str, rows: pa.Table, queries: list[int]) -> None:
    points = rows["vector"].combine_chunks().flatten().to_numpy().reshape(len(rows), -1)
    truth = Truth(points, points[queries], "cosine", NEIGHBOURS)
    shares = []
    for number, point in enumerate(points[queries]):
        query = {"handle": handle, "column": "vector", "near": point.tolist(), "distance_type": "cosine"}
        found = hits(table, NEIGHBOURS, **query) + hits(table, NEIGHBOURS, **query, refine_factor=5)
        require(all(len(set(keys)) == NEIGHBOURS for keys in found), "a vector search has too few hits", found)
        shares.append([truth.recall(number, np.searchsorted(rows["id"], keys)) for keys in found])
    plain, twin_plain, refined, twin_refined = np.mean(shares, axis=0).round(3)
    detail = f"{plain}, refined {refined}; the twin's {twin_plain} and {twin_refined}"
    table.log.append(f"    recall {detail}")
    require(
        refined >= twin_refined - RECALL_SLACK and (plain >= TARGET or not table.untouched.chosen), "low recall", detail
    )


def space(table: Table, spared: int = 0) -> float:
    """Return the table's size over its twin's."""
    ours = stored(table.path) - table.untouched.own_rewrites - spared
    theirs = stored(table.untouched.path) + table.untouched.head_start
    require(ours - theirs <= max(theirs, SPACE_FLOOR), "the table takes too much space", f"{ours}, its twin {theirs}")
    return ours / theirs


def interrupted(table: Table) -> int:
    """Return the size of the orphans that cancelled compactions were writing. They outlast the retention by days."""
    runs = [
        [datetime.fromisoformat(attempt[end]).timestamp() for end in ("started_at", "ended_at")]
        for job in table.driver.listed(table, "--state=not_committed")
        if job["intent"]["mutation"] == "COMPACT" and "cancelled" in job
        for attempt in job.get("attempts", [])[-1:]
    ]
    size = 0
    for file in set(of_kind(table.files(), "data")).difference(*map(table.files_of, table.manifests())):
        with contextlib.suppress(FileNotFoundError):
            found = (table.path / file).stat()
            size += found.st_size if any(start <= found.st_mtime <= end for start, end in runs) else 0
    return size


def work(table: Table) -> dict[str, int]:
    days = table.driver.show(table).get("done", {}).get("days") or []
    keys = ("rows_indexed", "fragments_rewritten", "bytes_freed", "bytes_wasted")
    return {key: sum(day[key] for day in days) for key in keys}


def end_of_epoch(table: Table, maintained: bool) -> None:
    twin = table.untouched
    # A type that the application has named is kept whatever its recall, and the table says so.
    problems = [text for text in table.driver.show(table)["problems"] or [] if twin.chosen or "recall 0." not in text]
    require(not (maintained and problems), "nothing is left to do, but the table has problems", problems)
    done = work(table)
    share = space(table, spared=interrupted(table))
    table.log.append(f"    {share:.2f} of the twin's space; {done}")
    require(share < 1 or table.model.tags or table.model.forks, "after retention the twin is smaller", share)
    due = {"rows_indexed": maintained and twin.indexed, "fragments_rewritten": maintained, "bytes_freed": True}
    for key in filter(due.get, done):
        require(done[key] > twin.work[key], f"the epoch proves nothing: no {key}")
    twin.work = done


def parameters(table: Path) -> dict[str, list]:
    """Return the distinct parameters of the segments on each column. They come from the index files."""
    ds = lance.dataset(table)
    found: dict[str, list] = {}
    for index in ds.describe_indices():
        distinct = found.setdefault(index.field_names[0], [])
        statistics = ds.stats.index_stats(index.name)
        for segment in statistics["indices"]:
            inner = segment.get("sub_index", {})
            values = {"type": statistics["index_type"], "metric": segment.get("metric_type")}
            values |= segment.get("params", {}) | inner.get("params", {})
            values |= {key: inner.get(key) for key in ("nbits", "num_bits", "num_sub_vectors")}
            if values.get("custom_stop_words") == SHORT_LIST.split():  # what an older Lance has without a list
                values["custom_stop_words"] = None
            if values not in distinct:
                distinct.append(values)
    return found
