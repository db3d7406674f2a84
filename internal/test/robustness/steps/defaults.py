"""A table lives under a rule that names its indexes and nothing else, beside a twin that gets none of them."""

import time

import lance

from robustness import Failed, require
from robustness.checks import defaults, roots
from robustness.checks.rows import rows_differ
from robustness.steps import Trait, life, rules, step
from robustness.table import Table

CONTROL = "a retention was noticed"


@step(Trait.EVENT)
def keep_defaults(table: Table, *indexes: str) -> None:
    """Make the twin and the rule, as `keep` does."""
    life.make_twin(table).files.update(table.files())
    rules.rule(table, index=",".join(indexes))


@step(Trait.EVENT)
def catch_up(table: Table) -> None:
    """Do all that is due, as a run from cron does."""
    table.driver.master("run", table.path.parent)


@step(Trait.FORK)
def far_clone(table: Table) -> None:
    """Clone the table into another database. That leaves no trace in the table, and no master sees it."""
    clones = table.untouched.clones
    path = table.aside / f"far{len(clones)}.lance"
    source = lance.dataset(table.path)
    source.shallow_clone(str(path), source.version)
    clones[path] = defaults.rows_in(path)


@step(Trait.EVENT)
def only_added(table: Table, handle: str = "held") -> None:
    """Check the promise of the default settings, through the "held" handle or a "fresh" one."""
    handle = handle.removeprefix("fresh")
    defaults.jobs(table)
    defaults.history(table)
    roots.refs(table)
    differ = rows_differ(table.call("scan", handle=handle), table.call("scan", table.untouched.path))
    require(not differ, "the rows are not the twin's", differ)
    defaults.distances(table, handle)


@step(Trait.EVENT)
def consent(table: Table) -> None:
    """Give the rule a retention, which each check must then notice. Otherwise the history has proved nothing."""
    rules.rule(table, **{"keep-versions": "1s", "fresh-handles": True})
    time.sleep(1)
    catch_up(table)
    for check in (defaults.jobs, defaults.files, defaults.history):
        try:
            check(table)
        except Failed:
            continue
        raise Failed("the history proves nothing", f"the check of {check.__name__} passes under a retention")
    table.untouched.files.clear()
    table.outcomes.append(CONTROL)
