"""Runs lancemaster and the applications. Time limits only end a run that hangs."""

from __future__ import annotations

import json
import re
import select
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

PATIENCE = 300  # seconds


class Failed(Exception):
    """A call failed, or a promise does not hold."""


def wait(missing: Callable[[], str]) -> None:
    deadline = time.monotonic() + PATIENCE
    while what := missing():
        if time.monotonic() > deadline:
            raise Failed(f"after {PATIENCE} s: {what}")
        time.sleep(1)


@contextmanager
def running(*command: str | Path, **streams: Any) -> Iterator[subprocess.Popen]:
    with subprocess.Popen(command, text=True, **streams) as process:
        try:
            yield process
        finally:
            process.terminate()
            try:
                process.wait(PATIENCE)
            finally:
                process.kill()


@contextmanager
def master(
    program: Path, folder: Path, log: Path, python: str = sys.executable, patience: int = PATIENCE
) -> Iterator[Callable[..., Any]]:
    """Run lancemaster up, and yield a function that runs a command against it."""
    up = ("up", folder, "--listen", "127.0.0.1:0", "--python", python, "--log-level", "info")
    with log.open("w") as out, running(program, *up, stdout=out, stderr=out) as process:

        def address() -> str:
            if process.poll() is not None:
                raise Failed(f"lancemaster up ended; see {log}")
            return "".join(re.findall(r"export LANCEMASTER_ADDR=(\S+)", log.read_text())[:1])

        wait(lambda: "" if address() else "lancemaster up is not ready")
        common = ["--addr", address(), "-o", "json"]

        def run(*args: str) -> str:
            ran = subprocess.run(
                [program, *args, *common], capture_output=True, text=True, timeout=patience, check=False
            )
            if ran.returncode:
                raise Failed(f"lancemaster {' '.join(args)}: {ran.stderr}{ran.stdout}")
            return ran.stdout

        yield run


@contextmanager
def application(log: Path, *command: str | Path) -> Iterator[Callable[..., Any]]:
    """Run an application, and yield a function that calls one of its methods."""
    pipe = subprocess.PIPE
    with log.open("w") as out, running(*command, stdin=pipe, stdout=pipe, stderr=out) as process:

        def call(method: str, table: Path, **arguments: Any) -> Any:
            assert process.stdout
            print(json.dumps([method, str(table), arguments]), file=process.stdin, flush=True)
            if not select.select([process.stdout], [], [], PATIENCE)[0] or not (line := process.stdout.readline()):
                raise RuntimeError(f"no answer to {method} on {table}; see {log}")
            answer = json.loads(line)
            if "error" in answer:
                raise Failed(f"{method} on {table}: {answer['error']}")
            return answer["value"]

        yield call
