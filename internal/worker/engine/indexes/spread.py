"""Builds an index on a Ray cluster: each task builds it for some fragments, and this process joins the parts.

The job's ids, its commit and its proof are those of commit.py. What runs in a task only writes files that nobody sees.
"""

from __future__ import annotations

import contextlib
import os
import sys
import threading
import time
import uuid
from typing import Any

import lance
import pyarrow as pa
import ray
from lance import Index, LanceDataset
from lance.file import LanceFileSession
from lance.indices import IndicesBuilder
from lance.lance import indices

from engine.indexes import definition
from engine.indexes.definition import Parameters
from engine.indexes.parameters import column_of
from engine.job import Job
from engine.safety import disk

# Lance cannot join parts of these, since each learns numbers of its own.
WHOLE = ("IVF_SQ", "IVF_HNSW_SQ", "IVF_HNSW_RQ")
# No test covers a build of these in parts.
UNTRIED = ("FM", "RTREE", "MINHASHLSH")
# Lance chooses the ids of these parts itself, so their files are known only when a part is finished.
OWN_IDS = ("BTREE", "NGRAM", "LABEL_LIST")
GRACE = 3  # seconds in which Ray ends the tasks of a process that died
RQ_BITS = 5  # Lance's default
SAMPLES = 256  # rows for each partition, which training wants
ROWS = 100_000  # with fewer, one process is as fast, and there are too few to train a codebook for all parts


class Ray:
    """The cluster at RAY_ADDRESS."""

    def memory(self) -> int:
        connect()
        return int(ray.cluster_resources().get("memory", 0))

    def build(self, job: Job, ds: LanceDataset, index_type: str, settings: Parameters) -> Index | None:
        return build(job, ds, job.request["column_name"], index_type, settings)


def build(job: Job, ds: LanceDataset, column: str, name: str, settings: Parameters) -> Index | None:
    """Build the parts and join them. Without an answer, the table is better built in one piece."""
    fragments = [f.fragment_id for f in ds.get_fragments()]
    partitions = settings.get("num_partitions", 0)
    if not definition.divisible(name, settings):
        return None
    if (
        name in WHOLE + UNTRIED
        or len(fragments) == 1
        or ds.count_rows() < max(ROWS, settings.get("sample_rate", SAMPLES) * partitions)
    ):
        return None
    if partitions and not trainable(job, ds):
        return None
    connect()
    tasks = min(len(fragments), int(ray.cluster_resources().get("CPU", 1)))
    if tasks <= 1:
        return None
    if disk.local(job.table.uri) and ray.get(ray.remote(identity).remote()) != identity():
        return None  # the table's owner might be unable to use what Ray's tasks write
    if partitions:
        job.supervisor.progress("train")
        settings = settings | trained(ds, column, name, settings)
    settings = settings | {"column": column, "index_type": name, "name": job.index, "replace": True}
    return in_parts(job, ds, [fragments[i::tasks] for i in range(tasks)], settings)


def trainable(job: Job, ds: LanceDataset) -> bool:
    """Say whether Lance trains a model for all parts on the column: on no nested one, and on few types."""
    element = getattr(column_of(job, ds).to_arrow().type, "value_type", None)
    return "." not in job.request["column_name"] and element in (pa.float16(), pa.float32())


def identity() -> tuple[int, int, int]:
    """Return the user, group and umask with which this process creates files."""
    umask = os.umask(0o077)
    os.umask(umask)
    return os.geteuid(), os.getegid(), umask


def in_parts(job: Job, ds: LanceDataset, groups: list[list[int]], settings: Parameters) -> Index:
    """Build a part for each group of fragments, and join them. Their files go, however this ends."""
    where = {"uri": job.table.uri, "version": ds.version, "storage_options": job.table.options}
    pulse = Pulse.remote()  # type: ignore[attr-defined]
    sweeper = Sweeper.remote(pulse)  # type: ignore[attr-defined]
    running = [build_part.remote(sweeper, where, group, settings) for group in groups]
    parts: list[Index] = []
    try:
        while running:
            job.supervisor.progress("build_parts", len(parts), len(groups), "parts")
            done, running = ray.wait(running)
            parts += ray.get(done)
        job.supervisor.progress("join_parts")
        whole = ds.merge_existing_index_segments(parts)
        ray.get(pulse.beat.remote())  # if Ray took this process for dead, files may have gone during the join
        ray.get(sweeper.sweep.remote())
        ray.kill(sweeper)
        return whole
    except ray.exceptions.RayTaskError as error:
        raise error.cause from None  # as if it had happened here
    finally:
        for task in running:
            ray.cancel(task, force=True)
        ray.kill(pulse)


@ray.remote
def build_part(sweeper: Any, where: Parameters, fragments: list[int], settings: Parameters) -> Index:
    if settings["index_type"] not in OWN_IDS:
        settings = settings | {"index_uuid": str(uuid.uuid4())}
        ray.get(sweeper.note.remote(where, settings["index_uuid"]))
    part = lance.dataset(**where).create_index_uncommitted(fragment_ids=fragments, **settings)
    ray.get(sweeper.note.remote(where, part.uuid))
    return part


@ray.remote(num_cpus=0)
class Pulse:
    """Lives as long as the build. Ray ends it with the process that made it, like that process's tasks."""

    def beat(self) -> None: ...


@ray.remote(num_cpus=0, lifetime="detached")
class Sweeper:
    """Removes the files of the parts. It outlives a build that was killed, by some seconds."""

    def __init__(self, pulse: Any) -> None:
        self.parts: dict[str, Parameters] = {}
        threading.Thread(target=self._watch, args=(pulse,), daemon=True).start()

    def note(self, where: Parameters, part: str) -> None:
        self.parts[part] = where  # not an argument of __init__, since Ray stores those and it has secrets

    def sweep(self) -> None:
        for part, where in list(self.parts.items()):
            folder = LanceFileSession(f"{where['uri']}/_indices/{part}", storage_options=where["storage_options"])
            for file in folder.list():
                folder.delete_file(file)

    def _watch(self, pulse: Any) -> None:
        try:
            while True:
                with contextlib.suppress(ray.exceptions.ActorUnavailableError):
                    ray.get(pulse.beat.remote())
                time.sleep(1)
        except ray.exceptions.ActorDiedError:
            time.sleep(GRACE)
            self.sweep()
        finally:
            os._exit(0)


def trained(ds: LanceDataset, column: str, name: str, settings: Parameters) -> Parameters:
    """Learn once what all parts share. Only so can they be joined."""
    builder = IndicesBuilder(ds, column)
    metric = settings.get("metric", "l2")
    effort = {key: settings[key] for key in ("sample_rate", "max_iters") if key in settings}
    ivf = builder.train_ivf(num_partitions=settings["num_partitions"], distance_type=metric, **effort)
    shared: Parameters = {"ivf_centroids": ivf.centroids}
    if "num_sub_vectors" in settings:
        shared["pq_codebook"] = builder.train_pq(ivf, settings["num_sub_vectors"], **effort).codebook
    if name == "IVF_RQ":
        shared["num_bits"] = bits = settings.get("num_bits", RQ_BITS)
        shared["rabitq_model"] = indices.build_rq_model(builder.dimension, bits)
    return shared


def connect() -> None:
    ray.init(log_to_driver=False, ignore_reinit_error=True)  # RAY_ADDRESS says where


ray.cloudpickle.register_pickle_by_value(sys.modules[__name__])  # the machines of the cluster do not have this file
