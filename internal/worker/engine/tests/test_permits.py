"""No job changes a table without a fresh permit of the leader."""

from __future__ import annotations

from pathlib import Path

import lance
import pytest

from engine import commit, operations
from engine.job import ROUNDS
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.safety import permit
from engine.tests.damages import append, manifests, plain
from engine.tests.test_guards import JOBS, WRITING


class Leader(Supervisor):
    """Notes the table at each request, which is what a denial would leave."""

    def __init__(self, uri: str, meanwhile=lambda _: None) -> None:
        self.uri, self.meanwhile = uri, meanwhile
        self.seen = []

    def permit(self) -> None:
        self.seen.append((manifests(self.uri), files(self.uri)))
        self.meanwhile(len(self.seen))

    def run(self, request: dict) -> dict:
        return operations.run(request, self)


def files(uri: str) -> set[Path]:
    return {path for path in Path(uri).rglob("*") if path.is_file()}


@pytest.fixture
def table(tmp_path) -> str:
    uri = str(tmp_path / "t")
    plain(uri).create_scalar_index("id", "BTREE", name="idx")
    append(uri, 1000)
    return uri


@pytest.fixture(autouse=True)
def pauses(monkeypatch) -> list[int]:
    """Have time pass only by what a test adds to this list."""
    seconds = []
    monkeypatch.setattr(permit, "monotonic", lambda: sum(seconds))
    return seconds


@pytest.mark.sampled
@pytest.mark.parametrize("kind", [*WRITING, "REPAIR index"])
def test_each_kind_of_job_asks_before_its_first_change(table, kind):
    request, leader = JOBS[kind](table), Leader(table)
    versions, before = manifests(table), files(table)
    assert leader.run(request)["outcome"] == Outcome.DONE
    assert leader.seen[0][0] == versions != manifests(table)
    assert leader.seen[0][1] >= before


def test_each_batch_of_deletes_has_its_own_permit(table, monkeypatch):
    monkeypatch.setattr(commit, "DELETES_PER_PERMIT", 1)
    leader, before = Leader(table), files(f"{table}/_transactions")
    leader.run(JOBS["CLEANUP"](table))
    gone = len(before - files(table))
    assert gone > 1
    assert {len(before - left) for _, left in leader.seen} >= set(range(gone))


@pytest.mark.parametrize("kind", ["CREATE", "OPTIMIZE", "COMPACT", "CLEANUP"])
def test_an_answer_that_comes_late_permits_nothing(table, pauses, kind):
    leader, versions = Leader(table, lambda _: pauses.append(60)), manifests(table)
    result = leader.run(JOBS[kind](table))
    assert (result["outcome"], result["retry"], len(leader.seen)) == (Outcome.FAILED, True, ROUNDS)
    assert manifests(table) == versions


def test_a_build_that_was_frozen_after_its_permit_asks_again(table, pauses):
    leader = Leader(table)
    leader.ready = lambda: pauses.append(60)
    assert leader.run(JOBS["CREATE"](table))["outcome"] == Outcome.DONE
    assert len(leader.seen) == 2


def test_a_tag_that_is_set_while_a_cleanup_waits_keeps_its_version(table, pauses):
    def outage(asked: int) -> None:
        if asked == 1:
            lance.dataset(table).tags.create("kept", 1)
            pauses.append(60)

    first = lance.dataset(table, version=1).to_table()
    Leader(table, outage).run(JOBS["CLEANUP"](table))
    assert lance.dataset(table, version="kept").to_table() == first
