"""The harness's end of staged.py."""

import os
import signal
import socketserver
import threading
from collections.abc import Callable
from typing import Any


class Stages(socketserver.TCPServer):
    """Calls on_stage with the words of each stage, while the job stands still."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.on_stage: Callable[[list[str]], None] = lambda _: None
        self.waiting = 0  # the process of that job
        self._in_stage = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: Any, _: object) -> None:
        process, *words = request.makefile().readline().split() or [0]
        self.waiting = int(process)
        with self._in_stage:
            self.on_stage(words)
        self.waiting = 0

    def settle(self) -> None:
        """Wait for the steps that follow a kill at the same stage."""
        with self._in_stage:
            pass

    def kill(self) -> None:
        if self.waiting:
            os.kill(self.waiting, signal.SIGKILL)
