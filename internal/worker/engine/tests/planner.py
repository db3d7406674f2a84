"""Gives an engine that runs without a worker the plans of one, from the program in internal/test/planner."""

from __future__ import annotations

import fcntl
import json
import os
import subprocess
import weakref
from dataclasses import asdict
from pathlib import Path
from typing import Any

from engine.lancelib import disk
from engine.lancelib.table import plain
from engine.maintenance import tiers
from engine.protocol import Supervisor
from engine.request import Request

ROOT = Path(__file__).resolve().parents[4]
BUILT = "ENGINE_TESTS_PLANNER"  # the variable that names the program, once it is up to date
PLANNERS: weakref.WeakKeyDictionary[Supervisor, subprocess.Popen[str]] = weakref.WeakKeyDictionary()


def program() -> Path:
    """Build it once for this process and its children. Other test processes may do so at the same time."""
    if BUILT in os.environ:
        return Path(os.environ[BUILT])
    path = ROOT / "bin" / "planner"
    path.parent.mkdir(exist_ok=True)
    with path.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(["go", "build", "-buildvcs=false", "-o", path, "./internal/test/planner"], cwd=ROOT, check=True)
    os.environ[BUILT] = str(path)
    return path


def plan(supervisor: Supervisor, request: Request, question: dict[str, object]) -> dict[str, Any]:
    if supervisor not in PLANNERS:
        PLANNERS[supervisor] = subprocess.Popen([program()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        weakref.finalize(supervisor, PLANNERS[supervisor].__exit__, None, None, None)
    process = PLANNERS[supervisor]
    assert process.stdin
    assert process.stdout
    folder = disk.local(request.dataset_uri)
    table = folder.absolute().as_uri() if folder else plain(request.dataset_uri)
    line = {"table": table, "options": request.storage_options, "limits": tiers.LIMITS, "question": question}
    print(json.dumps(line, default=asdict), file=process.stdin, flush=True)
    return dict(json.loads(process.stdout.readline()))


def install() -> None:
    setattr(Supervisor, "plan", plan)  # noqa: B010
