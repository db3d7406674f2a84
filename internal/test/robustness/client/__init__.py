"""An application in a process of its own, so that it can have any release of LanceDB, and can crash."""

from __future__ import annotations

import contextlib
import os
import select
import signal
import subprocess
from pathlib import Path
from typing import Any

from robustness import Failed
from robustness.client.protocol import decode, encode
from robustness.processes import PATIENCE


class CallFailed(Failed):
    """A call has raised an error, or its process has ended."""


class Client(contextlib.AbstractContextManager):
    """Starts its command with the first call, and again after a crash or a hang."""

    def __init__(self, *command: str | Path, log: Path = Path(os.devnull), patience: int = PATIENCE, **variables: str):
        self.command = command
        self.log = log
        self.patience = patience
        self.variables = variables
        self.process: subprocess.Popen[str] | None = None

    @classmethod
    def of(cls, release: Path, **options: Any) -> Client:
        """Return the plain application, for the folder in which a release is installed."""
        if (release / "node_modules").exists():
            return cls("node", Path(__file__).with_name("application.mjs"), release, **options)
        return cls(release / "bin/python3", "-m", "robustness.client.application", **options)

    def call(self, function: str, table: Path | str, /, **arguments: object) -> Any:
        answer = self.exchange([function, str(table), arguments])
        if "error" in answer:
            raise CallFailed(f"the application's {function} fails", answer["error"])
        return answer["value"]

    def exchange(self, request: object) -> dict[str, Any]:
        process = self.process or self.start()
        with contextlib.suppress(BrokenPipeError):
            print(encode(request), file=process.stdin, flush=True)
        answered = select.select([process.stdout], [], [], self.patience)[0]
        line = process.stdout.readline() if answered else ""
        if not line:
            self.__exit__()
            return {"error": "it crashed" if answered else "it hangs"}
        return decode(line)

    def start(self) -> subprocess.Popen[str]:
        env = os.environ | {"PYTHONPATH": str(Path(__file__).parents[2])} | self.variables
        with self.log.open("a") as log:
            streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen(self.command, env=env, text=True, start_new_session=True, **streams)
        return self.process

    def __exit__(self, *_: object) -> None:
        if self.process:
            with contextlib.suppress(BrokenPipeError, ProcessLookupError), self.process:
                os.killpg(self.process.pid, signal.SIGKILL)  # with what a wrapper has started
            self.process = None
