"""Under default settings, a table only gains indexes. Its twin has none of ours, so its answers are those of a scan.

The table has all that a retention would act on. Its files and versions must stay, no row may move, and searches must
get a scan's distances. As a control, the last step, "consent", gives the rule a retention, and checks must then fail.
"""

import itertools
import math
import random
import statistics
from pathlib import Path

import lance

from robustness import Failed, reading, require, values
from robustness.checks.twins import NEIGHBOURS, TARGET
from robustness.table import Table, of_kind
from robustness.values import Row, rows_of

QUERIES = 20  # under each filter
ROUNDING = 1e-4  # of a distance in float32, and the bound by which applications tell a copy
ONLY_ADDING = {"CREATE", "REPLACE", "OPTIMIZE", "CHECK", "VERIFY"}
USED = "searches used our index"


def files(table: Table) -> None:
    """No file goes that the twin was made with, or that the application has written since."""
    twin = table.untouched
    gone = table.missing(twin.files)
    require(not gone, "files of the untouched table are gone", gone)
    written = of_kind(table.files(), "data", "deletion", "manifest")
    twin.files.update(path for path in written if "#" not in path)  # a write that is under way has such a name


def jobs(table: Table) -> None:
    kinds = {job["intent"]["mutation"] for job in table.driver.listed(table)}
    require(kinds <= ONLY_ADDING, "a job does more than to add", kinds - ONLY_ADDING)


def rows_in(path: Path, version: int | None = None) -> list[Row]:
    try:
        return rows_of(lance.dataset(path, version).to_table(list(Row._fields)))
    except reading.UNREADABLE as error:
        raise Failed("a version or a clone cannot be read", f"{path.name}, version {version}: {error}") from error


def states(path: Path) -> list[list[Row]]:
    """Return the rows of each version in their order, without the versions that change neither."""
    versions = (rows_in(path, number) for number in range(1, lance.dataset(path).version + 1))
    return [rows for rows, _ in itertools.groupby(versions)]


def history(table: Table) -> None:
    """Each version and clone reads, and no version of ours has moved a row.

    An upsert writes its rows in an order of its own, so after one only the number of states shows that.
    """
    twin = table.untouched
    ours, theirs = states(table.path), states(twin.path)
    require([*map(set, ours)] == [*map(set, theirs)], "the versions are not the twin's", (len(ours), len(theirs)))
    for number, (our_rows, their_rows) in enumerate(zip(ours, theirs, strict=True)):
        keys = [row.id for row in their_rows]
        require(our_rows == their_rows or keys != sorted(keys), "rows have changed their order", f"in state {number}")
    commits = filter(None, map(table.open().read_transaction, table.manifests()))
    require(
        not any(isinstance(commit.operation, lance.LanceOperation.Rewrite) for commit in commits), "rows have moved"
    )
    gone = table.missing(set().union(*map(table.files_of, table.manifests())))
    require(not gone, "an old version lacks files", gone)
    for clone, rows in twin.clones.items():
        require(rows_in(clone) == rows, "a clone has other rows", clone)


def distances(table: Table, handle: str) -> None:
    """Under any filter, a search has as many hits as a scan, its distances, and within the target its rows."""
    dice = random.Random(table.model.writes)
    rows = sorted(table.model.rows)
    dimension = table.open().schema.field("vector").type.list_size
    five = ", ".join(str(row.id) for row in dice.sample(rows, 5))
    for where in ("", "kind = 1", "id % 200 = 7", f"id >= {rows[-50].id}", f"id IN ({five})"):
        shares = []
        for row in dice.sample(rows, QUERIES):
            query = {"column": "vector", "near": values.vector(row, dimension).tolist(), "limit": NEIGHBOURS}
            query |= {"where": where} if where else {}
            shares.append(recall(table, query | {"handle": handle, "select": ["id"]}))
        require(statistics.fmean(shares) >= TARGET, "low recall", f"{statistics.fmean(shares):.2f} under {where!r}")
    if "ANNSubIndex" in table.call("search", handle=handle, plan=True, **query):
        table.outcomes.append(USED)


def recall(table: Table, query: dict[str, object]) -> float:
    ours, theirs = (table.call("search", path, **query).to_pydict() for path in (table.path, table.untouched.path))
    where = query.get("where")
    require(len(set(ours["id"])) == len(ours["id"]) == len(theirs["id"]), "a search has other hits than a scan", where)
    exact = dict(zip(theirs["id"], theirs["_distance"], strict=True))
    for key, distance in zip(ours["id"], ours["_distance"], strict=True):
        scanned = exact.get(key, max(distance, theirs["_distance"][-1]))  # a row that the scan lacks is no nearer
        is_exact = math.isfinite(distance) and math.isclose(distance, scanned, rel_tol=ROUNDING, abs_tol=ROUNDING)
        require(is_exact, "a distance is not that of a scan", f"{distance} instead of {scanned}, under {where!r}")
    return len(exact.keys() & set(ours["id"])) / len(exact)
