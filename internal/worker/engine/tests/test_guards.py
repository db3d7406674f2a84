"""Crosses all kinds of jobs with all guards. Each guard has tests of its own for what it refuses."""

from __future__ import annotations

import inspect
import json
import shutil
from pathlib import Path

import lance
import pytest

from engine import commit, operations
from engine.commit import Guard
from engine.lancelib import manifest
from engine.lancelib.table import Table
from engine.outcome import Failure, Outcome
from engine.safety import autocleanup, flags, formats, memwal, readers, store, writers
from engine.tests.conftest import rows
from engine.tests.damages import (
    accepted,
    append,
    data_file,
    harm,
    index_files,
    job,
    manifests,
    plain,
    run,
)

GUARDS = {
    Guard.STORE: (store, "check"),
    Guard.UNKNOWN_FLAGS: (formats, "check_flags"),
    Guard.HIDDEN_SEGMENTS: (formats, "check_segments"),
    Guard.FOREIGN_INDEXES: (readers, "check_foreign_indexes"),
    Guard.LIVE_FILES: (autocleanup, "check_files"),
    Guard.AUTO_CLEANUP: (autocleanup, "check"),
    Guard.DISK: (commit, "check_space"),
    Guard.MEMWAL: (memwal, "check"),
    Guard.FEATURE_FLAGS: (flags, "check"),
    Guard.WRITERS: (writers.Clearance, "require"),
    "sync": (Table, "synced"),
}
EXEMPT = {("CLEANUP", Guard.HIDDEN_SEGMENTS), ("CREATE settle", Guard.AUTO_CLEANUP), ("REPAIR", Guard.FOREIGN_INDEXES)}
ONLY_INDEXES = ("CREATE", "CREATE settle", "REPLACE", "DROP", "OPTIMIZE", "REPAIR index", "UNDO")
EXEMPT |= {(kind, Guard.WRITERS) for kind in ONLY_INDEXES}


def asked(uri: str, mutation: str, index: str = "", **more) -> dict:
    more |= {"index_name": index, "column_name": "id", "index_type": "BTREE", "older_than_ms": 0}
    return job(uri, mutation, admitted_dataset_version=lance.dataset(uri).version, **more)


def repair_of(uri: str, file: Path) -> dict:
    harm(file)
    return accepted(uri)


def undo_of(request: dict) -> dict:
    undone = request | run(request) | {"mutation": request["mutation_type"], "uuid": request["job_uuid"]}
    return job(request["dataset_uri"], "UNDO", undoes_json=json.dumps(undone))


JOBS = {
    "CREATE": lambda uri: asked(uri, "CREATE", "new"),
    "CREATE settle": lambda uri: asked(uri, "CREATE", "new", settle=True),
    "REPLACE": lambda uri: asked(uri, "REPLACE", "idx"),
    "DROP": lambda uri: asked(uri, "DROP", "idx"),
    "OPTIMIZE": lambda uri: asked(uri, "OPTIMIZE"),
    "COMPACT": lambda uri: asked(uri, "COMPACT"),
    "CLEANUP": lambda uri: asked(uri, "CLEANUP"),
    "ERASE": lambda uri: asked(uri, "ERASE", where="id = 1", erasure_json="{}"),
    "REPAIR": lambda uri: repair_of(uri, data_file(uri)),
    "REPAIR index": lambda uri: repair_of(uri, index_files(uri, "idx")[0]),
    "UNDO": lambda uri: undo_of(asked(uri, "DROP", "idx")),
    "UNDO repair": lambda uri: undo_of(repair_of(uri, data_file(uri))),
}
WRITING = [name for name, operation in operations.OPERATIONS.items() if not operation.read_only]


def at_the_commit() -> bool:
    """Say whether commit.py is about to make a change. A job's early check does not count."""
    frame = inspect.currentframe()
    while frame := frame.f_back:
        if frame.f_code.co_filename == commit.__file__ and frame.f_code.co_name not in ("check", "<lambda>"):
            return True
    return False


@pytest.mark.long
@pytest.mark.parametrize("kind", sorted({*WRITING, *JOBS}))
def test_each_guard_stops_each_kind_of_job(tmp_path, monkeypatch, kind):
    model = str(tmp_path / "model")
    plain(model).create_scalar_index("id", "BTREE", name="idx")
    append(model, 1000)
    request = JOBS[kind](model)
    for guard in [*Guard, "sync"]:
        uri = str(shutil.copytree(model, tmp_path / str(guard)))
        before, real = manifests(uri), getattr(*GUARDS[guard])

        def objects(*args, real=real):
            if at_the_commit():
                raise Failure(Outcome.REFUSED, "the guard objects")
            return real(*args)

        with monkeypatch.context() as patch:
            patch.setattr(*GUARDS[guard], objects)
            patch.setattr("engine.attempts.PAUSES", ())
            message = run(request | {"dataset_uri": uri})["message"]
        stopped = (kind, guard) not in EXEMPT
        is_unchanged = manifests(uri) == before
        if (kind, guard) == ("COMPACT", Guard.WRITERS):  # it may reserve fragment ids, which fails no writer
            is_unchanged = len(lance.dataset(uri).get_fragments()) == len(lance.dataset(model).get_fragments())
        assert (is_unchanged, "the guard objects" in message) == (stopped, stopped), (guard, message)


@pytest.mark.parametrize("kind", ["OPTIMIZE", "COMPACT"])
def test_the_guards_of_all_steps_share_one_reading_of_the_segments(uri, monkeypatch, kind):
    lance.dataset(uri).create_scalar_index("id", "BTREE", name="idx")
    lance.write_dataset(rows(10), uri, mode="append")
    read = []

    def counted(real):
        def both(table, version, *more):
            read.extend([version] if table.uri == uri else [])  # not those of clones
            return real(table, version, *more)

        return both

    monkeypatch.setattr(manifest, "stored", counted(manifest.stored))
    monkeypatch.setattr(manifest, "read_section", counted(manifest.read_section))
    assert run(JOBS[kind](uri))["outcome"] == Outcome.DONE
    assert read == ([3, 4] if kind == "COMPACT" else [3])  # it has reserved fragment ids
