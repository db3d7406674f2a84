"""Tests of who can use the files that a job creates. The worker's own tests cover a change of user."""

from __future__ import annotations

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from engine.outcome import Outcome
from engine.safety import owner
from engine.tests.test_engine import request, run

STRANGER = 54321  # neither a user nor a group of this machine


@pytest.mark.parametrize("mode", [0o700, 0o755, 0o770])
def test_new_files_have_the_modes_of_the_table(uri, mode):
    Path(uri, "_versions").chmod(mode)
    before, umask = set(Path(uri).rglob("*")), os.umask(0o077)
    try:
        assert run(request(uri))["outcome"] == Outcome.DONE
    finally:
        os.umask(umask)
    assert {path.stat().st_mode & 0o777 for path in set(Path(uri).rglob("*")) - before} == {mode, mode & 0o666}


@pytest.mark.parametrize(
    ("umask", "same_group", "usable"),
    [(0o022, True, False), (0o002, True, True), (0o002, False, False), (0, False, True)],
)
def test_another_user_needs_a_shared_table(tmp_path, umask, same_group, usable):
    model = SimpleNamespace(st_uid=STRANGER, st_gid=tmp_path.stat().st_gid if same_group else STRANGER)
    umask = os.umask(umask)
    try:
        assert owner.shared(tmp_path, model) == usable
    finally:
        os.umask(umask)
    assert not list(tmp_path.iterdir())
