"""Decodes in a process of its own, since some corrupt bytes make Lance abort: python -m engine.damage.sandbox."""

from __future__ import annotations

import contextlib
import os
import pickle
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from pathlib import Path
from typing import ParamSpec, TypeVar, cast

from engine.damage.structure import CorruptError
from engine.lancelib import relative
from engine.outcome import Failure, Outcome

CRASHES = (signal.SIGABRT, signal.SIGSEGV, signal.SIGBUS, signal.SIGILL)  # a lack of memory is a SIGKILL
RETURNED, CORRUPT, FAILED = range(3)

P = ParamSpec("P")
R = TypeVar("R")


class Sandbox:
    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> subprocess.Popen[bytes]:
        self._process = self._process or subprocess.Popen(
            [sys.executable, "-E", "-B", "-m", __name__],
            cwd=Path(__file__).parents[2],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        return self._process

    def stop(self) -> int:
        process, self._process = self._process, None
        if not process:
            return 0
        with contextlib.suppress(BrokenPipeError), process:
            process.kill()
        return process.wait()

    def call(self, request: object) -> object:
        process = self.start()
        try:
            if process.stdin and process.stdout:
                pickle.dump(request, process.stdin)
                process.stdin.flush()
                how, value = pickle.load(process.stdout)
        except (BrokenPipeError, EOFError, pickle.UnpicklingError):
            if (status := self.stop()) in [-crash for crash in CRASHES]:
                raise CorruptError("Lance crashes when it decodes this") from None
            raise Failure(Outcome.FAILED, f"the process that decodes ended with status {status}", retry=True) from None
        if how != RETURNED:
            raise CorruptError(*value) if how == CORRUPT else RuntimeError(value)
        return value


ACTIVE: ContextVar[Sandbox | None] = ContextVar("sandbox", default=None)


@contextlib.contextmanager
def used() -> Iterator[None]:
    """Send calls to a sandbox, which starts with the first one."""
    sandbox = Sandbox()
    token = ACTIVE.set(sandbox)
    try:
        yield
    finally:
        ACTIVE.reset(token)
        sandbox.stop()


def call(function: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
    """Call a function of a module: in the sandbox, if one is in use."""
    sandbox = ACTIVE.get()
    return cast(R, sandbox.call((function, args, kwargs))) if sandbox else function(*args, **kwargs)


def serve() -> None:
    answers = os.fdopen(os.dup(1), "wb")
    os.dup2(2, 1)  # what a library prints goes to standard error
    while sys.stdin.buffer.peek():  # type: ignore[union-attr]
        function, args, kwargs = pickle.load(sys.stdin.buffer)
        try:
            answer = RETURNED, function(*args, **kwargs)
        except CorruptError as error:
            answer = CORRUPT, (str(error), error.proven)
        except BaseException as error:  # a panic in Lance is no Exception
            answer = FAILED, str(error)
        pickle.dump(answer, answers)
        answers.flush()


if __name__ == "__main__":
    with relative.linked():
        serve()
