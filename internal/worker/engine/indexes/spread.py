"""Builds an index on a Ray cluster: each task builds it for some fragments, and this process joins the parts.

The job's ids, its commit and its proof are those of attempts.py. A task only writes files that nobody sees.
The cluster's machines lack the engine, so tasks and actors may use nothing of it but this file. They may have another
pylance, or none, so they import it only after `check_pylance`.
"""

from __future__ import annotations

import contextlib
import importlib.metadata
import os
import sys
import threading
import time
import uuid
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import ray
from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

from engine.indexes import parts
from engine.indexes.assembly import OWN_IDS, Assembly
from engine.indexes.parts import Part, Resources
from engine.lancelib import disk
from engine.lancelib.access import current, is_vended, without_keyring
from engine.lancelib.descriptions import Parameters
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome, size

if TYPE_CHECKING:
    from lance import Index, LanceDataset

PYLANCE = importlib.metadata.version("pylance")  # the worker's
GRACE = 3  # seconds in which Ray ends the tasks of a process that died
PULSE = 1  # seconds between two signs of life
NOT_SPREAD = "the build was not spread over Ray: "
ADD_A_NODE = ("add one, or let the autoscaler start one, and see", ("ray", "status"))
PATIENCE = 900  # seconds without a running task, in which an autoscaler has to start a node


class UnfitError(Exception):
    """The cluster's machines must not write to this table."""


class OtherPylanceError(Exception):
    """A node lacks the worker's pylance, which alone may write its indexes."""


class StarvedError(Exception):
    """The cluster runs no task."""


@dataclass(frozen=True, repr=False)  # it has secrets
class Access:
    """How a process on another machine reaches the table, in the same way as the job."""

    uri: str
    version: int
    options: dict[str, str] | None
    hidden: list[str]  # variables that conflict with the options, in upper case
    folder: Path | None  # unless the table is in an object store
    identity: tuple[int, int, int]
    renewed: bool = False  # the options have a vended key, which only the sweeper knows for long

    def open(self, sweeper: Any) -> LanceDataset:
        if self.folder and self.identity != identity():  # the table's owner might be unable to use the files
            raise UnfitError("its tasks have another user, group or umask than the job")
        if self.folder and not self.folder.is_dir():
            raise UnfitError(f"one of its nodes does not see {self.folder}")
        self.hide_variables()
        import lance  # noqa: PLC0415

        if not self.renewed:
            return lance.dataset(self.uri, self.version, storage_options=self.options)
        return lance.LanceDataset(
            self.uri, self.version, storage_options=self.options, namespace_client=Keys(sweeper), table_id=["table"]
        )

    def remove(self, part: str, key: dict[str, str]) -> None:
        self.hide_variables()
        from lance.file import LanceFileSession  # noqa: PLC0415

        files = LanceFileSession(f"{self.uri}/_indices/{part}", storage_options=key or self.options)
        for file in files.list():
            files.delete_file(file)

    def hide_variables(self) -> None:
        for name in [name for name in os.environ if name.upper() in self.hidden]:
            del os.environ[name]


class Keys:
    """The namespace from which Lance renews a vended key in a task. The worker's keyring is on another machine."""

    def __init__(self, sweeper: Any) -> None:
        self.sweeper = sweeper

    def namespace_id(self) -> str:
        return "sweeper"

    def describe_table(self, request: object) -> object:
        from lance.namespace import DescribeTableResponse  # noqa: PLC0415

        while True:  # Ray ends the task with its build
            options = ray.get(self.sweeper.key.remote())
            if int(options.get("expires_at_millis", 0)) > 1000 * time.time():
                return DescribeTableResponse(storage_options=options)
            time.sleep(PULSE)


class Ray:
    """The cluster at RAY_ADDRESS."""

    def connect(self) -> None:
        ray.init(log_to_driver=False, ignore_reinit_error=True)  # RAY_ADDRESS says where

    def build(self, assembly: Assembly) -> None:
        if assembly.type in parts.NOT_SPREAD:
            why = Message(Reason.BUILD_LIMITED, f"only a worker builds {assembly.type}")
            assembly.job.warnings.append(why.after(NOT_SPREAD))
            return
        self.connect()
        try:
            self.spread(assembly)
        except UnfitError as error:
            assembly.job.warnings.append(Message(Reason.BUILD_LIMITED, f"{NOT_SPREAD}{error}"))
        except StarvedError as error:
            if sum(assembly.left.values()) > parts.PART:
                raise Failure(Outcome.FAILED, str(error), retry=True).then(*ADD_A_NODE) from None
            assembly.job.warnings.append(Message(Reason.BUILD_LIMITED, f"{NOT_SPREAD}{error}", *ADD_A_NODE))

    def spread(self, assembly: Assembly) -> None:
        """Use the nodes' own pylance if it is the right one, since to install one needs a package index."""
        try:
            in_tasks(assembly, {})
        except OtherPylanceError as other:
            try:
                in_tasks(assembly, {"pip": {"packages": [f"pylance[numpy]=={PYLANCE}"], "pip_check": False}})
            except (ray.exceptions.RuntimeEnvSetupError, OtherPylanceError):
                cure = "install virtualenv on its nodes, and let them reach a package index"
                why = f"{NOT_SPREAD}{other}, and Ray could not install pylance {PYLANCE} beside that"
                assembly.job.warnings.append(Message(Reason.BUILD_LIMITED, why, cure))


def check_pylance() -> None:
    found = "no pylance"
    with contextlib.suppress(importlib.metadata.PackageNotFoundError):
        found = f"pylance {importlib.metadata.version('pylance')}"
    if found != f"pylance {PYLANCE}":
        raise OtherPylanceError(f"one of its nodes has {found}")


def largest_node() -> Resources | None:
    """Return what the node with the most memory has, of those that run tasks."""
    nodes = [node["Resources"] for node in ray.nodes() if node["Alive"]]
    usable = [Resources(int(has["CPU"]), int(has.get("memory", 0))) for has in nodes if has.get("CPU", 0) >= 1]
    return max(usable, key=lambda node: (node.memory, node.cpus), default=None)


def identity() -> tuple[int, int, int]:
    """Return the user, group and umask with which this process creates files."""
    umask = os.umask(0o077)
    os.umask(umask)
    return os.geteuid(), os.getegid(), umask


def in_tasks(assembly: Assembly, packages: Parameters) -> None:
    """Build the parts with some packages. The files of those that the assembly has not taken go in any case."""
    job, ds = assembly.job, assembly.ds
    table = job.table
    hidden = list(job.request.hidden_variables)
    options = without_keyring(table.options)
    access = Access(table.uri, ds.version, options, hidden, disk.local(table.uri), identity(), is_vended(table.options))
    # An autoscaler or a preemption can take any other node away.
    here = NodeAffinitySchedulingStrategy(ray.get_runtime_context().get_node_id(), soft=True)
    check = ray.remote(check_pylance).options(num_cpus=0, scheduling_strategy=here, runtime_env=packages)
    try:
        ray.get(check.remote(), timeout=PATIENCE)
    except ray.exceptions.RayTaskError as error:
        raise error.cause from None
    except ray.exceptions.GetTimeoutError:
        raise StarvedError(f"Ray has run no task for {PATIENCE} s") from None
    plan = parts.plan(assembly.left, assembly.type, largest_node())
    pulse = Pulse.options(scheduling_strategy=here).remote()  # type: ignore[attr-defined]
    sweeper = Sweeper.options(scheduling_strategy=here, runtime_env=packages).remote(pulse)  # type: ignore[attr-defined]
    pass_on_key(assembly, sweeper)
    shared = [ray.put(assembly.arguments)]  # centroids can have many MB; in a list, a task fetches them itself
    # Lance sizes its pools once, and keeps memory that it has used, so each part gets a new process.
    task = ray.remote(max_calls=1)(build_part)
    # All are submitted at once: an autoscaler grows the cluster by what waiting tasks declare.
    running = {
        task.options(**declared(p.needs, packages)).remote(sweeper, access, p.fragments, shared): p for p in plan
    }
    try:
        collect(assembly, sweeper, running)
        ray.get(sweeper.sweep.remote())
        ray.kill(sweeper)
    except ray.exceptions.RayTaskError as error:
        raise error.cause from None  # as if it had happened here
    except ray.exceptions.OutOfMemoryError:
        cure = "use larger nodes, or write the table in smaller fragments"
        why = Message(Reason.OUT_OF_MEMORY, "a Ray node ran out of memory for a part", cure)
        raise Failure(Outcome.FAILED, why, retry=True) from None
    finally:
        for waiting in running:
            ray.cancel(waiting, force=True)
        ray.kill(pulse)


def declared(needs: Resources, packages: Parameters) -> Parameters:
    return {"num_cpus": needs.cpus, "memory": needs.memory, "runtime_env": packages | {"env_vars": needs.environment()}}


def pass_on_key(assembly: Assembly, sweeper: Any) -> None:
    """Give the sweeper the vended key of this moment. While there is none, this waits, and so do the tasks."""
    options = assembly.job.table.options
    if is_vended(options):
        ray.get(sweeper.renew.remote(current(options)))


def collect(assembly: Assembly, sweeper: Any, running: dict[Any, Part]) -> None:
    """Wait for the tasks, and take each out of running when it has ended."""
    while running:
        pass_on_key(assembly, sweeper)
        idle = ray.get(sweeper.idle.remote())
        if idle > PATIENCE:
            needs = min((part.needs for part in running.values()), key=lambda needs: needs.memory)
            raise StarvedError(
                f"Ray has run no task for {PATIENCE} s; it needs a node with {needs.cpus} CPU and "
                f"{size(needs.memory)} free"
            )
        stage = "waiting for Ray nodes" if idle > 10 * PULSE else "build_parts"
        assembly.report(stage)
        for done in ray.wait(list(running), timeout=PULSE)[0]:
            del running[done]  # even if it failed: Ray can abort a process that cancels a task as it ends
            part = ray.get(done)
            assembly.add(part)
            ray.get(sweeper.forget.remote(part.uuid))


def build_part(sweeper: Any, access: Access, fragments: list[int], shared: list[Any]) -> Index:
    check_pylance()
    settings: Parameters = ray.get(shared[0])
    threading.Thread(target=keep_reporting, args=(sweeper,), daemon=True).start()
    ds = access.open(sweeper)
    if settings["index_type"] not in OWN_IDS:
        settings = settings | {"index_uuid": str(uuid.uuid4())}
        ray.get(sweeper.note.remote(access, settings["index_uuid"]))
    part = ds.create_index_uncommitted(fragment_ids=fragments, **settings)
    ray.get(sweeper.note.remote(access, part.uuid))
    return part


def keep_reporting(sweeper: Any) -> None:
    while True:  # the process ends with its task
        sweeper.working.remote()
        time.sleep(PULSE)


@ray.remote(num_cpus=0)
class Pulse:
    """Lives as long as the build. Ray ends it with the process that made it, like that process's tasks."""

    def beat(self) -> None: ...


@ray.remote(num_cpus=0, lifetime="detached")
class Sweeper:
    """Knows whether tasks run, and their vended key, and removes their files.

    It outlives a build that was killed, by some seconds.
    """

    def __init__(self, pulse: Any) -> None:
        self.parts: dict[str, Access] = {}
        self.vended: dict[str, str] = {}
        self.heard = time.monotonic()
        threading.Thread(target=self._watch, args=(pulse,), daemon=True).start()

    def working(self) -> None:
        self.heard = time.monotonic()

    def idle(self) -> float:
        return time.monotonic() - self.heard

    def renew(self, options: dict[str, str]) -> None:
        self.vended = options

    def key(self) -> dict[str, str]:
        return self.vended

    def note(self, access: Access, part: str) -> None:
        self.parts[part] = access  # not an argument of __init__, since Ray stores those and it has secrets

    def forget(self, part: str) -> None:
        del self.parts[part]

    def sweep(self) -> None:
        for part, access in list(self.parts.items()):
            access.remove(part, self.vended)

    def _watch(self, pulse: Any) -> None:
        try:
            while True:
                with contextlib.suppress(ray.exceptions.ActorUnavailableError):
                    ray.get(pulse.beat.remote())
                time.sleep(PULSE)
        except ray.exceptions.ActorDiedError:
            time.sleep(GRACE)
            self.sweep()
        finally:
            os._exit(0)


ray.cloudpickle.register_pickle_by_value(sys.modules[__name__])
