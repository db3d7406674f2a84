"""Our commits set off a table's own cleanup only where it does no harm."""

from __future__ import annotations

import json
import os
import shutil
import time
from datetime import datetime, timedelta
from pathlib import Path

import lance
import pytest
from lance.fragment import write_fragments

from engine.integrity import rebuild
from engine.outcome import Outcome
from engine.safety import autocleanup
from engine.tests import damages
from engine.tests.conftest import ROWS, rows
from engine.tests.test_engine import append, request, run
from engine.tests.test_maintenance import keep, versions

pytestmark = pytest.mark.usefixtures("through_lance")  # our own commits set off no cleanup

JOBS = {
    "create": lambda uri, **more: run(request(uri, column="text", index_name="new", **more)),
    "replace": lambda uri, **more: run(request(uri, "REPLACE", **more)),
    "drop": lambda uri, **more: run(request(uri, "DROP", **more)),
    "optimize": lambda uri, **more: keep(uri, "OPTIMIZE", **more),
    "compact": lambda uri, **more: keep(uri, "COMPACT", **more),
}


def clean_at(uri, commit):
    """Have the table remove all old versions in the n-th commit from now."""
    lance.dataset(uri).create_scalar_index("id", "BTREE", name="idx")
    append(uri)
    ds = lance.dataset(uri)
    ds.optimize.enable_auto_cleanup({"interval": ds.version + 1 + commit, "older_than_seconds": 0})
    return versions(uri)


@pytest.mark.sampled
@pytest.mark.parametrize("commit", [1, 2, 3])
@pytest.mark.parametrize("job", JOBS)
def test_no_job_removes_versions_that_the_rule_keeps(uri, job, commit):
    before = clean_at(uri, commit)
    ended = JOBS[job](uri, keep_since_ms=1)
    assert versions(uri)[: len(before)] == before
    if commit <= (2 if job == "compact" else 1):
        assert (ended["outcome"], "disable_auto_cleanup" in ended["message"]) == (Outcome.REFUSED, True)
    else:
        assert ended["outcome"] == Outcome.DONE, ended


@pytest.mark.parametrize("protection", [{}, {"keep_since_ms": int(1000 * time.time()) + 86_400_000}])
def test_versions_that_nobody_keeps_may_go(uri, protection):
    clean_at(uri, 1)
    assert JOBS["create"](uri, **protection)["outcome"] == Outcome.DONE
    assert 1 not in versions(uri)


def test_a_damaged_branch_stops_no_commit_to_the_table(uri):
    lance.dataset(uri).create_branch("dev")
    clean_at(uri, 1)
    next(Path(uri).glob("tree/dev/_versions/*.manifest")).write_bytes(b"")
    ended = JOBS["create"](uri, keep_since_ms=int(1000 * time.time()) + 86_400_000)
    assert ended["outcome"] == Outcome.DONE, ended


@pytest.mark.parametrize(
    ("work", "since", "outcome"),
    [
        ("rollback", autocleanup.KEEP_ALL, Outcome.REFUSED),
        ("rebuild", autocleanup.KEEP_ALL, Outcome.REFUSED),
        ("rebuild", 2, Outcome.DONE),
        ("no repair", autocleanup.KEEP_ALL, Outcome.DONE),
    ],
)
def test_only_a_repair_keeps_a_version_that_the_next_write_would_remove(tmp_path, monkeypatch, work, since, outcome):
    uri = str(tmp_path / "table")
    damages.plain(uri).create_scalar_index("id", "BTREE")
    lance.dataset(uri).update_config({f"{autocleanup.PREFIX}interval": "1", f"{autocleanup.PREFIX}older_than": "1h"})
    files = set(Path(uri).glob("data/*"))
    first, second, *_ = (version["timestamp"].astimezone() for version in damages.append(uri, 1000).versions())
    harmed = {"rollback": set(Path(uri).glob("data/*")) - files, "rebuild": damages.index_files(uri, "id_idx")}
    for file in harmed.get(work, []):
        damages.harm(file)

    class Later(datetime):
        @classmethod
        def now(cls, _=None):
            return first + (second - first) / 2 + timedelta(hours=1)

    monkeypatch.setattr(autocleanup, "datetime", Later)
    asked = damages.accepted(uri) if work in harmed else request(uri, index_name="other", column="text")
    ended = damages.run(asked | {"keep_since_ms": since})
    assert (ended["outcome"], "auto_cleanup" in ended["message"]) == (outcome, outcome == Outcome.REFUSED), ended


def test_a_refusal_that_arises_during_a_rebuild_does_not_cost_the_index(tmp_path, monkeypatch):
    uri = str(tmp_path / "table")
    damages.plain(uri).create_scalar_index("id", "BTREE")
    for file in damages.index_files(uri, "id_idx"):
        damages.harm(file)
    asked, create = damages.accepted(uri), rebuild.create

    def with_auto_cleanup(build):
        ds = lance.dataset(uri)
        ds.optimize.enable_auto_cleanup({"interval": ds.version + 2, "older_than_seconds": 0})
        return create(build)

    with monkeypatch.context() as patch:
        patch.setattr(rebuild, "create", with_auto_cleanup)
        ended = damages.run(asked | {"keep_since_ms": autocleanup.KEEP_ALL})
    assert (ended["outcome"], "auto_cleanup" in ended["message"]) == (Outcome.REFUSED, True), ended
    lance.dataset(uri).optimize.disable_auto_cleanup()
    damages.repair(uri)
    assert [index.name for index in lance.dataset(uri).describe_indices()] == ["id_idx"]


@pytest.mark.sampled
@pytest.mark.parametrize("job", JOBS)
def test_a_branch_survives_each_job(uri, job):
    lance.write_dataset(rows(10), lance.dataset(uri).create_branch("dev"), mode="append")
    lance.write_dataset(rows(ROWS), uri, mode="overwrite", max_rows_per_file=ROWS // 3)
    clean_at(uri, 1)
    ended = JOBS[job](f"file://{uri}")
    assert ended["outcome"] == Outcome.DONE, ended
    assert lance.dataset(uri).checkout_version(("dev", None)).to_table().num_rows == ROWS + 10


@pytest.mark.parametrize("job", JOBS)
@pytest.mark.parametrize("user", ["a branch without its ref", "a sync"])
@pytest.mark.sampled
def test_no_job_has_lance_delete_what_is_not_proven_dead(uri, job, user):
    if user == "a sync":
        (fragment,) = write_fragments(rows(10), uri)
        os.utime(Path(uri, "data", fragment.files[0].path), (0, 0))
    else:
        lance.dataset(uri).create_branch("dev")
        lance.write_dataset(rows(ROWS), uri, mode="overwrite", max_rows_per_file=ROWS // 3)
        shutil.rmtree(Path(uri, "_refs"))
    before = clean_at(uri, 1)
    ended = JOBS[job](uri)
    assert (ended["outcome"] in (Outcome.REFUSED, Outcome.CONFLICT), versions(uri)) == (True, before), ended


@pytest.mark.parametrize(("is_there", "outcome"), [(True, Outcome.REFUSED), (False, Outcome.DONE)])
def test_a_file_that_the_plan_has_not_listed_may_go_only_if_it_is_gone(uri, monkeypatch, is_there, outcome):
    (fragment,) = write_fragments(rows(10), uri)
    file = Path(uri, "data", fragment.files[0].path)
    os.utime(file, (0, 0))
    clean_at(uri, 1)
    make = autocleanup.Plan

    def overlooking(*args, **terms):
        aside = file.rename(Path(uri).parent / file.name) if file.exists() else None
        plan = make(*args, **terms)
        if aside and is_there:
            aside.rename(file)
        return plan

    monkeypatch.setattr(autocleanup, "Plan", overlooking)
    assert (JOBS["drop"](uri)["outcome"], file.exists()) == (outcome, is_there)


def test_a_compaction_keeps_the_version_that_it_starts_from(uri):
    lance.dataset(uri).optimize.enable_auto_cleanup({"interval": 4, "older_than_seconds": 0})
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    assert (JOBS["compact"](uri, keep_since_ms=1)["outcome"], versions(uri)) == (Outcome.REFUSED, [2])


def policy(age: str) -> dict[str, str]:
    return {"policy_interval": "1", "policy": json.dumps({"rules": [{"type": "remove_all", "older_than": age}]})}


CONFIGS = [
    *({"interval": "1", "retain_versions": str(count)} for count in (1, 4, 5, 6, 100)),
    {"interval": "5", "retain_versions": "5"},
    {"interval": "1", "retain_versions": "2", "older_than": "1h"},
    {"interval": "1", "retain_versions": "100", "older_than": "0s"},
    {"retain_versions": "1"},
    {"older_than": "0s"},
    policy("1us"),
    policy("1h"),
    {"policy_interval": "1", "keep_one.per_interval": "1h"},
]


@pytest.mark.parametrize("config", CONFIGS, ids=str)
@pytest.mark.parametrize("job", ["create", "compact"])
@pytest.mark.long
def test_a_job_is_refused_just_if_lance_would_remove_a_version(uri, job, config):
    append(uri)
    append(uri)
    lance.dataset(uri).update_config({autocleanup.PREFIX + key: value for key, value in config.items()})
    before, twin = versions(uri), shutil.copytree(uri, f"{uri}-twin")
    assert JOBS[job](twin)["outcome"] == Outcome.DONE
    harmless = set(versions(twin)).issuperset(before)
    assert JOBS[job](uri, keep_since_ms=1)["outcome"] == (Outcome.DONE if harmless else Outcome.REFUSED)


@pytest.mark.parametrize("seconds", [1, 90, 86_400, 14 * 86_400, 40 * 86_400, 90 * 86_400, 800 * 86_400])
def test_durations_are_read_as_lance_writes_them(tmp_path, seconds):
    ds = lance.write_dataset(rows(1), tmp_path, auto_cleanup_options={"interval": 20, "older_than_seconds": seconds})
    assert autocleanup.duration(autocleanup.settings(ds)["older_than"]) == timedelta(seconds=seconds)


@pytest.mark.parametrize(("text", "days"), [("1.5d", 1.5), ("1y", 365.25), ("2wks", 14), ("48hrs", 2), ("1M", 30.44)])
def test_durations_are_read_as_people_write_them(text, days):
    assert autocleanup.duration(text) == timedelta(days=days)


@pytest.mark.parametrize("text", ["5ms", "soon", ""])
def test_other_durations_count_as_none(text):
    assert not autocleanup.duration(text)
