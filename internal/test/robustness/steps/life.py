"""A table lives under a rule that is followed at all times, beside a twin that lancemaster never sees."""

import shutil
import time
from datetime import datetime

from robustness import require
from robustness.checks import retention, roots, rows, twins
from robustness.meter import stored
from robustness.model import Twin
from robustness.processes import wait
from robustness.steps import Trait, rules, step, writes
from robustness.table import Table

MAINTAINED = (0, 30)  # the tables of older releases of lancedb may only get cleanup
CURRENT = (0, 42)
RETENTION = {"keep-versions": "7d"}
MOST_EIGHTHS = 4  # of the rows, that are deleted to spend the space budget


def make_twin(table: Table) -> Twin:
    """From here on the application keeps one handle of each table, and no call may fail."""
    table.twin = Twin(shutil.copytree(table.path, table.aside / "twin.lance"), twins.parameters(table.path))
    table.write("open")
    return table.twin


@step(Trait.EVENT)
def keep(table: Table, *indexes: str) -> None:
    """Make the twin, and a rule that also compacts and cleans up."""
    twin = make_twin(table)
    asked = dict(index.partition(":")[::2] for index in indexes)
    for column in sorted(asked.keys() - twin.parameters.keys()):
        options = twins.QUICK_COSINE if column == "vector" else {}
        table.call("index", twin.path, handle="held", column=column, kind=asked[column].upper() or "IVF_PQ", **options)
    twin.indexed = {*asked, *twin.parameters}
    twin.chosen = asked.get("vector") == ""
    flags: dict[str, object] = {"lag": "10s", "index": ",".join(indexes), **RETENTION}
    flags |= {"metric": "cosine"} if twin.chosen else {}
    flags |= {"accept-client-bugs": True} if indexes and table.release < CURRENT else {}  # or new rows stay unindexed
    rules.rule(table, **flags)
    wait(lambda: twin.indexed - {index["columns"][0] for index in table.driver.show(table)["health"]["indexes"]})
    if twin.indexed - twin.parameters.keys():
        twin.head_start = max(stored(table.path) - stored(twin.path), 0)
    twin.work = twins.work(table)


@step(Trait.EVENT)
def pause(_: Table, milliseconds: int) -> None:
    time.sleep(milliseconds / 1000)


@step(Trait.EVENT)
def settle(table: Table, what: str = "tasks") -> None:
    """Wait for all maintenance that is due, or only for the "jobs" that have begun."""
    wait(lambda: pending(table) if what == "tasks" else table.driver.unfinished(table))


def pending(table: Table, space_excuses: bool = True) -> object:
    """Return the maintenance that is still to come, apart from cleanup."""
    twins.space(table)
    for task in table.driver.show(table)["next"] or []:
        require(not task.get("wrong") or table.release < MAINTAINED, "the table needs attention", task)
        waits = task.get("waits", "")
        # Some refusals for an old application come from the worker, and back off instead of being stuck.
        is_final = task.get("wrong") or task.get("why", {}).get("code") == "EXPOSES_BUG"
        refused = is_final and "upgrade the application" in waits
        lacks_space = "twice as large as" in waits
        table.untouched.budget_bound |= lacks_space
        held = task.get("stuck") or refused or (space_excuses and lacks_space)
        later = task["mutation"] == "CHECK" and datetime.fromisoformat(task["at"]).timestamp() > time.time() + 60
        if task["mutation"] != "CLEANUP" and not held and not later:
            return task
    return table.driver.unfinished(table)


@step(Trait.EVENT)
def compare(table: Table, handle: str = "held", recall: bool = True) -> None:
    """Query through the "held" handle or a "fresh" one."""
    twins.answers(table, handle.removeprefix("fresh"), recall)
    roots.refs(table)


@step(Trait.EVENT)
def outspend(table: Table) -> None:
    """Call for rewrites until one waits for space. Random deletes may overlap, or share one compaction."""
    for eighth in range(MOST_EIGHTHS):
        if not table.untouched.budget_bound:
            writes.delete_keys(table, *range(eighth, table.model.next_key, 8))
            settle(table)
    require(table.untouched.budget_bound, "the history proves nothing: no task has waited for the space budget")


@step(Trait.EVENT)
def rebuild(table: Table, column: str) -> None:
    table.call("index", table.untouched.path, handle="held", **table.model.recipes[column])
    table.driver.master("index", "create", table.name, column, "--replace", "--wait")


@step(Trait.EVENT)
def idle(table: Table) -> None:
    """Have the only writer idle past the retention."""
    expire(table, "held")
    behind = table.newest() > table.call("version", handle="held")
    require(
        behind or table.release < MAINTAINED or not table.untouched.indexed, "idling proves nothing: no job committed"
    )
    if table.stable:
        ids = [table.call("search", handle=handle, select=["id"], with_row_id=True) for handle in ("held", "")]
        require(ids[0].sort_by("id") == ids[1].sort_by("id"), "maintenance has changed stable row ids")


@step(Trait.EVENT)
def let_go(table: Table) -> None:
    """Let the last version of the application expire, too."""
    expire(table, "")
    table.write("refresh")
    rows.compare("wrong rows", table.call("scan"), table.model.rows)
    twins.end_of_epoch(table, maintained=table.release >= MAINTAINED)


def expire(table: Table, handle: str) -> None:
    """Let retention pass. The application pauses, as its calls might outlast so short a retention."""
    rules.rule(table, **{"keep-versions": "3s", "fresh-handles": not handle})
    wait(lambda: pending(table, False) or retention.needless(table, table.call("version", handle=handle)))
    rules.rule(table, **RETENTION, **{"fresh-handles": False})
    table.untouched.own_rewrites = 0
    settle(table, "jobs")


@step(Trait.EVENT)
def own_optimize(table: Table) -> None:
    twin = table.untouched
    recipes = table.model.recipes
    if "text" in twin.indexed and table.release < CURRENT:
        # The optimize of old releases breaks a text index that still has deleted rows, as the twin's does.
        table.call("index", twin.path, handle="held", **recipes.get("text", {"column": "text", "kind": "INVERTED"}))
    before = stored(table.path) - stored(twin.path)
    table.write("optimize")
    # It compacts only what is in the same index segments, so here it may rewrite a large fragment one run sooner.
    twin.own_rewrites = max(stored(table.path) - stored(twin.path) - before, 0)
    for column, recipe in recipes.items():
        if twins.parameters(twin.path)[column] != twin.parameters[column]:  # old releases reset those of HNSW
            table.write("index", **recipe)
