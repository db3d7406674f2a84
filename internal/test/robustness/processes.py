"""Runs lancemaster and an S3 server. Time limits only end a run that hangs."""

from __future__ import annotations

import contextlib
import json
import os
import re
import secrets
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Container, Iterator
from pathlib import Path
from typing import Any

from robustness import require

PATIENCE = 300  # seconds
ROOT = Path(__file__).parents[3]
BIN = Path(os.environ.get("LANCEMASTER_BIN", ROOT / "bin"))
PROGRAM = BIN / "lancemaster"
PYTHON = os.environ.get("LANCEMASTER_PYTHON", sys.executable)  # of the worker


def wait(missing: Callable[[], object], pause: float = 1) -> None:
    deadline = time.monotonic() + PATIENCE
    while what := missing():
        require(time.monotonic() < deadline, f"nothing has helped in {PATIENCE} s", what)
        time.sleep(pause)


def free_port() -> int:
    """Linux gives ports from 32768 on to sockets that name none, so one of those could be taken before its use."""
    for _ in range(100):
        port = 10_000 + secrets.randbelow(10_000)
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise OSError("no port is free")


def environment() -> dict[str, str]:
    """Return the variables for a child. lancemaster must use neither the user's master nor the suite's engine."""
    hidden = re.compile("PYTHONPATH|LANCEMASTER_(?!CI_MARK)")
    return {name: value for name, value in os.environ.items() if not hidden.match(name)}


@contextlib.contextmanager
def started(*command: str | Path, log: Path, stdout: int | None = None, **variables: str) -> Iterator[subprocess.Popen]:
    """Start a command, and in the end kill it with its children."""
    with log.open("a") as out:
        streams: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": stdout or out, "stderr": out}
        process = subprocess.Popen(command, env=environment() | variables, text=True, start_new_session=True, **streams)
    try:
        yield process
    finally:
        with contextlib.suppress(BrokenPipeError, ProcessLookupError), process:
            os.killpg(process.pid, signal.SIGKILL)


def run(
    *command: object, statuses: Container[int] = (0,), patience: int = PATIENCE, **variables: str
) -> subprocess.CompletedProcess:
    """Run a command to its end, which must have one of the statuses."""
    words = list(map(str, command))
    ran = subprocess.run(
        words, check=False, input="", capture_output=True, text=True, env=environment() | variables, timeout=patience
    )
    symptom = f"{Path(words[0]).name} {words[1]} exits with {ran.returncode}"
    require(ran.returncode in statuses, symptom, f"{' '.join(words[1:])}: {ran.stderr}{ran.stdout}")
    return ran


def lancemaster(*words: object, **options: Any) -> Any:
    """Run a command, and return its JSON. If it prints none, return its message under "error"."""
    ran = run(PROGRAM, *words, "--output=json", **options)
    return json.loads(ran.stdout) if ran.stdout else {"error": ran.stderr}


def learn_command(folder: Path, *flags: str) -> list[str | Path]:
    """Return the wrapper that learns from an application."""
    return [PROGRAM, "learn", folder, "--yes", *flags, "--python", PYTHON, "--"]


class Master(contextlib.AbstractContextManager):
    """lancemaster up. Calling it runs a command against it."""

    def __init__(self, tables: Path | str, log: Path, *flags: str, python: Path | str = PYTHON) -> None:
        self.address = f"127.0.0.1:{free_port()}"
        self.log = log
        self.flags = [tables, *flags] if "--stub" in flags else [tables, *flags, "--python", python]
        self.running = contextlib.ExitStack()

    def __enter__(self) -> Master:
        start = self.log.stat().st_size if self.log.exists() else 0
        command = [PROGRAM, "up", "--listen", self.address, "--log-level=info", "--stop-with-stdin", *self.flags]
        self.process = self.running.enter_context(started(*command, log=self.log))
        wait(lambda: self.process.poll() is None and b"LANCEMASTER_ADDR" not in self.log.read_bytes()[start:], 0.1)
        require(self.process.poll() is None, "lancemaster up has ended", self.log.read_text()[-1000:])
        return self

    def __call__(self, *words: object, **options: Any) -> Any:
        return lancemaster(*words, f"--addr={self.address}", **options)

    def __exit__(self, *_: object) -> None:
        with self.running:
            self.process.communicate(timeout=PATIENCE)


@contextlib.contextmanager
def s3(folder: Path, *flags: str | Path) -> Iterator[dict[str, str]]:
    """Serve each subfolder as a bucket. Yield the variables with which Lance and lancemaster open it."""
    port = free_port()

    def silent() -> str:
        with socket.socket() as client:
            return "the S3 server has not started" if client.connect_ex(("127.0.0.1", port)) else ""

    key = "not-a-secret"
    variables = {"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": key, "AWS_REGION": "us-east-1"}
    command = [BIN / "tools/versitygw", "--quiet", "--port", f"127.0.0.1:{port}", *flags, "posix", folder]
    env = {"ROOT_ACCESS_KEY": "tester", "ROOT_SECRET_KEY": key}
    with subprocess.Popen(command, env=env, stdout=subprocess.DEVNULL) as server:
        try:
            wait(silent, 0.1)
            yield variables | {"AWS_ENDPOINT": f"http://127.0.0.1:{port}", "AWS_ALLOW_HTTP": "true"}
        finally:
            server.kill()  # its orderly stop waits for idle connections
