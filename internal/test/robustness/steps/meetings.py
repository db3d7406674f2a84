"""Our jobs are asked for beside a batch job, where they may have to wait, and again after it, where they may not."""

from collections.abc import Callable

from robustness import present, require
from robustness.model import Result, Undoable
from robustness.processes import wait
from robustness.steps import Trait, only_if, step
from robustness.table import Table

HARMLESS = ("build", "optimize")  # so they go on under a hold
WAITING = ("TABLE_BUSY", "TABLE_HELD", "waiting for a writer")  # two reasons, and the progress of a running job


def build(table: Table) -> list[Result]:
    result = table.driver.build(table, "text", "INVERTED", {})
    table.model.undoable.append(Undoable(result, "text"))
    return [result]


def optimize(table: Table) -> list[Result]:
    """An old LanceDB has made the table, and nothing shows yet that only an engine writes it now."""
    table.driver.master("keep", table.name, "--accept-client-bugs", "--never=optimize,replace,check,verify")
    try:
        return [table.driver.maintain(table, "optimize")]
    finally:
        table.driver.master("rule", "remove", table.name)


def undo(table: Table) -> list[Result]:
    built = next((job for job in table.model.undoable if job.column), None)
    return [table.driver.undo(table, present(built, "build to undo").result)]


def repair(table: Table) -> list[Result]:
    results = table.driver.jobs(table, "repair", table.name, "--yes")
    if results[-1]["mutation"] == "REPAIR" and results[-1]["outcome"] == "done":
        table.model.incident = None
    return results


def rule(table: Table) -> list[Result]:
    """Have a rule until its compaction has ended, or says that it waits."""

    results: list[Result] = []

    def missing() -> str:
        for job in table.driver.listed(table):
            is_new = job["intent"]["mutation"] == "COMPACT" and job["job_id"] > table.last_job
            if is_new and (waits(job) or job["state"] not in ("PENDING", "RUNNING")):
                results.append({"message": str(job)})
        for task in table.driver.show(table)["next"] or [] if table.hold else []:  # no job is ordered for it
            if task["mutation"] == "COMPACT" and waits(task):
                results.append({"message": str(task)})
        return "" if results else "the rule has not tried to compact"

    table.driver.master("keep", table.name, "--lag=10s", "--keep-versions=7d", "--never=optimize,check,verify")
    try:
        wait(missing, 0.3)
    finally:
        table.driver.master("rule", "remove", table.name)
    return results + table.driver.results(table)


ORDERS: dict[str, Callable[[Table], list[Result]]] = {
    "build": build,
    "optimize": optimize,
    "compact": lambda table: [table.driver.maintain(table, "compact")],
    "cleanup": lambda table: [table.driver.clean_up(table)],
    "erase": lambda table: table.driver.reclaim(table, "--erase"),
    "undo": undo,
    "repair": repair,
    "rule": rule,
}


def waits(result: Result) -> bool:
    return any(words in str(result) for words in WAITING)


@step(Trait.OURS | Trait.WHILE_DAMAGED)
def meet(table: Table, job: str, expected: str = "") -> None:
    """Ask for a job as a person does. It must change the table or wait, and with "lands" it must be done by now."""
    require(job in ORDERS, f"there is no job {job}", list(ORDERS))
    only_if(expected != "lands" or f"{job} landed" not in table.outcomes)
    before = table.manifests().keys(), set(table.files())
    results = ORDERS[job](table)
    changed = table.manifests().keys() != before[0] or bool(table.missing(before[1]))
    waited = any(map(waits, results))
    said = "; ".join(result["message"] for result in results)
    require(all(result.get("outcome") != "failed" for result in results), f"{job} fails", said)
    if expected == "lands" or job in HARMLESS:
        require(changed and not waited, f"{job} does not land", said)
    elif table.hold:
        require(not changed, f"{job} changes a table that is held", said)
    require(changed or waited, f"{job} neither lands nor waits, so it proves nothing", said)
    table.outcomes.append(f"{job} {'waited' if waited else 'landed'}")
