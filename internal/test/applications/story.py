"""What one application does with two copies of a table: one that is maintained, and its untouched twin."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random
from statistics import mean
from typing import Any

from cases import Case, Library
from libraries.embedding import embed
from processes import Failed

ADDS = 55  # of one row between two runs: a compaction is due at 50 fragments
QUERIES = 5  # of each kind after each run
LIMIT = 10
KINDS = 20
WORDS = 700
RECALL = 0.9  # the target of 0.95, less the error of some 200 neighbours
SCORE_ERROR = 0.05  # on average, as a share of the twin's score; quantized indexes estimate distances


@dataclass
class Story:
    library: Library
    case: Case
    kept: Path
    twin: Path
    app: Callable[..., Any]

    def __post_init__(self) -> None:
        self.name = f"{self.case.name}-{self.library.name}"
        self.dice = Random(self.name)
        self.texts: dict[str, str] = {}  # what the table must hold, by id
        self.written = 0
        self.jobs: Counter[str] = Counter()  # committed, by kind
        self.found: dict[str, list[bool]] = defaultdict(list)  # for each hit on the twin, by kind of search
        self.score_errors: list[float] = []
        self.searches_text = self.library.hybrid and self.case.hybrid

    def play(self) -> Iterator[None]:
        """Use the tables, and yield whenever maintenance is to run."""
        self.both("create", documents=[self.document() for _ in range(self.case.rows)])
        if self.case.recipe:
            self.both("follow", recipe=self.library.recipe(), who="reader")
        else:  # the recipe must also cure a first hybrid search that comes after a compaction
            self.hybrid()
            self.compare()
        # A write moves the handle to the newest version, so each kind of write has to come first once.
        writes = [self.hybrid] * self.searches_text + [self.delete, self.upsert, self.add]
        for turn, first in enumerate(writes):
            if first == self.hybrid or turn == 0:
                self.restart()  # some libraries build their full-text index once after a start
            for _ in range(ADDS):
                self.add()
            yield
            self.check_handles(first_run=turn == 0)
            self.compare()
            for write in [first, *writes]:
                write()
            self.compare_searches(measure=True)  # now with the index
        self.compare()
        self.check_quality()
        self.check_jobs()

    def summary(self) -> str:
        recall = ", ".join(f"{mean(found):.2f} {name}" for name, found in self.found.items())
        return f"recall {recall}; scores off by {mean(self.score_errors or [0]):.1%}; jobs {dict(self.jobs)}"

    def both(self, method: str, **arguments: Any) -> tuple[Any, Any]:
        return self.call(method, self.twin, **arguments), self.call(method, self.kept, **arguments)

    def call(self, method: str, table: Path, **arguments: Any) -> Any:
        if self.library.name == "typescript" and method in ("search", "hybrid", "uses_index"):
            arguments["vector"] = embed(arguments.get("text", ""))
        return self.app(method, table, **arguments)

    def document(self, key: str = "") -> dict[str, Any]:
        self.written += 1
        key = key or f"d{self.written}"
        kind = f"k{self.written % KINDS:02}"
        self.texts[key] = f"{key} {kind} w{self.written % WORDS} v{self.written}"
        document: dict[str, Any] = {"id": key, "kind": kind, "text": self.texts[key]}
        if self.library.name == "typescript":
            document["vector"] = embed(self.texts[key])
        return document

    def restart(self) -> None:
        if self.case.recipe:
            self.both("follow", recipe=self.library.recipe())
        else:
            self.both("open")

    def add(self) -> None:
        self.both("add", documents=[self.document()])

    def recent_key(self) -> str:
        """Choose a row of the small fragments that the last run could compact."""
        return self.dice.choice(list(self.texts)[-ADDS // 2 :])

    def upsert(self) -> None:
        self.both("upsert", document=self.document(self.recent_key()))

    def delete(self) -> None:
        for key in self.recent_key(), next(iter(self.texts)):
            del self.texts[key]
            self.both("delete", key=key)

    def hybrid(self) -> None:
        """Search for a word that only one row has. Ranks are fused, so the other hits may differ."""
        if not self.searches_text:
            return
        for text in next(iter(self.texts.values())), next(reversed(self.texts.values())):
            twin, kept = self.both("hybrid", text=text.split()[-1], limit=LIMIT)
            self.check_hits("hybrid", twin, kept)
            if text not in dict(kept):
                raise Failed(f"a hybrid search misses {text!r}: {kept}, and {twin} on the twin")

    def compare(self) -> None:
        for fresh in False, True:
            if self.call("texts", self.kept, fresh=fresh) != sorted(self.texts.values()):
                raise Failed(f"the {'fresh' if fresh else 'open'} handle has other rows than were written")
        self.compare_searches()

    def compare_searches(self, measure: bool = False, who: str = "") -> None:
        for _ in range(QUERIES if measure else 1):
            for name, kind in ("unfiltered", ""), ("filtered", f"k{self.dice.randrange(KINDS):02}"):
                twin, kept = self.both("search", text=str(self.dice.random()), limit=LIMIT, kind=kind, who=who)
                self.check_hits(name, twin, kept, kind)
                if measure:
                    scores = dict(kept)
                    self.found[name] += [text in scores for text, _ in twin]
                    self.score_errors += [abs(scores[text] / score - 1) for text, score in twin if scores.get(text)]

    def check_quality(self) -> None:
        if min(map(mean, self.found.values())) < RECALL or mean(self.score_errors or [0]) > SCORE_ERROR:
            raise Failed(f"searches are worse than on the twin: {self.summary()}")

    def check_hits(self, name: str, twin: list[Any], kept: list[Any], kind: str = "") -> None:
        texts = [text for text, _ in kept]
        wrong = [text for text in texts if self.texts.get(text.split()[0]) != text or kind not in text]
        postfiltered = kind and self.library.name == "agno"
        if wrong or len(set(texts)) != len(texts) or (len(kept) < len(twin) and not postfiltered):
            raise Failed(f"a {name} search finds {kept}, and {twin} on the twin")

    def check_handles(self, first_run: bool) -> None:
        """Only with the recipe does an open handle get the new index, also one that never writes."""
        if self.case.recipe:
            for who in "", "reader":
                if not self.call("uses_index", self.kept, who=who):
                    raise Failed(f"the {who or 'writer'} does not use the index, though it follows the recipe")
            self.compare_searches(who="reader")
        elif first_run and self.library.stale and self.call("uses_index", self.kept):
            raise Failed("the open handle uses the index without the recipe, so the manual is out of date")

    def check_jobs(self) -> None:
        replaced = self.library.replaces_index and self.searches_text
        due = {"OPTIMIZE": True, "COMPACT": not replaced or self.case.recipe, "CLEANUP": self.case.cleans}
        if idle := [kind for kind, needed in due.items() if needed and not self.jobs[kind]]:
            raise Failed(f"the story proves nothing: no {', '.join(idle)} among {dict(self.jobs)}")
        if not self.call("uses_index", self.kept):
            raise Failed("the application does not use the index, even after its writes")
        if self.case.cleans and versions(self.kept) >= ADDS:
            raise Failed(f"{versions(self.kept)} versions remain after the retention")


def versions(table: Path) -> int:
    return len(list(table.glob("_versions/*.manifest")))
