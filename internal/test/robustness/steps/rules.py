"""An operator changes the rule, has it followed, or kills a process. Any step can also fall into a job."""

from robustness import require
from robustness.checks import roots
from robustness.model import Race
from robustness.steps import Trait, jobs, only_if, step
from robustness.table import Table, release_of


@step(Trait.WHILE_DAMAGED | Trait.WHILE_SYNCING)
def during(table: Table, stage: str, count: int, *words: object, **options: object) -> None:
    """Stop the jobs of the next step for this one, at the count-th stage whose name has a word. "job" is in all."""
    # After a first write, this release may find rows twice until the job ends; see docs/reference/safety.md.
    only_if(not (table.races and table.stable and release_of(table.lance) < (10,)))
    line = " ".join([*map(str, words), *(f"{key}={value}" for key, value in options.items())])
    table.races.append(Race(stage, count, line, f"during {stage} {count} {line}"))


@step(Trait.WHILE_DAMAGED)
def kill(table: Table, victim: str) -> None:
    """Send SIGKILL to the engine, or to the master and its worker."""
    table.driver.kill(victim)


@step(Trait.EVENT)
def rule(table: Table, **flags: object) -> None:
    only_if(table.driver.master)
    table.driver.keep(table, **flags)
    note_protected(table)


def note_protected(table: Table) -> None:
    """Each half-done copy backdates the commits by a day, so none is 30 days old."""
    model = table.model
    model.protected = set()
    if "cleanup" in model.rule.get("never", "") or model.rule.get("keep-versions") == "30d":
        for number, manifest in table.manifests().items():
            model.protected |= {manifest, *table.files_of(number)}
        model.protected.difference_update(table.missing(model.protected))


@step(Trait.OURS)
def run(table: Table) -> None:
    """Do the maintenance that is due under the rule."""
    only_if(table.driver.master)
    forbidden = table.model.rule.get("never", "").upper()
    note_protected(table)
    for result in table.driver.run(table):
        is_stopped = result["outcome"] == "stopped" or "may not go on" in result["message"]  # as when its hours end
        if not is_stopped and not waits_for_a_backfill(table, result["message"]):
            jobs.orderly(table, result)
        require(result["mutation"] not in forbidden, "a job runs that the rule forbids", result["mutation"])
    gone = table.missing(table.model.protected)
    require(not gone, "files are gone that the rule in force protects", gone)
    roots.indexes(table, set(table.model.indexed))


def waits_for_a_backfill(table: Table, message: str) -> bool:
    """A rule takes an added column for the start of a job that cannot retry, and waits for its pause."""
    return "a commit could fail its next statement" in message and any("add-column" in line for line in table.log)
