"""Runs the engine in this process, with the requests that a master would send. It uses only names that 0.4.0 has."""

from __future__ import annotations

import contextlib
import importlib
import json
import pkgutil
import subprocess
import sys
import uuid
from dataclasses import asdict
from pathlib import Path
from typing import Any

from table import Table

ROOT = Path(__file__).parents[3]
NEW_TEXT_FORMAT = 4  # the first Lance that reads it
# Wait for no writer, start no process to decode, and time few queries.
SETTINGS = {
    "integrity.survey.QUIET": 0,
    "integrity.repair.sandbox.used": contextlib.nullcontext,
    "safety.writers.PATIENCE": 0,
    "safety.writers.POLL": 0,
    "quality.truth.QUERIES": 10,
    "quality.timing.SETTLING": 1,
    "quality.vectors.TIMED": 1,
    "quality.options.TIMED": 1,
    "quality.options.FEW": 5,
}
Result = dict[str, Any]


def load(revision: str, folder: Path) -> None:
    """Import the engine of a git revision, or that of the working tree."""
    root = ROOT
    if revision:
        root = folder
        archive = subprocess.check_output(["git", "archive", revision, "internal/worker", "internal/job"], cwd=ROOT)
        subprocess.run(["tar", "-x"], input=archive, cwd=root, check=True)
    sys.path.insert(0, str(root / "internal/worker"))
    importlib.import_module("engine.operations")
    for setting, value in SETTINGS.items():
        path, _, name = setting.rpartition(".")
        module = pkgutil.resolve_name(f"engine.{path}")
        assert hasattr(module, name), f"the engine has no {setting}"
        setattr(module, name, value)


def run(table: Table, mutation: str, **fields: object) -> Result:
    """Run a job. The result also has the reference by which an undo names it."""
    request = {
        "mutation_type": mutation,
        "dataset_uri": str(table.path),
        "admitted_dataset_version": table.newest(),
        "index_name": "",
        "job_id": len(table.outcomes) + 1,
        "job_uuid": str(uuid.uuid4()),
        "invocation_id": str(uuid.uuid4()),
        "attempt": 1,
        "oldest_reader": table.client.lance,
    } | fields
    if fields.get("index_type") == "INVERTED" and int(table.client.lance.split(".")[0]) < NEW_TEXT_FORMAT:
        request["text_format_version"] = 1
    supervisor = sys.modules["engine.protocol"].Supervisor()
    result: Result = json.loads(json.dumps(sys.modules["engine.operations"].run(request, supervisor), default=asdict))
    result["reference"] = {
        "job_id": request["job_id"],
        "mutation": mutation,
        "uuid": request["job_uuid"],
        "index_name": request["index_name"],
        "version": result.get("version"),
        "transaction": result.get("transaction"),
    }
    table.outcomes.append(f"{mutation} {result['outcome']}")
    table.log.append(f"    job {request['job_id']}, {mutation} {result['outcome']}: {result.get('message', '')}")
    return result
