"""The harness's end of the batch engines: it starts them, stops a statement at its checkpoints, and takes holds."""

from __future__ import annotations

import contextlib
import select
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from robustness import present, require
from robustness.client import Client
from robustness.processes import BIN, PATIENCE, PROGRAM, started

INSTALLED = BIN / "engines"


@contextlib.contextmanager
def engine(name: str) -> Iterator[Client]:
    """Yield an engine's client, which starts with its first call."""
    require((INSTALLED / name / "done").exists(), f"{name} is not installed; run: make install-engines")
    # Ray's sockets need a short path.
    with tempfile.TemporaryDirectory(dir="/tmp", ignore_cleanup_errors=True) as scratch:
        command = (INSTALLED / name / "bin/python3", "-B", "-m", f"robustness.engines.with_{name}")
        with Client(*command, log=Path(scratch, "log"), TMPDIR=scratch) as client:
            yield client


class Engines(contextlib.ExitStack):
    """One process of each engine serves all histories, which take turns."""

    def __init__(self) -> None:
        super().__init__()
        self.clients: dict[str, Client] = {}
        self.turns: dict[str, threading.Lock] = {}

    @contextlib.contextmanager
    def borrow(self, name: str) -> Iterator[Client]:
        with self.turns.setdefault(name, threading.Lock()):
            if name not in self.clients:
                self.clients[name] = self.enter_context(engine(name))
            yield self.clients[name]


class Statement(contextlib.AbstractContextManager):
    """A call of an engine that is under way. It moves on only within `advance` and `finish`."""

    def __init__(self, client: Client, function: str, uri: str, arguments: dict[str, object]) -> None:
        self.client = client
        self.server = socket.create_server(("127.0.0.1", 0))
        self.stopped: socket.socket | None = None
        self.error: str | None = None  # empty once it has succeeded
        client.send([function, uri, arguments | {"port": self.server.getsockname()[1]}])

    def advance(self, stops: Callable[[], object]) -> bool:
        """Let it run to the first checkpoint at which `stops` is true. Return False if it has ended instead."""
        while self.error is None:
            if self.stopped:
                self.stopped.close()
            ready = select.select([self.server.fileno(), self.client.answers().fileno()], [], [], PATIENCE)[0]
            if self.server.fileno() not in ready:
                self.error = self.client.receive().get("error", "")
                break
            self.stopped = self.server.accept()[0]
            if stops():
                return True
        return False

    def finish(self) -> str:
        """Return its error, if it fails."""
        self.advance(lambda: False)
        return self.error or ""

    def __exit__(self, *_: object) -> None:
        with self.server:
            self.finish()


def slowly(client: Client, function: str, uri: str, arguments: dict[str, object], seconds: float) -> str:
    """Run a statement that computes for some seconds before its first file. Return its error, if it fails."""
    with Statement(client, function, uri, arguments) as statement:
        if statement.advance(lambda: True):
            time.sleep(seconds)
        return statement.finish()


@contextlib.contextmanager
def hold(*arguments: str, log: Path) -> Iterator[str]:
    """Keep a command running under `lancemaster hold`, and yield the hold's id."""
    command = ("sh", "-c", 'echo "granted $LANCEMASTER_HOLD"; exec cat')
    with started(PROGRAM, "hold", *arguments, "--", *command, log=log, stdout=subprocess.PIPE) as process:
        answer = present(process.stdout, "output of the hold").readline()
        require(answer.startswith("granted "), "the hold is not granted", log.read_text())
        yield answer.split()[1]
        process.communicate(timeout=PATIENCE)
        require(process.returncode == 0, "the hold fails", log.read_text())
