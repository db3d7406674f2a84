"""Runs a master and a worker on this machine."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Literal, overload

from lancemaster._client import Client
from lancemaster._program import Failed, Folder, Process, Rule, Timeout, flags
from lancemaster._results import JSON, Plan, Run

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

    class RunOptions(Rule, total=False):
        """The other flags of `lancemaster run`."""

        tables: str | Sequence[str]
        rules: Folder
        timeout: Timeout
        data: Folder
        python: Folder


# A start may have to install pylance.
START_SECONDS = 30 * 60
# A master of this machine wants no token and no TLS, whatever the environment has for another one.
PLAIN = {f"LANCEMASTER_{name}": "" for name in ("TOKEN", "TOKEN_FILE", "TLS_CA", "TLS_CERT", "TLS_KEY")}


@overload
def run(
    folder: Folder,
    *,
    dry_run: Literal[False] = False,
    env: Mapping[str, str] | None = None,
    **options: Unpack[RunOptions],
) -> Run: ...
@overload
def run(
    folder: Folder, *, dry_run: Literal[True], env: Mapping[str, str] | None = None, **options: Unpack[RunOptions]
) -> Plan: ...
def run(
    folder: Folder, *, dry_run: bool = False, env: Mapping[str, str] | None = None, **options: Unpack[RunOptions]
) -> Run | Plan:
    """Do what the tables in a folder or at a URI need now. `env` adds variables, such as the credentials of a store.

    If a job fails or a table needs attention, it raises Failed, whose `result` is the Run.
    """
    read: Callable[[JSON], Run | Plan] = Plan.of if dry_run else Run.of
    words = ["run", "--stop-with-stdin", *flags(dry_run=dry_run, **options), "--", os.fspath(folder)]
    try:
        return Process(words, env or {}, read).result()
    except Failed as failed:
        lines = [f"job {j.id} on {j.uri} failed: {j.message}" for j in failed.result.jobs if j.failed]
        lines += [f"{table}: {problem}" for table, problem in failed.result.attention]
        raise Failed("\n".join(lines), failed.status, failed.result) from None


class Master(Client):
    """A master and a worker that `up` has started. They stop with the `with` block, with `stop`, or with Python."""

    def __init__(self, process: Process[str], address: str) -> None:
        super().__init__({**PLAIN, "LANCEMASTER_ADDR": address})
        self._process = process
        self.address = address
        self.url = address if address.startswith("unix:") else f"http://{address}/"

    def stop(self) -> None:
        """Stop them. The next start goes on with the jobs that were running."""
        self._process.stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def up(
    folder: Folder,
    *,
    listen: str = "127.0.0.1:0",
    data: Folder | None = None,
    python: Folder | None = None,
    env: Mapping[str, str] | None = None,
) -> Master:
    """Start a master and a worker for the tables in a folder or at a URI, by default on a free port."""
    words = ["up", "--stop-with-stdin", *flags(listen=listen, data=data, python=python), "--", os.fspath(folder)]
    process: Process[str] = Process(words, env or {}, lambda ready: ready["address"])
    limit = threading.Timer(START_SECONDS, process.child.terminate)
    limit.start()
    address = None
    try:
        address = process.answer()
    finally:
        limit.cancel()
        if address is None:
            process.stop()
    if address is None:
        raise process.failure()
    return Master(process, address)
