"""What one application does with the copies of a table: ours, its untouched twin, and one under a cron job.

A story passes if no call fails, searches use the index and find 90 % of the exact hits, and `run` does as much as the
cron job. Unindexed rows would hide a bad index, so the table is also searched as each run has left it.
"""

from __future__ import annotations

import shutil
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random
from textwrap import indent
from typing import Any

from applications.cases import Case, Library
from applications.layout import Layout
from applications.player import Player
from applications.quality import Hits, Quality
from applications.sessions import session
from robustness import Failed, require
from robustness.client import CallFailed, Client, Crashed
from robustness.processes import learn_command

ADDS = 55  # of one row between two runs: a compaction is due at 50 fragments
QUERIES = 5  # of each kind in a measurement
VAGUE_QUERIES = 10  # from unrelated to a good match
LIMIT = 10
KINDS = 20
WORDS = 700


@dataclass
class Story:
    library: Library
    case: Case
    folder: Path
    app: Client | Player
    environments: Path

    def __post_init__(self) -> None:
        self.name = f"{self.case.name}-{self.library.name}"
        self.profile = self.library.profile
        self.app = Player(self.profile, self.app) if self.profile else self.app
        self.kept, self.twin, self.cron = (
            self.folder / side / self.library.name / "items.lance" for side in ("kept", "twins", "cron")
        )
        self.copies = [self.twin, self.kept, *[self.cron] * self.case.cron]
        self.quality: dict[str, Quality] = defaultdict(Quality)  # by the names that measure() gets
        self.dice = Random(self.name)
        self.texts: dict[str, str] = {}  # what the table must hold, by id
        self.written = 0
        self.runs = 0
        self.jobs: Counter[str] = Counter()  # committed, by kind; only without a cron job
        self.status = 0  # of the last run; only with a cron job
        self.output = ""
        self.faults: dict[str, list[str]] = {}  # that let the story go on, by the output of their run
        self.flags: list[str] = []  # that a run has asked for
        self.cron_failures = 0
        self.searches_text = self.library.hybrid and self.case.hybrid

    def play(self) -> Iterator[None]:
        """Use the tables, and yield whenever maintenance is to run."""
        self.create()
        if self.case.cron and self.library.learned:
            self.learn()
        if self.case.recipe:
            self.everywhere("follow", recipe=self.library.recipe(), who="reader")
        else:  # the recipe must also cure a first hybrid search that comes after a compaction
            self.hybrid()
            self.compare()
        # A write moves the handle to the newest version, so each kind of write has to come first once.
        writes = [self.hybrid] * self.searches_text + [self.delete, self.upsert, self.add]
        for turn, first in enumerate(writes):
            if turn % 2 == 0:
                self.restart()  # some applications build their full-text index once after a start, or optimize
            for _ in range(ADDS):
                self.add()
            yield
            self.runs += 1
            needs_flag = False
            if self.case.cron:
                needs_flag = self.compare_with_cron()
                self.measure_restarted()
            self.check_handles()
            self.compare()
            for write in [first, *writes]:
                write()
            self.measure(ours=self.kept, **{"cron": self.cron} if self.case.cron else {})  # now with the index
            if needs_flag:
                self.flags = [self.library.flag]
                self.restart()
        self.compare()
        self.check_quality()
        self.check_indexes()
        if not self.case.cron:
            self.check_jobs()
        require(not self.faults, f"no harm was done ({self.summary()}), but")

    def summary(self) -> str:
        ours = self.quality["ours"]
        if not self.case.cron:
            return f"{ours}; jobs {dict(self.jobs)}"
        failures = f" and {self.cron_failures} failed calls" * bool(self.cron_failures)
        flags = "".join(f"; needs {flag}" for flag in self.flags)
        cron = f"cron has a recall of {self.quality['cron'].recall():.2f}{failures}"
        return f"{self.quality['restarted']}; after writes, recall {ours.recall():.2f}{flags}; {cron}"

    def complaints(self) -> str:
        """List the faults of all runs, and what the first of those runs has printed."""
        faults = [f"\n  {fault}" for found in self.faults.values() for fault in found]
        return "".join(faults) + "".join(
            f"\n{indent(output.strip(), '  | ', bool)}" for output in list(self.faults)[:1]
        )

    def fault(self, what: str) -> None:
        self.faults.setdefault(self.output, []).append(f"run {self.runs} {what}")

    def call(self, method: str, table: Path, who: str = "writer", **arguments: Any) -> Any:
        """Call the application. The cron job may break its handle, which is no fault of ours: it restarts then."""
        try:
            return self.app.call(method, table, handle=who, **arguments)
        except CallFailed as failure:
            if table != self.cron or isinstance(failure, Crashed):
                raise
        self.cron_failures += 1
        self.app.call("open", table, handle=who)
        return self.app.call(method, table, handle=who, **arguments)

    def everywhere(self, method: str, **arguments: Any) -> list[Any]:
        return [self.call(method, table, **arguments) for table in self.copies]

    def document(self, key: str = "") -> dict[str, Any]:
        self.written += 1
        key = key or f"d{self.written}"
        kind = f"k{self.written % KINDS:02}"
        self.texts[key] = f"{key} {kind} w{self.written % WORDS} v{self.written}"
        return {"id": key, "kind": kind, "text": self.texts[key]}

    def create(self) -> None:
        """Create one table and copy it, so that the application's own indexes are trained alike."""
        self.call("create", self.twin, documents=[self.document() for _ in range(self.library.rows or self.case.rows)])
        for table in self.copies[1:]:
            shutil.copytree(self.twin, table)
        self.everywhere("open")

    def learn(self) -> None:
        """Start the application once more, under learn, and let it search."""
        command = [*learn_command(self.kept.parent), *self.library.command(self.environments)]
        with session(command, self.kept, self.folder / f"learn-{self.library.name}.log", self.library) as app:
            app.open()
            for _, query in self.queries():
                app.search(**query)

    def restart(self) -> None:
        if self.case.recipe or self.flags:
            self.everywhere("follow", recipe=self.library.recipe())
        else:
            self.everywhere("open")

    def add(self) -> None:
        self.everywhere("add", documents=[self.document()])

    def recent_key(self) -> str:
        """Choose a row of the small fragments that the last run could compact."""
        return self.dice.choice(list(self.texts)[-ADDS // 2 :])

    def upsert(self) -> None:
        self.everywhere("upsert", document=self.document(self.recent_key()))

    def delete(self) -> None:
        for key in self.recent_key(), next(iter(self.texts)):
            del self.texts[key]
            self.everywhere("delete", key=key)

    def hybrid(self) -> None:
        """Search for a word that only one row has. Ranks are fused, so the other hits may differ."""
        if not self.searches_text:
            return
        for text in next(iter(self.texts.values())), next(reversed(self.texts.values())):
            twin, kept, *_ = self.everywhere("hybrid", text=text.split()[-1], limit=LIMIT)
            self.check_hits("hybrid", twin, kept)
            require(text in dict(kept), f"a hybrid search misses {text!r}: {kept}, and {twin} on the twin")

    def compare(self) -> None:
        for fresh in False, True:
            if self.call("texts", self.kept, fresh=fresh) != sorted(self.texts.values()):
                raise Failed(f"the {'fresh' if fresh else 'open'} handle has other rows than were written")
        self.compare_searches()

    def queries(self) -> Iterator[tuple[str, dict[str, Any]]]:
        yield "unfiltered", self.query()
        if not self.profile or self.profile.filter:
            yield "filtered", self.query(kind=f"k{self.dice.randrange(KINDS):02}")

    def query(self, **options: Any) -> dict[str, Any]:
        return {"text": str(self.dice.random()), "limit": LIMIT, "kind": "", **options}

    def compare_searches(self, who: str = "writer") -> None:
        for name, query in self.queries():
            twin, kept = (self.call("search", table, who=who, **query) for table in (self.twin, self.kept))
            self.check_hits(name, twin, kept, query["kind"])

    def measure_restarted(self) -> None:
        """Search a copy that has no new rows. Beside unindexed rows, Lance computes all distances again."""
        copy = self.folder / f"after-run-{self.runs}" / self.library.name / self.kept.name
        shutil.copytree(self.kept, copy)
        self.call("open", copy)
        self.measure(restarted=copy)
        shutil.rmtree(copy)

    def measure(self, **tables: Path) -> None:
        queries = [query for _ in range(QUERIES) for query in self.queries()]
        if self.profile and self.profile.threshold:
            queries += [("vague", self.query(relevance=(n + 0.5) / VAGUE_QUERIES)) for n in range(VAGUE_QUERIES)]
        for name, query in queries:
            twin = self.call("search", self.twin, **query)
            approximate = self.profile and self.profile.has_vector_index()
            exact = self.call("search", self.twin, exact=True, **query) if approximate else twin
            self.quality["twin"].add(name, exact, twin)
            for side, table in tables.items():
                hits = self.call("search", table, **query)
                self.quality[side].add(name, exact, hits)
                if table != self.cron:
                    self.check_hits(name, twin, hits, query["kind"])

    def check_quality(self) -> None:
        twin = self.quality["twin"]
        for side in ["ours", *["restarted"] * self.case.cron]:
            if not self.quality[side].is_as_good_as(twin):
                raise Failed(f"searches are not good enough ({side}): {self.quality[side]}. The twin has {twin}")

    def check_hits(self, name: str, twin: Hits, kept: Hits, kind: str = "") -> None:
        texts = [text for text, _ in kept]
        wrong = [text for text in texts if self.texts.get(text.split()[0]) != text or kind not in text]
        postfiltered = kind and (self.profile.postfilter_limit if self.profile else self.library.name == "agno")
        too_few = len(kept) < len(twin) and not postfiltered and name != "vague"
        if wrong or len(set(texts)) != len(texts) or too_few:
            raise Failed(f"a {name} search finds {kept}, and {twin} on the twin")

    def compare_with_cron(self) -> bool:
        """Run the cron job, and check that our run has done as much. Return whether it needs a flag for that."""
        if self.status:
            self.fault(f"has the exit status {self.status}")
        if self.runs == 1 and self.library.known and self.library.title not in self.output:
            self.fault(f"does not recognize {self.library.title}")
        self.call("cron", self.cron)
        shortfalls = Layout.of(self.kept).shortfalls(Layout.of(self.cron), self.runs, self.library.optimizes)
        if shortfalls and self.library.flag and not self.flags:
            # The advice for open handles names the flag after any run, so it has to stand beside the task.
            notices = self.output.replace("\n  ", " ").splitlines()
            if not any(self.library.flag in notice and "compact" in notice for notice in notices):
                self.fault(f"does not name {self.library.flag}")
            return True
        if shortfalls:
            self.fault(f"does less than the cron job: {', '.join(shortfalls)}")
        return False

    def check_handles(self) -> None:
        """Only with the recipe does an open handle get the new index, also one that never writes."""
        if self.case.recipe:
            for who in "writer", "reader":
                if not self.call("uses_index", self.kept, who=who):
                    raise Failed(f"the {who} does not use the index, though it follows the recipe")
            self.compare_searches(who="reader")
        elif self.runs == 1 and self.library.stale and self.call("uses_index", self.kept):
            raise Failed("the open handle uses the index without the recipe, so the manual is out of date")

    def check_indexes(self) -> None:
        """The line asks for one vector index, which the application's own query must use."""
        kept, twin = Layout.of(self.kept), Layout.of(self.twin)
        built = kept.vector_indexes()
        same_others = kept.indexes.keys() - built == twin.indexes.keys() - twin.vector_indexes()
        if len(built) > 1 or (self.library.indexable and not built) or not same_others:
            raise Failed(f"the table has the indexes {list(kept.indexes)}, and its twin {list(twin.indexes)}")
        if built and not self.call("uses_index", self.kept):
            raise Failed("the application does not use the index, even after its writes")

    def check_jobs(self) -> None:
        replaced = self.library.replaces_index and self.searches_text
        due = {"OPTIMIZE": True, "COMPACT": not replaced or self.case.recipe, "CLEANUP": self.case.cleans}
        if idle := [kind for kind, needed in due.items() if needed and not self.jobs[kind]]:
            raise Failed(f"the story proves nothing: no {', '.join(idle)} among {dict(self.jobs)}")
        if self.case.cleans and versions(self.kept) >= ADDS:
            raise Failed(f"{versions(self.kept)} versions remain after the retention")


def versions(table: Path) -> int:
    return len(list(table.glob("_versions/*.manifest")))
