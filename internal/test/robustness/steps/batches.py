"""A batch engine changes the table, and our jobs fall into its statements."""

import contextlib
import shutil
import time

from lance import LanceOperation

from engine.safety import rhythm
from robustness import Failed, batch, present, reading, require, values
from robustness.checks.rows import compare, rows_differ
from robustness.client import Client
from robustness.model import Effect, Running
from robustness.steps import Trait, rules, step
from robustness.table import Table, of_kind

# Before the first file, after the first data or deletion file, and after a deletion file for each fragment.
PHASES = ("computing", "written", "deleted")
STRIDE = 7  # a statement changes one of so many rows, and so some of each fragment
NEW_ROWS = 20
VECTOR_SIZE = ("field", "vector.arrow.fixed-size-list.size")  # which a backfill of Spark adds
LEAST_BATCHES = 5
MOST_BATCHES = 12
LEAST_COMPACTIONS = 2
LONGEST_FIRST_PAUSE = 0.6 * rhythm.STOPPED  # until pauses recur, a longer silence is taken for the writer's end


def effect_of(table: Table, kind: str) -> Effect:
    """Return the arguments of a statement, and what the table must hold after it."""
    model = table.model
    remainder = model.next_write() % STRIDE
    where = f"id % {STRIDE} = {remainder}"
    chosen = model.rows_in(range(remainder, model.next_key, STRIDE))
    require(chosen, "the statement would change no row")
    others = model.rows - chosen
    if kind == "insert":
        rows = model.new_rows(NEW_ROWS)
        return Effect(kind, {"rows": table.arrow(rows)}, model.rows.union(rows), model.schema)
    if kind == "update":
        updated = [row._replace(note=model.writes) for row in chosen]
        return Effect(kind, {"where": where, "note": model.writes}, others.union(updated), model.schema)
    if kind == "merge":
        rows = model.make_rows(sorted(row.id for row in chosen)) + model.new_rows(NEW_ROWS)
        return Effect(kind, {"rows": table.arrow(rows)}, others.union(rows), model.schema)
    if kind == "delete":
        return Effect(kind, {"where": where}, others, model.schema)
    require(kind == "backfill", f"there is no statement {kind}")
    column = f"{values.EXTRA}{model.writes}"
    return Effect(kind, {"column": column}, model.rows, model.schema | {("column", column): "int64"})


def acknowledge(table: Table, effect: Effect) -> None:
    table.model.rewrite(effect.kind, effect.rows)
    noted = {key: value for key, value in reading.schema(table.open()).items() if key == VECTOR_SIZE}
    table.model.schema = effect.schema | noted
    table.outcomes.append(f"{effect.kind} statement done")


def complete(table: Table, client: Client, kind: str) -> None:
    effect = effect_of(table, kind)
    client.call(kind, table.uri, **effect.arguments)
    acknowledge(table, effect)
    table.record_version()


@step(Trait.WRITE)
def statement(table: Table, engine: str, kind: str) -> None:
    """Run an insert, update, merge, delete or backfill of spark, daft or ray, without a stop."""
    with table.engines.borrow(engine) as client:
        complete(table, client, kind)


@step(Trait.EVENT)
def start(table: Table, engine: str, kind: str, phase: str, after: str = "") -> None:
    """Start a statement, and stop it in a phase until the step finish. It may come right `after` another kind."""
    require(phase in PHASES, f"there is no phase {phase}", PHASES)
    require(not table.statement, "another statement is under way")
    ending = table.running.enter_context(contextlib.ExitStack())
    client = ending.enter_context(table.engines.borrow(engine))
    if after:
        complete(table, client, after)
    effect = effect_of(table, kind)
    twin = shutil.copytree(table.path, table.aside / f"twin{table.model.writes}/t.lance")
    before = set(table.files())
    ds = table.open()

    def written(*kinds: str) -> list[str]:
        return of_kind(set(table.files()) - before, *kinds)

    def is_in_phase() -> bool:
        if phase == "deleted":
            return len(written("deletion")) == len(ds.get_fragments())
        return bool(written("data", "deletion")) == (phase == "written")

    staged = ending.enter_context(batch.Statement(client, kind, table.uri, effect.arguments))
    table.statement = Running(effect, twin, staged, ending)
    require(staged.advance(is_in_phase), "the statement has ended before its phase", staged.error)
    require(table.newest() == ds.version, "the statement has committed before its phase")
    table.log += [f"    uncommitted: {file}" for file in sorted(written("data", "deletion"))]


@step(Trait.WRITE | Trait.WHILE_DAMAGED)
def finish(table: Table, expected: str = "") -> None:
    """Let the statement end, and run it on a twin that no job has met.

    With "harmed" it must fail. With "late" it must leave rows that it has deleted, until the step apply-late.
    """
    effect, twin, staged, ending = present(table.statement, "statement under way")
    table.statement = None
    with ending:
        error = staged.finish()
        staged.client.call(effect.kind, twin, **effect.arguments)
    if expected == "harmed":
        require(error, "the control is not harmed, so the staging proves nothing")
        table.log.append(f"    {error[:300]}")
        table.outcomes.append("control harmed")
        return
    require(not error, "a statement fails that works on the twin", error)
    if expected == "late":
        compare("the twin has other rows", table.call("scan", twin), effect.rows)
        table.model.undeleted = frozenset(values.rows_of(table.call("scan"))) - effect.rows
        require(table.model.undeleted, "the control is not harmed, so the staging proves nothing")
        acknowledge(table, effect._replace(rows=effect.rows | table.model.undeleted))
        return
    difference = rows_differ(table.call("scan"), table.call("scan", twin))
    require(not difference, "a statement has another result than on the twin", difference)
    acknowledge(table, effect)


@step(Trait.WHILE_DAMAGED)
def take_hold(table: Table, by: str = "uri") -> None:
    """Run a command under `lancemaster hold` until the step end-hold. By "name", the lease is in the journal."""
    words = [table.name, f"--addr={table.driver.master.address}"] if by == "name" else [table.uri]
    table.hold = table.running.enter_context(contextlib.ExitStack())
    table.hold_id = table.hold.enter_context(batch.hold(*words, log=table.aside / "hold.log"))


@step(Trait.WHILE_DAMAGED)
def end_hold(table: Table) -> None:
    present(table.hold, "hold").close()
    table.hold = None


@step(Trait.WRITE)
def batches(table: Table, busy: int, pause: int, **flags: object) -> None:
    """Have Spark merge and delete for some seconds, and then pause, until a rule has compacted in several pauses.

    Each pause grows with the time that the statements have really taken. The rule comes after the first of them.
    """
    with batch.engine("spark") as client:  # the shared one would keep no rhythm
        client.call("sql", table.uri, statement="SELECT 1")
        for number in range(MOST_BATCHES):
            began = time.monotonic()
            for kind in ("merge", "delete"):
                effect = effect_of(table, kind)
                error = batch.slowly(client, kind, table.uri, effect.arguments, busy / 2)
                require(not error, "a statement dies beside a rule", error)
                acknowledge(table, effect)
            took = time.monotonic() - began
            table.log.append(f"    a batch of {took:.0f} s")
            if not number:
                rules.rule(table, **flags)
            if number >= LEAST_BATCHES - 1 and compactions(table) >= LEAST_COMPACTIONS:
                return
            silence = pause * took / busy
            time.sleep(silence if number >= rhythm.RECURRING else min(silence, LONGEST_FIRST_PAUSE))
    raise Failed("the table is not compacted in the pauses", table.driver.show(table)["next"])


def compactions(table: Table) -> int:
    ds = table.open()
    return sum(isinstance(reading.operation(ds, number), LanceOperation.Rewrite) for number in table.manifests())
