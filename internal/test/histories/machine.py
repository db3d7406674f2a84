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
    return st.tuples(*(st.sampled_from(word.split("|")) for word in words)).map(" ".join).map(str.strip)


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
CLEANUP = step("reclaim|maintain cleanup")
MAINTAIN = step("maintain compact|maintain optimize|maintain cleanup|reclaim")
AGE = step("age", "1|30")
UNDO = step("undo", "1|1|1|2")
COLUMN_CHANGE = weighted(
    (3, step("add-column|drop-column|rename-column")),
    (1, step("recreate 10")),
    (2, step("annotate", "schema|field|table|config")),
)
REWRITE = step("upsert|update|delete", PERCENT, COUNT)
HELD = weighted(
    (4, step("held-delete|held-update|held-upsert", PERCENT, "1|10")),
    (1, step("held-add-column")),
    (2, step("held-append", COUNT)),
)
FORK = step("branch|branch|branch nested|clone|clone|linked-copy")
FORK_WRITE = step("fork-write", "1|1|2", "append|upsert|delete")
WRITE = weighted(
    (3, APPEND),
    (4, step("upsert", PERCENT, COUNT)),
    (1, step("update", PERCENT, COUNT)),
    (2, step("delete", PERCENT, COUNT)),
    (1, step("overwrite", "40|10")),
    (1, step("restore", "1|2|4")),
    (1, HELD),
    (3, COLUMN_CHANGE),
    (1, step("index", COLUMN)),
    (2, step("optimize|optimize|optimize cleanup")),
    (1, step("defer")),
    (2, step("tag|tag|move-tag")),
)
ANY = weighted(
    (8, WRITE),
    (3, MAINTAIN),
    (1, AGE),
    (1, step("verify|hold|backup|copy")),
    (1, FORK),
    (1, FORK_WRITE | step("drop-fork")),
)
CRASHED = "all|all|data|data|deletion+index|data+deletion+tag|manifest|manifest+transaction|manifest+data"
DAMAGED = "data|data|data|deletion|index|index|manifest|transaction"
DAMAGE = weighted(
    (7, step("crash", "1|1|2|3", CRASHED, HOW)),
    (5, step("damage", DAMAGED, "1|1|2|3|5", f"{HOW}|missing", "later|later|silently")),
    (1, step("damage tag 1", HOW, "later")),
    (1, step("half-copy", "1|2", f"{HOW}|missing")),
    (1, step("data-away")),
)
REPAIR = step("repair", "confirmed|confirmed|rollback|drop-fragments|alternative|copy|outdated-copy")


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
        self.play(step("create", "40|0", "annotated|annotated|"), step("append 30"))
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
        self.play(WRITE | MAINTAIN, optional(HELD))

    @rule()
    def undone_repair(self) -> None:
        self.play(WRITE, DAMAGE)
        self.recover()
        self.play(NOTHING | APPEND | ANY, UNDO)
        self.recover()

    @rule()
    def stale_handle(self) -> None:
        self.play(step("hold"), REWRITE | WRITE, APPEND | WRITE, optional(MAINTAIN), CLEANUP)
        self.play(optional(WRITE, 3), optional(CLEANUP, 3), HELD)

    @rule()
    def fork(self) -> None:
        self.play(optional(WRITE), FORK, optional(FORK_WRITE), optional(step("branch nested"), 3))
        self.play(WRITE | step("overwrite 10|maintain compact"), optional(CLEANUP))
        self.play(NOTHING | DAMAGE | step("damage-origin", HOW) | step("damage-branch", "ref|manifest|data", HOW))
        self.recover()
        self.play(optional(FORK_WRITE), optional(AGE), CLEANUP)

    @rule()
    def lost_manifest(self) -> None:
        self.play(optional(step("tag|backup")), COLUMN_CHANGE | WRITE, optional(step("tag|move-tag")))
        self.play(step("crash", "1|2", "manifest", HOW) | step("damage manifest|damage tag", "1|2", HOW, "later"))
        self.recover()

    @rule()
    def copy(self) -> None:
        self.play(REWRITE, WRITE, step("copy") | step("half-sync", "2|30"), CLEANUP, step("end-sync"))

    @rule()
    def outdated_backup(self) -> None:
        self.play(step("tag"), step("backup"), WRITE, optional(step("move-tag")))
        self.play(weighted((2, DAMAGE), (1, step("damage tag 1", HOW, "later"))), step("repair outdated-copy"))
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
