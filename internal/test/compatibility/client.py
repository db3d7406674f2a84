"""Keeps one process of application.py for a release, and starts another if it crashes or hangs."""

from __future__ import annotations

import json
import os
import select
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

from cases import Case

PATIENCE = 60  # seconds; a call takes about one, and some releases deadlock


class Failed(Exception):
    """A call raised an error, or its process ended."""


class Client:
    def __init__(self, environment: Path, application: str = "application.py") -> None:
        script = Path(__file__).with_name(application)
        self.command: list[str | Path] = [environment / "bin/python3", script]
        if (environment / "node_modules").exists():
            self.command = [sys.executable, script, environment]
        self.process: subprocess.Popen[str] | None = None

    def call(self, function: str, table: Path, case: Case | str) -> Any:
        if not self.process:
            pipe = subprocess.PIPE
            self.process = subprocess.Popen(
                self.command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, text=True, start_new_session=True
            )
        assert self.process.stdout
        print(json.dumps([function, str(table), str(case)]), file=self.process.stdin, flush=True)
        answered = select.select([self.process.stdout], [], [], PATIENCE)[0]
        line = self.process.stdout.readline() if answered else ""
        if not line:
            self.close()
            raise Failed("the application crashed" if answered else "the application hangs")
        answer = json.loads(line)
        if "error" in answer:
            raise Failed(answer["error"])
        return answer["value"]

    def close(self) -> None:
        if self.process:
            with self.process:
                os.killpg(self.process.pid, signal.SIGKILL)  # with its Node
            self.process = None
