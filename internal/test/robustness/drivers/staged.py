"""The engine's process, changed so that it waits for the harness at each stage. It needs only names that 0.4.0 has."""

import contextlib
import importlib
import json
import os
import pkgutil
import socket
import sys
import threading
from dataclasses import asdict
from types import SimpleNamespace
from typing import Any, cast

from engine import operations, protocol
from robustness.client.protocol import serve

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


class Staged:
    """Stands between a job and its supervisor. A stage is a new kind of progress, or a request to change the table."""

    def __init__(self, request: dict[str, Any], supervisor: protocol.Supervisor) -> None:
        self.job = request["mutation_type"].lower()
        self.supervisor = supervisor
        self.last = ""

    def __getattr__(self, name: str) -> Any:
        if name in ("ready", "permit"):
            self.stop_at(name)
        return getattr(self.supervisor, name)

    def progress(self, stage: str, *amounts: Any) -> None:
        if stage != self.last and threading.current_thread() is threading.main_thread():
            self.stop_at(stage)
        self.supervisor.progress(stage, *amounts)

    def stop_at(self, stage: str) -> None:
        self.last = stage
        with socket.create_connection(("127.0.0.1", int(os.environ["STAGES_PORT"]))) as harness:
            harness.sendall(f"{os.getpid()} job {self.job} {stage}\n".encode())
            harness.recv(1)


def run_alone(**request: Any) -> object:
    return json.loads(json.dumps(operations.run(cast(Any, request), protocol.Supervisor()), default=asdict))


def main() -> None:
    for setting, value in SETTINGS.items():
        path, _, name = setting.rpartition(".")
        module = pkgutil.resolve_name(f"engine.{path}")
        assert hasattr(module, name), f"the engine has no {setting}"
        setattr(module, name, value)
    with contextlib.suppress(ImportError):  # releases up to 0.7.0 never wait for the file of a dead append
        cast(Any, importlib.import_module("engine.safety.uncommitted")).LEFT_OVER = 0
    run: Any = operations.run
    operations.run = lambda request, supervisor, *more: run(request, Staged(request, supervisor), *more)
    if "engine" in sys.argv:  # a worker has started it
        importlib.import_module("engine.__main__")
    with contextlib.suppress(ImportError):  # releases up to 0.8.0 make their own plans
        importlib.import_module("engine.tests.planner").install()
    serve(lambda _: SimpleNamespace(run=run_alone))


if __name__ == "__main__":
    main()
