"""The controls of the harness itself: what must not pass."""

import re
from argparse import Namespace
from collections import Counter
from types import SimpleNamespace
from typing import Any

import lance
import pytest

from robustness import Failed
from robustness.checks import omissions
from robustness.history import Taken
from robustness.mixes import MIXES
from robustness.model import Model
from robustness.runner import untouched
from robustness.values import Row
from robustness.verdict import objections

DEMANDS = [(name, outcome) for name, mix in MIXES.items() for outcome in mix.least]


def judged(mix: str, outcomes: dict[str, int], played=100, excused=0, only="", replay="") -> str:
    args = Namespace(mix=mix, only=re.compile(only), replay=replay)
    return "; ".join(objections(args, Counter(outcomes, histories=played), excused))


@pytest.mark.parametrize(("mix", "outcome"), DEMANDS)
def test_a_run_fails_if_one_kind_of_job_is_always_refused(mix, outcome):
    least = dict(MIXES[mix].least)
    assert not judged(mix, least)
    assert f"{outcome} 0 times" in judged(mix, least | {outcome: 0})


def test_each_mix_has_demands_and_histories_need_each_kind_of_job():
    assert all(mix.least for mix in MIXES.values())
    kinds = ("CREATE", "REPLACE", "DROP", "OPTIMIZE", "COMPACT", "CLEANUP", "VERIFY", "REPAIR", "UNDO")
    assert all(MIXES["histories"].least[f"{kind} done"] for kind in kinds)


def test_chosen_histories_need_no_jobs():
    assert not judged("histories", {}, only="SEED")
    assert not judged("histories", {}, replay="lancedb plain")


def test_the_demands_grow_with_the_run():
    least = dict(MIXES["histories"].least)
    assert not judged("histories", {}, played=1)
    assert judged("histories", least, played=600).count("too little") == len(least)


def test_too_many_excuses_fail_a_run():
    assert "excused" in judged("histories", dict(MIXES["histories"].least), excused=16)


def leave_out(code: str, columns: str, indexed: dict[str, str], release: str = "8.0.0") -> None:
    model = Model(schema={("column", name): "" for name in columns.split()}, indexed=indexed, written={Row(3, 2)})
    table: Any = SimpleNamespace(model=model, lance=release, outcomes=[])
    notices = [{"code": code, "severity": "warning"}]
    omissions.explained(table, {"mutation": "COMPACT", "outcome": "done", "message": "", "notices": notices})


@pytest.mark.parametrize(
    ("code", "cause", "other"),
    [
        ("NOT_COMPACTABLE", ("shapes", {}), ("labels", {})),
        ("NOT_COMPACTABLE", ("shot", {}), ("shot", {}, lance.__version__)),
        ("PREVIEW_FAILED", ("caption", {"caption": "FM"}), ("shapes text", {"text": "INVERTED"})),
        ("RECALL_LOW", ("vector", {"vector": "IVF_PQ"}), ("vector", {"vector": "IVF_FLAT"})),
    ],
)
def test_a_job_leaves_something_out_only_for_a_cause(code, cause, other):
    leave_out(code, *cause)
    with pytest.raises(Failed, match="without a cause"):
        leave_out(code, *other)


def test_nothing_stands_in_for_our_maintenance_on_the_twin():
    ours = ["maintain optimize", "maintain compact", "merge", "run", "reclaim", "erase", "repair confirmed", "drop id"]
    steps = [Taken(line, 0, 0) for line in ("create 40", *ours, "build vector", "append 1")]
    assert [step.line for step in untouched(steps)] == ["create 40", "append 1"]
