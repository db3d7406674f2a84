"""Draws histories. What is drawn never depends on the table, so a seed gives the same steps with every engine."""

from __future__ import annotations

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule
from hypothesis.strategies import SearchStrategy

from history import History
from runner import Runner
from values import INDEX_TYPES


def step(*words: str) -> SearchStrategy[str]:
    """Draw each word from its alternatives, which "|" separates."""
    return st.tuples(*(st.sampled_from(word.split("|")) for word in words)).map(" ".join)


def weighted(*choices: tuple[int, SearchStrategy[str]]) -> SearchStrategy[str]:
    urn = []
    for weight, strategy in choices:
        urn += [strategy] * weight
    return st.sampled_from(urn).flatmap(lambda strategy: strategy)


def optional(strategy: SearchStrategy[str], odds: int = 1) -> SearchStrategy[str]:
    return weighted((odds, NOTHING), (1, strategy))


NOTHING = st.just("")
COLUMN = "|".join(INDEX_TYPES)
COUNT = "10|1|30"
PERCENT = "0|30|60|90"
HOW = "empty|cut|zeroed"
APPEND = step("append", COUNT)
MAINTAIN = step("maintain", "compact|optimize|cleanup")
AGE = step("age", "1|30")
UNDO = step("undo", "1|1|1|2")
WRITE = weighted(
    (3, APPEND),
    (4, step("upsert", PERCENT, COUNT)),
    (1, step("update", PERCENT, COUNT)),
    (2, step("delete", PERCENT, COUNT)),
    (1, step("overwrite", "40|10")),
    (1, step("restore", "1|2|4")),
    (1, step("held-append", COUNT)),
    (1, step("index", COLUMN)),
    (2, step("optimize|optimize|optimize cleanup")),
    (1, step("defer")),
    (2, step("tag")),
)
ANY = weighted((8, WRITE), (3, MAINTAIN), (1, AGE), (1, step("verify|hold")))
CRASHED = "all|all|data|data|deletion+index|data+deletion+tag|manifest|manifest+transaction|manifest+data"
DAMAGED = "data|data|data|deletion|index|index|manifest|transaction"
DAMAGE = weighted(
    (7, step("crash", "1|1|2|3", CRASHED, HOW)),
    (5, step("damage", DAMAGED, "1|1|2|3|5", f"{HOW}|missing", "later|later|silently")),
    (1, step("damage tag 1", HOW, "later")),
    (1, step("half-copy", "1|2", f"{HOW}|missing")),
    (1, step("data-away")),
)
REPAIR = step("repair", "confirmed|confirmed|rollback|drop-fragments|copy")


class Machine(RuleBasedStateMachine):
    """Each rule is a short episode, since single random steps would rarely get from a write to its undo."""

    def __init__(self, runner: Runner, dry_run: bool) -> None:
        super().__init__()
        self.runner = runner
        self.dry_run = dry_run
        self.history: History | None = None

    @initialize(data=st.data())
    def create(self, data: st.DataObject) -> None:
        current, *older = self.runner.clients
        releases = [current] * (len(older) + 1) + older
        self.data = data
        first = data.draw(step("|".join(releases), "plain|stable"))
        if not self.dry_run:
            self.history = self.runner.start(first)
        self.play(step("create", "40|0"), step("append 30"))
        for column in INDEX_TYPES:
            self.play(optional(step("index", column)))

    @rule()
    def work(self) -> None:
        self.play(ANY, ANY, optional(UNDO, 3))
        self.recover()

    @rule()
    def change_index(self) -> None:
        self.play(optional(WRITE), optional(step("defer")), step("drop|drop|build", COLUMN))
        self.play(weighted((1, NOTHING), (1, ANY), (1, step("maintain compact"))), weighted((3, UNDO), (1, NOTHING)))
        self.recover()

    @rule()
    def incident(self) -> None:
        self.play(optional(WRITE), WRITE, optional(step("hold")), DAMAGE)
        self.play(optional(APPEND | MAINTAIN | AGE, 2))
        self.recover()
        self.play(WRITE | MAINTAIN, optional(step("held-append 10")))

    @rule()
    def undone_repair(self) -> None:
        self.play(WRITE, DAMAGE)
        self.recover()
        self.play(NOTHING | APPEND | ANY, UNDO)
        self.recover()

    def recover(self) -> None:
        """Try one remedy after another. They are skipped once the table is whole."""
        self.play(optional(step("repair unattended")), optional(step("files-back"), 7), REPAIR)
        self.play(step("files-back"), step("repair copy"))

    def play(self, *strategies: SearchStrategy[str]) -> None:
        for strategy in strategies:
            drawn = self.data.draw(strategy)
            if drawn and self.history:
                self.history.play(drawn)

    def teardown(self) -> None:
        if self.history:
            self.runner.finish(self.history)
