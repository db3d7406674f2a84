"""One random history on two copies of a table: one under a rule, and its twin, which lancemaster never sees."""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from random import Random, uniform
from typing import Any

import lance

import retention
from processes import Failed, wait
from scenarios import CURRENT, MAINTAINED, RETRIES_DELETES, RIGHT_FILTERS, Scenario, Version

ROUNDS, WRITES = 4, 30  # in an epoch, and in a round
SPACE_FLOOR = 100e6  # maintenance may add as many bytes as the twin takes, or so many
LEFTOVERS = 0.45 * SPACE_FLOOR  # from half of that on compactions wait; the worker estimates their size
MOST_EIGHTHS = 4  # of the rows, that are deleted to spend that space
RECALL_SLACK = 0.1
TARGET, TARGET_SLACK = 0.95, 0.04  # of an index that the worker chooses; the slack is for 200 neighbours


class Outraced(Failed):
    """A compaction has lost its commit to a write, and left so much that the next one rightly waits for days."""


@dataclass
class History:
    scenario: Scenario
    version: Version
    dice: Random
    kept: Path
    twin: Path
    master: Callable[..., str]
    app: Callable[..., Any]
    pause: float  # the most seconds after a write

    def __post_init__(self) -> None:
        self.name = f"local/{self.kept.stem}"
        self.next_id = self.revision = 0
        self.references: list[dict[str, str]] = []
        self.peak = 0.0
        self.budget_bound = False  # a task has waited for space
        self.recall = ""
        self.own_rewrites = 0  # bytes that the application's optimize added here and not to the twin, until they expire

    def run(self, epochs: int) -> str:
        """Play the history, and return a line of what was measured."""
        self.create()
        for _ in range(epochs):
            before = self.work()
            events = {event: self.dice.randrange(1, ROUNDS) for event in self.scenario.events}
            for turn in range(ROUNDS):
                last = turn == ROUNDS - 1
                if last:
                    self.outspend()
                if last or self.scenario.calm:  # so that a compaction comes after the last write
                    self.master("keep", self.name, "--never=compact")
                if self.scenario.calm:
                    wait(self.unfinished)
                for _ in range(WRITES):
                    self.write()
                    self.space()
                    time.sleep(uniform(0, self.pause))
                if self.scenario.calm and not last:
                    self.master("keep", self.name, "--never=")
                self.compare(fresh=turn % 2 == 1, recall=last)  # while jobs run
                wait(self.pending)
                for event, when in events.items():
                    if when == turn:
                        self.happen(event)
            behind = self.idle()
            rest = self.release()
            self.compare(fresh=True)
            self.check_work(before)
            self.own_optimize()
            self.compare(fresh=False)
        space = f"space {self.peak:.2f} of the twin's at most, {rest:.2f} after retention"
        return f"{space}; idled {behind} versions behind; {self.recall}{self.work()}"

    def create(self) -> None:
        self.app("create", self.twin, stable_ids=self.scenario.stable_ids, **self.new_rows(self.scenario.rows))
        if lance.dataset(self.twin).has_stable_row_ids != self.scenario.stable_ids:
            raise Failed("the table has the wrong kind of row ids")
        if self.scenario.blobs and not any(self.twin.rglob("*.blob")):
            raise Failed("the table has no blob files")
        for column, options in self.scenario.indexes.items():
            self.app("index", self.twin, column=column, **options)
        shutil.copytree(self.twin, self.kept)
        self.app("version", self.kept)  # opens the handle before any maintenance
        self.parameters = parameters(self.twin)
        asked = dict(index.partition(":")[::2] for index in self.scenario.asked)
        for column in sorted(asked.keys() - self.scenario.indexes.keys()):
            options = {"index_type": asked[column].upper()} if asked[column] and column != "text" else {}
            self.app("index", self.twin, column=column, **options)
        self.indexed = {*asked, *self.scenario.indexes}
        self.chosen = asked.get("vector") == ""
        rule = [f"--index={index}" for index in self.scenario.asked] + ["--metric=cosine"] * self.chosen
        self.master("keep", self.name, "--lag=10s", *rule)
        wait(self.unbuilt)
        # An index that the rule built can be larger than the application's, which is no cost of maintenance.
        self.head_start = max(stored(self.kept) - stored(self.twin), 0) if self.indexed - self.parameters.keys() else 0

    def unbuilt(self) -> str:
        built = {column for index in self.show()["health"]["indexes"] for column in index["columns"]}
        return ", ".join(f"{column} has no index" for column in self.indexed - built)

    def new_rows(self, count: int) -> dict[str, Any]:
        self.next_id += count
        self.revision += 1
        ids = list(range(self.next_id - count, self.next_id))
        return {
            "ids": ids,
            "revision": self.revision,
            "dimension": self.scenario.dimension,
            "blobs": self.scenario.blobs,
        }

    def both(self, method: str, **arguments: Any) -> tuple[Any, Any]:
        return self.app(method, self.twin, **arguments), self.app(method, self.kept, **arguments)

    def write(self) -> None:
        method, count = self.dice.choice(self.scenario.writes)
        # Half are recent rows, which are in the newest fragments and index segments.
        start = self.dice.randrange(self.dice.choice([0, self.next_id - 200]), self.next_id - count)
        if method == "delete":
            self.delete(f"id >= {start} AND id < {start + count}")
        else:
            new = self.new_rows(count)
            if method == "upsert":
                new["ids"] += range(start, start + count)
            self.both(method, **new)

    def delete(self, where: str) -> None:
        """An old client must refresh its handle after any other program's compaction, as after a cron job's."""
        self.app("delete", self.twin, where=where)
        try:
            self.app("delete", self.kept, where=where)
        except Failed as failure:
            if self.version >= RETRIES_DELETES or "operation: Rewrite" not in str(failure):
                raise
            self.app("refresh", self.kept)
            self.app("delete", self.kept, where=where)

    def outspend(self) -> None:
        """Call for rewrites until one waits for space. Random deletes may overlap, or share one compaction."""
        eighths = 0
        while self.scenario.outspends and not self.budget_bound:
            if eighths == MOST_EIGHTHS:
                raise Failed("the history proves nothing: no task has waited for the space budget")
            self.both("delete", where=f"id % 8 = {eighths}")
            eighths += 1
            wait(self.pending)

    def happen(self, event: str) -> None:
        if event == "replace":
            for column, options in self.scenario.indexes.items():
                if column == "id" and self.version < RIGHT_FILTERS:
                    continue  # lancemaster builds no BTREE for such a reader
                self.app("index", self.twin, column=column, **options)
                self.master("index", "create", self.name, column, "--replace", "--wait")
        else:
            name = f"{self.kept.stem}-{event}{len(self.references)}"
            self.both(event, name=name)
            self.references.append({event: name})

    def own_optimize(self) -> None:
        """Have the application optimize what lancemaster left. Jobs pause: Lance does not retry if it loses to one."""
        self.master("keep", self.name, "--never=optimize,replace,compact")
        self.both("append", **self.new_rows(5))
        if "text" in self.indexed and self.version < CURRENT:
            # The optimize of old versions breaks a text index that still has deleted rows, as the twin's does.
            self.app("index", self.twin, column="text", **self.scenario.indexes.get("text", {}))
        before = stored(self.kept) - stored(self.twin)
        self.both("optimize")
        # It compacts only what is in the same index segments, so here it may rewrite a large fragment one run sooner.
        self.own_rewrites = max(stored(self.kept) - stored(self.twin) - before, 0)
        now = parameters(self.twin)
        for column, options in self.scenario.indexes.items():
            if now[column] != self.parameters[column]:  # the optimize of old versions resets HNSW parameters
                self.both("index", column=column, **options)
        self.master("keep", self.name, "--never=")

    def show(self) -> dict[str, Any]:
        return json.loads(self.master("table", "show", self.name))

    def pending(self, space_excuses: bool = True) -> str:
        """Name the maintenance that is still to come, apart from cleanup."""
        self.space()
        for task in self.show()["next"] or []:
            if task.get("wrong") and self.version >= MAINTAINED:
                raise Failed(f"the table needs attention: {task}")
            waits = task.get("waits", "")
            if "compactions that lost" in waits:
                self.check_leftovers()
                raise Outraced(waits)
            # Some refusals for an old application come from the worker, and back off instead of being stuck.
            refused = task.get("wrong") and "upgrade the application" in waits
            lacks_space = "unmaintained size" in waits
            self.budget_bound |= lacks_space
            held = task.get("stuck") or refused or (space_excuses and lacks_space)
            later = task["mutation"] == "CHECK" and datetime.fromisoformat(task["at"]).timestamp() > time.time() + 60
            if task["mutation"] != "CLEANUP" and not held and not later:
                return str(task)
        return self.unfinished()

    def check_leftovers(self) -> None:
        """The files for which a compaction waits must be there, and the rows as on the twin."""
        if (left := unnamed(self.kept)) < LEFTOVERS:
            raise Failed(f"a compaction waits for the files of lost commits, which take only {left / 1e6:.0f} MB")
        self.compare(fresh=False)

    def unfinished(self) -> str:
        jobs = json.loads(self.master("job", "list", "--table", self.name, "--state", "pending,running"))["jobs"]
        return str(jobs or "")

    def idle(self) -> int:
        """Have the only writer idle past the retention, and go on. Return by how many versions it fell behind."""
        self.both("append", **self.new_rows(1))
        self.master("keep", self.name, "--never=")
        self.expire(fresh_handles=False)
        behind = self.app("version", self.kept, fresh=True) - self.app("version", self.kept)
        if self.version >= MAINTAINED and self.indexed and not behind:
            raise Failed("idling proves nothing: no job has committed since the last write")
        if self.scenario.stable_ids and self.app("row_ids", self.kept) != self.app("row_ids", self.kept, fresh=True):
            raise Failed("maintenance has changed stable row ids")
        self.compare(fresh=False)
        self.write()
        return behind

    def release(self) -> float:
        """Let the last version of the application go, too. Return the share of the twin's space that remains."""
        self.expire(fresh_handles=True)
        self.both("refresh")
        # A type that the scenario names is kept whatever its recall, and the table says so. A chosen one has no excuse.
        problems = [text for text in self.show()["problems"] or [] if self.chosen or " has recall 0." not in text]
        if self.version >= MAINTAINED and problems:
            raise Failed(f"nothing is left to do, but the table has problems: {problems}")
        # Lance keeps the files of a compaction that lost its commit for 7 days, whatever the retention.
        share = self.space() - self.total("bytes_wasted") / (stored(self.twin) + self.head_start)
        if share >= 1 and not self.references:  # each of which keeps a version
            raise Failed(f"after retention the table takes {share:.2f} times its twin's space")
        return share

    def expire(self, fresh_handles: bool) -> None:
        """Let retention pass. The application pauses, as its calls might outlast so short a retention."""

        def old_versions() -> str:
            oldest = self.app("version", self.kept, fresh=fresh_handles)
            clones = [self.kept.with_stem(one["clone"]) for one in self.references if "clone" in one]
            left = retention.needless(self.kept, oldest, clones)
            return f"the old versions {left} remain" if left else ""

        self.master("keep", self.name, "--keep-versions=3s", f"--fresh-handles={fresh_handles}")
        wait(lambda: self.pending(space_excuses=False) or old_versions())
        self.master("keep", self.name, "--keep-versions=", "--fresh-handles=false")
        self.own_rewrites = 0
        wait(self.unfinished)

    def space(self) -> float:
        kept = stored(self.kept) - self.own_rewrites
        twin = stored(self.twin) + self.head_start
        share = kept / twin
        self.peak = max(self.peak, share)
        if kept - twin > max(twin, SPACE_FLOOR):
            raise Failed(f"the table takes {share:.2f} times its twin's space, and {(kept - twin) / 1e6:.0f} MB more")
        return share

    def work(self) -> dict[str, int]:
        return {key: self.total(key) for key in ("rows_indexed", "fragments_rewritten", "bytes_freed")}

    def total(self, key: str) -> int:
        return sum(day[key] for day in self.show().get("done", {}).get("days") or [])

    def check_work(self, before: dict[str, int]) -> None:
        maintained = self.version >= MAINTAINED
        due = {"rows_indexed": maintained and self.indexed, "fragments_rewritten": maintained, "bytes_freed": True}
        if idle := [key for key, amount in self.work().items() if due[key] and amount == before[key]]:
            raise Failed(f"the epoch proves nothing: no {', '.join(idle)}")

    def compare(self, fresh: bool, recall: bool = True) -> None:
        """Query through a fresh handle or the open one. All rows are always read through both."""
        self.same("digest")
        for reference in [{}, *self.references]:
            self.same("digest", fresh=True, **reference)
        for where in (f"id >= {self.next_id - 300}", f"id = {self.dice.randrange(self.next_id)}", "kind = 3"):
            self.same("filter", fresh=fresh, where=where)
        if "text" in self.indexed:
            self.compare_hits(fresh)
        if recall and "vector" in self.indexed:
            self.compare_recall(fresh)
        now = parameters(self.kept)
        if now.keys() != self.indexed or any(now[column] != was for column, was in self.parameters.items()):
            raise Failed(f"the indexes were {self.parameters}, and are {now}")

    def compare_recall(self, fresh: bool) -> None:
        ids = [*self.dice.sample(range(self.next_id), 10), *range(self.next_id - 10, self.next_id)]
        twin, kept = self.both("recall", fresh=fresh, ids=ids, dimension=self.scenario.dimension)
        if kept["refined"] < twin["refined"] - RECALL_SLACK or (self.chosen and kept["plain"] < TARGET - TARGET_SLACK):
            raise Failed(f"recall is {kept}, and {twin} on the twin")
        newest = [m for index in self.show().get("quality", []) for m in index.get("history", [])[-1:]]
        reported = "".join(f" (reported {m['recall']:.2f}, {m['type']})" for m in newest if "recall" in m)
        self.recall = f"recall {kept['plain']:.2f}{reported}, the twin's {twin['plain']:.2f}; "

    def same(self, method: str, **arguments: Any) -> None:
        twin, kept = self.both(method, **arguments)
        if twin != kept:
            raise Failed(f"{method} {arguments} gives {kept!s:.200}, and {twin!s:.200} on the twin")

    def compare_hits(self, fresh: bool) -> None:
        """Some versions miss phrases in unindexed rows. So more hits than on the twin are fine, if they are right."""
        options = self.scenario.indexes.get("text", {})
        queries = ["owl"] + ['"red fox"'] * options.get("with_position", False) + ["北京"] * ("icu" in options.values())
        for query in queries:
            twin, kept = self.both("hits", fresh=fresh, query=query)
            truth = set(self.app("filter", self.twin, where="text LIKE '%{}%'".format(query.strip('"'))))
            if not twin or len(kept) != len(set(kept)) or not truth & set(twin) <= set(kept) <= truth | set(twin):
                raise Failed(f"{query} has {len(kept)} hits, {len(twin)} on the twin, and is in {len(truth)} rows")


def stored(table: Path) -> int:
    total = 0
    for folder, _, names in os.walk(table):
        for name in names:
            with suppress(FileNotFoundError):  # a job has just removed it
                total += Path(folder, name).stat().st_size
    return total


def unnamed(table: Path) -> int:
    """Return the size of the data files that no version names."""
    versions = (lance.dataset(table, version["version"]) for version in lance.dataset(table).versions())
    named = {file.path for ds in versions for fragment in ds.get_fragments() for file in fragment.data_files()}
    return sum(file.stat().st_size for file in table.glob("data/*.lance") if file.name not in named)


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
            if values not in distinct:
                distinct.append(values)
    return found
