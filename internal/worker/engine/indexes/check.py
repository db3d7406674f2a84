"""Measures the indexes of a table, whoever built them. It writes nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING

from lance import LanceDataset

from engine.calls.written import Review
from engine.job import Job
from engine.keys import faults
from engine.lancelib import descriptions
from engine.lancelib.table import new_session
from engine.message import Reason, note
from engine.outcome import Failure, Outcome
from engine.protocol import Measurement, Result, done_result
from engine.quality import vectors
from engine.quality.exam import Exam

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

MOST = 32  # measurements in a result
OPTIONS, NEARLY_ALL = 3, 0.995  # the table of options has so many rows, and more until one has this recall
TRAINING = ("sample_rate", "max_iters")  # Lance notes them for every index


def check(job: Job) -> Result:
    listed = job.table.open()
    indexes = chosen(job, listed)
    cache = max(vectors.cache_for(listed, index) for index in indexes)
    ds = job.table.open(new_session(cache))  # a shared session would keep the indexes
    exam = Exam(job, ds)
    review = Review(job.table, ds)
    measured = chosen(job, ds)[:MOST]
    for index in measured:
        before, exam.done, exam.total = exam.seconds, len(job.measurements), len(measured)
        found = exam.measure(ds, index)
        if vectors.finds_right_rows(found):
            target = job.request.goal.min_recall or vectors.DEFAULT_TARGET
            found["set"] = parameters(ds, index)
            if options_pay(job, found, target):
                found["options"] = exam.options(ds, index, NEARLY_ALL, OPTIONS)
            exam.cure_filters(ds, index, found, target)
        if harms := faults.harms(job, ds, index) + review.notices(index):
            found["notices"] = harms + found.get("notices", [])
        job.measurements.append(found | {"verify_seconds": round(exam.seconds - before, 2)})
    job.count(bytes_read=ds.io_stats_snapshot().read_bytes)
    notices = []
    if len(indexes) > MOST:
        notices.append(note(Reason.NOT_CHECKED, f"{len(indexes) - MOST} more were not checked", "check them by name"))
    return done_result([f"checked {', '.join(map(summary, job.measurements))}"], notices)


def options_pay(job: Job, found: Measurement, target: float) -> bool:
    """No option improves exact answers. A rule's check looks for them only where they are the advice."""
    if found["recall"] == 1 and not found.get("distance_error"):
        return False
    return not job.request.goal.routine or found["recall"] + found["recall_error"] < target


def chosen(job: Job, ds: LanceDataset) -> list[IndexDescription]:
    indexes = [index for index in ds.describe_indices() if index.fields and not index.name.startswith("__")]
    if not job.index and not indexes:
        raise Failure(Outcome.NOTHING_TO_DO, "the table has no index")
    if job.index and not (indexes := [index for index in indexes if index.name == job.index]):
        raise Failure(Outcome.STALE, f"the table has no index {job.index!r}")
    return indexes


def parameters(ds: LanceDataset, index: IndexDescription) -> list[str]:
    details = descriptions.flattened(index.details or {})
    named = {name: details[key] for key, name in descriptions.VECTOR_DETAILS.items() if key in details}
    stated = named | {"num_partitions": vectors.partitions(ds, index)}
    return sorted(f"{name}={value}".lower() for name, value in stated.items() if name not in TRAINING)


def summary(found: Measurement) -> str:
    if "wrong" in found:
        return f"{found['index']} (wrong {'distances' if 'distance_scale' in found else 'rows'})"
    if "recall" in found:
        return f"{found['index']} ({vectors.summary(found)})"
    return f"{found['index']} ({'agrees with a scan' if found['queries'] else 'not tested'})"
