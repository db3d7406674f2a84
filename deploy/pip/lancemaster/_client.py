"""Calls a master."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any

from lancemaster._hold import hold
from lancemaster._pin import Choice, Pin, Reach, create_pin, extend_pin, list_pins, pin, release_pin
from lancemaster._program import Duration, Folder, Process, Rule, T, Timeout, flags
from lancemaster._results import JSON, Job, Measurement, Plan, Status

if TYPE_CHECKING:
    from lance import LanceDataset
    from typing_extensions import Unpack


class Client:
    """A master's API. A table is `items`, `local/items`, a path or a URI. Threads may share a client."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env

    def _call(self, command: str, options: list[str], args: Sequence[Folder], read: Callable[[JSON], T]) -> T:
        return Process([*command.split(), *options, "--", *map(str, args)], self._env, read).result()

    def keep(
        self, tables: Folder, *, dry_run: bool = False, protect_narrower: bool = False, **rule: Unpack[Rule]
    ) -> Plan:
        """Have tables maintained from now on. `tables` may be a pattern, as `local/**`."""
        return self._call("keep", flags(dry_run=dry_run, protect_narrower=protect_narrower, **rule), [tables], Plan.of)

    def create(  # noqa: PLR0913 - the flags of one command
        self,
        table: Folder,
        column: str,
        *,
        name: str | None = None,
        type: str | None = None,
        metric: str | None = None,
        recall: float | None = None,
        filter: str | Sequence[str] | None = None,
        max_size: str | int | None = None,
        parameters: Mapping[str, object] | None = None,
        replace: bool = False,
        if_not_exists: bool = False,
        wait: bool = True,
        timeout: Timeout | None = None,
    ) -> Job | None:
        """Build an index. None says that `if_not_exists` has found one.

        `filter` names columns under whose filters the recall must hold. Queries that send no metric adopt `metric`.
        """
        options = flags(name=name, type=type, metric=metric, recall=recall, filter=filter, max_size=max_size)
        options += flags(replace=replace or None, if_not_exists=if_not_exists or None)
        options += [f"--set={key}={value}" for key, value in (parameters or {}).items()]
        job = self._call("index create", options, [table, column], lambda s: Job.of(s["job"]) if "job" in s else False)
        if not isinstance(job, Job):
            return None
        return self.wait(job, timeout=timeout) if wait else job

    def wait(self, job: Job | int, *, timeout: Timeout | None = None) -> Job:
        """Wait for the end of a job, by default for a day. One that fails raises Failed."""
        return self._call("job wait", flags(timeout=timeout), [str(job.id if isinstance(job, Job) else job)], Job.of)

    def check(
        self,
        table: Folder,
        index: str | None = None,
        *,
        queries: Folder | None = None,
        filter: str | Sequence[str] | None = None,
        timeout: Timeout | None = None,
    ) -> list[Measurement]:
        """Measure an index, or all of a table. `queries` is a .npy or Parquet file with vectors of your own."""
        args = [table] if index is None else [table, index]
        options = flags(queries=queries, filter=filter, timeout=timeout)
        return self._call("index check", options, args, Job.of).measurements

    def hold(
        self, *tables: Folder, holder: str | None = None, timeout: Timeout | None = None
    ) -> AbstractContextManager[str]:
        """Hold tables for a batch job during a `with` block. They may be patterns, as `lake/**`."""
        return hold(*tables, holder=holder, timeout=timeout, env=self._env)

    def pin(
        self,
        table: Folder,
        name: str | None = None,
        keep: Duration | None = None,
        *,
        holder: str | None = None,
        open_with: Mapping[str, Any] | None = None,
        **choice: Unpack[Choice],
    ) -> AbstractContextManager[LanceDataset]:
        """Keep one version of a table during a `with` block. This machine must be able to write in the table."""
        choice["env"] = self._with(choice)
        return pin(table, name, keep, holder=holder, open_with=open_with, **choice)

    def create_pin(self, table: Folder, name: str, keep: Duration, **choice: Unpack[Choice]) -> Pin:
        """Keep one version of a table for some time."""
        choice["env"] = self._with(choice)
        return create_pin(table, name, keep, **choice)

    def list_pins(self, table: Folder, **reach: Unpack[Reach]) -> list[Pin]:
        """Return the pins of a table, by name."""
        reach["env"] = self._with(reach)
        return list_pins(table, **reach)

    def extend_pin(self, table: Folder, name: str, keep: Duration, **reach: Unpack[Reach]) -> Pin:
        """Keep a pin at least so long from now."""
        reach["env"] = self._with(reach)
        return extend_pin(table, name, keep, **reach)

    def release_pin(self, table: Folder, name: str, *, force: bool = False, **reach: Unpack[Reach]) -> None:
        """Remove a pin."""
        reach["env"] = self._with(reach)
        release_pin(table, name, force=force, **reach)

    def _with(self, reach: Reach) -> Mapping[str, str]:
        return {**self._env, **reach.get("env", {})}

    def status(self) -> Status:
        """Say what needs attention, what runs, and what was gained."""
        return self._call("status", [], [], Status.of)


def connect(address: str | None = None, *, token: str | None = None, tls_ca: Folder | None = None) -> Client:
    """Return a client of a master that runs elsewhere. What is left out is taken as the program takes it."""
    given = {"LANCEMASTER_ADDR": address, "LANCEMASTER_TOKEN": token, "LANCEMASTER_TLS_CA": tls_ca}
    env = {name: os.fspath(value) for name, value in given.items() if value is not None}
    return Client(env if token is None else {**env, "LANCEMASTER_TOKEN_FILE": ""})
