"""Plays steps on one table, and checks it after each."""

import importlib
import pkgutil
import traceback
from collections.abc import Sequence
from typing import NamedTuple

from robustness import Failed, require, steps
from robustness.checks import defaults, roots, twins
from robustness.model import Root, Write
from robustness.steps import Skip, Trait, only_if, perform, traits_of
from robustness.table import Table, of_kind

APPLICATION = Trait.WRITE | Trait.FORK

for module in pkgutil.iter_modules(steps.__path__):  # each registers its steps
    importlib.import_module(f"{steps.__name__}.{module.name}")


class Taken(NamedTuple):
    """A step, with the counters by which it writes the same rows on a twin."""

    line: str
    writes: int
    next_key: int


class History:
    def __init__(self, first: str, table: Table) -> None:
        self.table = table
        self.lines = [first]
        self.skipped: list[str] = []  # steps that did not apply, or whose stage never came
        self.taken: list[Taken] = []  # in the order of their effects, with the steps that fell into a job
        self.lineage: tuple[Taken, ...] = ()  # those of them that no restore or rollback has taken back
        self.lineages: dict[int, tuple[Taken, ...]] = {}  # by version
        self.failure: Failed | None = None
        self.failed_step: Taken | None = None
        table.log.append(first)
        table.driver.stages.on_stage = self.on_stage

    def signature(self) -> str:
        if not self.failure or not self.failed_step:
            return ""
        return f"{self.failure.symptom}, at {self.failed_step.line.split()[0]}"

    def play(self, lines: Sequence[str | Taken]) -> None:
        """Take steps until one breaks a promise."""
        table = self.table
        self.has_twin = any(str(line).startswith("keep") for line in lines)  # whose steps stand in for the checks
        for entry in lines:
            if isinstance(entry, Taken):
                line, table.model.writes, table.model.next_key = entry
            else:
                line = entry
            applies = self.attempt(line)
            if not line.startswith("during"):
                self.lines += [race.text for race in table.races if race.count <= 0] + [line] * applies
                self.skipped += [race.text for race in table.races if race.count > 0]
                table.races = []
                table.raced = []
            if self.failure:
                return

    def on_stage(self, words: list[str]) -> None:
        for race in self.table.races:
            race.count -= race.stage in words
            if race.stage in words and race.count == 0 and not self.failure:
                self.table.log.append(f"    at {' '.join(words)}:")
                self.table.raced.append(race.line.split()[0])
                self.table.outcomes.append(f"{self.table.raced[-1]} during a job")
                before = self.table.files()
                self.attempt(race.line)
                race.files = set(self.table.files()).difference(before)

    def attempt(self, line: str) -> bool:
        taken = Taken(line, self.table.model.writes, self.table.model.next_key)
        self.table.log.append(line)
        try:
            self.take(taken)
        except Skip:
            self.table.log.pop()
            self.skipped.append(line)
            return False
        except Exception as error:
            if not self.failure:  # of a step within this one
                unforeseen = Failed(f"the harness meets {type(error).__name__}", traceback.format_exc(-3))
                self.failure = error if isinstance(error, Failed) else unforeseen
                self.failed_step = taken
        return True

    def take(self, taken: Taken) -> None:
        table = self.table
        traits = traits_of(taken.line)
        if table.twin:  # jobs run at any time, so only its own steps compare it
            perform(table, *taken.line.split())
            twins.space(table)
            if table.twin.files:
                defaults.files(table)
            return
        incident = table.model.incident
        only_if(not incident or Trait.WHILE_DAMAGED in traits)
        only_if(not table.model.sync or Trait.WHILE_SYNCING in traits)
        only_if(table.is_local or Trait.LOCAL not in traits)
        main = Root(table.model.rows, table.model.schema)
        before = set(table.files())
        perform(table, *taken.line.split())
        after = set(table.files())
        model = table.model
        if not traits & APPLICATION or before - after:  # our jobs sync, and a crash does not undo a cleanup
            model.unsynced.clear()
        elif Trait.WRITE in traits and after != before:
            model.unsynced.append(Write(main, sorted(after - before)))
        if model.incident or (Trait.WRITE in traits and after != before and not taken.line.startswith("defer")):
            model.optimizable = False
        model.written |= model.rows
        is_missing = model.incident and table.missing(of_kind(model.incident.files, "manifest"))
        require(table.newest() >= model.version or is_missing, "a version number is free again", model.version)
        model.version = max(model.version, table.newest())
        changed = after != before or incident or Trait.FORK in traits
        if changed and not model.incident and not self.has_twin:
            table.log.append(f"    version {model.version}, {len(model.rows)} rows")
            roots.every_root(table)
            if Trait.OURS in traits:
                roots.writable(table)
        if not self.failure:
            self.follow(taken, main)

    def follow(self, taken: Taken, before: Root) -> None:
        """Note what a twin must do to get here. It deletes the rows that a repair has given up."""
        model = self.table.model
        name = taken.line.split()[0]
        target = model.restored if name == "restore" else 0
        if name in ("repair", "undo") and model.rows != before.rows:
            alike = {number for number, version in model.versions.items() if version.rows == model.rows}
            target = max(self.lineages.keys() & alike - {model.version}, default=0)
            if lost := sorted(before.rows - model.rows):
                taken = taken._replace(line=" ".join(["delete-keys", *(str(row.id) for row in lost)]))
        elif name == "repair" and (now := model.versions.get(model.version)):  # it may have given up builds alone
            alike = {n for n, then in model.versions.items() if (then.files, then.schema) == (now.files, now.schema)}
            target = max(self.lineages.keys() & alike - {model.version}, default=0)
        self.taken.append(taken)
        self.lineage = self.lineages.get(target, (*self.lineage, taken))
        self.lineages[model.version] = self.lineage
