"""An application whose queries lancemaster has to learn: its table gets the right indexes without a flag.

Its calls must use the indexes and keep their scores, and no value of a filter may be printed or stored.
"""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from random import Random
from statistics import mean
from typing import Any

import lance

from applications.cases import README_FLAGS
from applications.layout import Layout
from applications.lessons import Lesson
from applications.quality import Hits, Quality
from applications.sessions import Command, session
from robustness import Failed, require
from robustness.processes import PATIENCE, PROGRAM, PYTHON, learn_command, run

PLAN_LOG = "warn,lance_datafusion_exec::exec=debug,lance_datafusion::exec=debug"
PRIVATE = "zebrafish"  # every value of a filter has it
KINDS = 10
KEYWORDS = 811
QUERIES = 40  # with a filter, and without
LIMIT = 10
RECALL = 0.95
ROUNDING = 1e-4  # of a score
WITHIN_ERROR = 0.9  # of the hits; a build reports the error that holds for 95 % of its own sample
SCALE_ERROR = 0.05


@dataclass
class Learning:
    lesson: Lesson
    environments: Path
    folder: Path

    def __post_init__(self) -> None:
        self.profile = self.lesson.profile
        self.command = self.lesson.command(self.environments)
        self.kept = self.folder / "kept" / self.lesson.table
        self.twin = self.folder / "twin" / self.lesson.table
        self.queries = self.make_queries()
        self.searches = len(self.queries) * self.lesson.repeats  # that reach LanceDB
        self.expected: list[Hits] = []
        self.distance_error = 0.0  # that the build of the vector index has reported

    def play(self) -> str:
        """Return a summary, or raise Failed."""
        self.create()
        if self.lesson.before is not None:
            self.check_readme_line()
        self.check_private("the first report", self.learn("learn"))
        for error in re.findall(r'"distance_error": ([\d.e+-]+)', self.run("-o", "json")):
            self.distance_error = float(error)
        self.check_metrics([self.lesson.metric])
        report = self.learn("learn-again", "-o", "json")
        self.check_private("the second report", report)
        self.check_report(json.loads(report[re.search(r"^\{$", report, re.MULTILINE).start() :]))  # after the log
        hits, plans = self.search("plans", self.kept, LANCEDB_LOG=PLAN_LOG)
        self.check_plans(plans)
        quality = self.check_hits(hits)
        for file in (self.kept.parent / ".lancemaster").rglob("*"):
            if file.is_file():
                self.check_private(str(file), file.read_text("latin-1"))
        indexes = ", ".join(f"{name} {kind}" for name, kind in self.index_types().items())
        return f"{self.lesson.metric}; {indexes}; {quality}"

    def make_queries(self) -> list[dict[str, Any]]:
        dice = Random(self.lesson.name)
        queries = []
        for kind in [""] * QUERIES + [kind_of(n) for n in range(QUERIES)] * self.lesson.filters:
            text = "".join(dice.choices("jqxy", k=16))  # no document has these letters, so no keyword changes a rank
            if self.lesson.keywords:
                text += f" {keyword_of(dice.randrange(self.lesson.rows))}"
            queries.append({"limit": LIMIT, "kind": kind, "text": text})
        return queries

    def document(self, number: int) -> dict[str, Any]:
        topic = keyword_of(number) if self.lesson.keywords else "this"
        text = f"Note {number} is one of a great number of short notes on {topic} and that."
        return {"id": f"{PRIVATE}-{number}", "kind": kind_of(number), "text": text}

    def create(self) -> None:
        self.folder.mkdir(parents=True)
        with session(self.command, self.twin, self.folder / "create.log", self.lesson) as app:
            app.create(documents=[self.document(number) for number in range(self.lesson.rows)])
        shutil.copytree(self.twin, self.kept)
        approximate = self.profile and self.profile.has_vector_index()
        self.expected, _ = self.search("twin", self.twin, exact=bool(approximate))

    def search(
        self, step: str, table: Path, wrapper: Command = (), exact: bool = False, **variables: str
    ) -> tuple[list[Hits], str]:
        """Start the application, and send all queries. Return their hits, and all that went to stderr."""
        log = self.folder / f"{step}.log"
        options = {"exact": True} if exact else {}
        with session([*wrapper, *self.command], table, log, self.lesson, **variables) as app:
            app.open()
            hits = [app.search(**query, **options) for query in self.queries]
        return hits, log.read_text()

    def learn(self, step: str, *flags: str) -> str:
        _, report = self.search(step, self.kept, learn_command(self.kept.parent, *flags))
        return report

    def run(self, *flags: str) -> str:
        ran = run(PROGRAM, "run", self.kept.parent, *flags, "--python", PYTHON, patience=4 * PATIENCE)
        output = ran.stderr + ran.stdout
        with (self.folder / "run.log").open("a") as log:
            log.write(output)
        self.check_private("the output of run", output)
        return output

    def check_readme_line(self) -> None:
        """Before anything is learned, no guess may change a score. A second run meets what the first has left."""
        output = self.run(*README_FLAGS) + self.run(*README_FLAGS)
        self.check_metrics(self.lesson.before)
        if not self.profile.has_vector_index() and "lancemaster learn" not in output:
            raise Failed("run does not know the metric, and does not name learn")
        hits, _ = self.search("readme", self.kept)
        self.check_hits(hits)

    def check_metrics(self, expected: Sequence[str]) -> None:
        table = lance.dataset(self.kept)
        names = Layout.of(self.kept).vector_indexes()
        metrics = [table.stats.index_stats(name)["indices"][0]["metric_type"] for name in names]
        require(metrics == list(expected), f"the vector indexes are for {metrics}, and not for {list(expected)}")

    def index_types(self) -> dict[str, str]:
        return {index.name: index.index_type for index in lance.dataset(self.kept).describe_indices()}

    def needed_indexes(self) -> list[str]:
        """Return the names of the vector index, and of those on the columns of the application's conditions."""
        names = {index.column: name for name, index in Layout.of(self.kept).indexes.items()}
        missing = [column for column in self.lesson.indexed if column not in names]
        require(not missing, f"{missing} have no index; there are {names}")
        return [names[column] for column in ("vector", *self.lesson.indexed)]

    def check_report(self, report: dict[str, Any]) -> None:
        calls = [call for table in report["tables"] for call in table["calls"]]
        needed = self.needed_indexes()
        searches = sum(c["count"] for c in calls if c["kind"] == "search" and needed[0] in c.get("indexes", []))
        used = {name for call in calls if not call.get("from_history") for name in call.get("indexes", [])}
        if searches != self.searches or not used.issuperset(needed):
            raise Failed(f"of {self.searches} searches, learn sees {searches} use {needed}: {calls}")
        scans = [scan for call in calls for scan in call.get("scans", []) if scan["column"] in self.lesson.indexed]
        require(not scans, f"calls still scan a column that has an index: {scans}; {self.index_types()}")
        require(not report["changed"], f"the same queries change the rule again: {report['rules']}")

    def check_plans(self, plans: str) -> None:
        """Read Lance's own log, so that a fault of learn cannot hide another."""
        vector_index, *scalar_indexes = self.needed_indexes()
        searches = plans.count(f"ANNSubIndex: name={vector_index},")
        require(searches == self.searches, f"of {self.searches} searches, {searches} have {vector_index} in their plan")
        for name in scalar_indexes:
            require(re.search(rf"ScalarIndexQuery: .*@{re.escape(name)}\b", plans), f"no plan uses {name}")
        if self.lesson.filters and PRIVATE not in plans:
            raise Failed("the story proves nothing about values: the plans have none")

    def check_hits(self, hits: list[Hits]) -> Quality:
        quality = Quality()
        scores = []  # of the same hit: the twin's, and ours
        for query, expected, found in zip(self.queries, self.expected, hits, strict=True):
            quality.add("filtered" if query["kind"] else "unfiltered", expected, found)
            ours = dict(found)
            scores += [(score, ours[text]) for text, score in expected if text in ours]
        compressed = any(kind.endswith(("PQ", "SQ", "RQ")) for kind in self.index_types().values())
        if self.lesson.keywords:
            require("IVF_FLAT" in self.index_types().values(), f"an approximate index moves hybrid scores: {quality}")
        error = self.distance_error if compressed else 0
        within = mean(abs(ours - twin) <= error + ROUNDING for twin, ours in scores)
        scale = sum(ours for _, ours in scores) / sum(twin for twin, _ in scores)
        if compressed:
            unchanged = quality.recall() >= RECALL and within >= WITHIN_ERROR and abs(scale - 1) <= SCALE_ERROR
        else:
            unchanged = quality.recall() == 1 and within == 1
        require(unchanged, f"{quality}; {within:.0%} of them are within {error:.2g}, at {scale:.2f} times the twin's")
        return quality

    def check_private(self, what: str, text: str) -> None:
        require(PRIVATE not in text, f"{what} has the value of a filter")


def keyword_of(number: int) -> str:
    """Return a word that shares no n-gram with others, and has fewer hits than a text search's limit.

    Lance cuts tied hits off at random, also on an untouched table.
    """
    return chr(0x4E00 + number % KEYWORDS) * 3


def kind_of(number: int) -> str:
    return f"{PRIVATE}{number % KINDS:02}"
