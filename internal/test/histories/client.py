"""Keeps one process of application.py for a release, and starts another if it crashes or hangs."""

from __future__ import annotations

import json
import select
import subprocess
from pathlib import Path
from typing import Any

from model import Violation

TIMEOUT = 120  # seconds; a call takes milliseconds, and some releases deadlock
APPLICATION = Path(__file__).with_name("application.py")
MEASURED = Path(__file__).parents[1] / "compatibility/measured"


class CallFailed(Violation):
    """A call raised an error, or its process ended."""


class Client:
    def __init__(self, environment: Path, script: Path = APPLICATION) -> None:
        self.command = [str(environment / "bin/python3"), str(script)]
        self.process: subprocess.Popen[str] | None = None
        self.lance: str = json.loads((MEASURED / f"{environment.name}.json").read_text())["lance"]

    def call(self, function: str, table: Path, *arguments: object) -> Any:
        if not self.process:
            pipe = subprocess.PIPE
            self.process = subprocess.Popen(self.command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, text=True)
        assert self.process.stdout
        print(json.dumps([function, str(table), *arguments]), file=self.process.stdin, flush=True)
        answered = select.select([self.process.stdout], [], [], TIMEOUT)[0]
        line = self.process.stdout.readline() if answered else ""
        if not line:
            self.close()
            raise CallFailed(f"the application's {function} fails", "it crashed" if answered else "it hangs")
        answer = json.loads(line)
        if "error" in answer:
            raise CallFailed(f"the application's {function} fails", answer["error"])
        return answer["value"]

    def close(self) -> None:
        if self.process:
            with self.process:
                self.process.kill()
            self.process = None
