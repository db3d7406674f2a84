"""Keeps a commit from adding a feature flag that the oldest reader lacks, which would lock the application out.

Lance derives the flags again in each commit, so any can add one. Each is therefore tried on a clone first. For an
optimize or a compaction, the clone is cut down to a few rows.
"""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Iterator

from lance import LanceDataset, LanceOperation, Transaction
from lance.fragment import FragmentMetadata, LanceFragment

from engine.clone import cloned
from engine.commit import stub
from engine.job import Job
from engine.maintenance import reuse
from engine.outcome import Failure, Outcome
from engine.safety import compatibility, manifest
from engine.safety.manifest import Flags

BASE_PATHS = Flags(1 << 4, 1 << 4)  # each clone has it
ROWS = 256  # that stay of a fragment
COPIED_ROWS = 2  # likewise for a compaction, which copies whole rows with their blobs into memory
LARGE = 64 << 20  # bytes of an index that a trial does not remap


def needed(job: Job) -> bool:
    return compatibility.reader(job.request) < compatibility.version(compatibility.pylance())


def check_preview(job: Job, ds: LanceDataset, preview: LanceDataset) -> None:
    """Compare a table with a clone of it in which the commit was made."""
    check(job, manifest.flags(preview) - manifest.flags(ds) - BASE_PATHS)


def check_drop(job: Job, ds: LanceDataset) -> None:
    check_removal(job, ds, {job.index})


def check_seal(job: Job, ds: LanceDataset) -> None:
    check_removal(job, ds, set())


def check_removal(job: Job, ds: LanceDataset, indexes: set[str]) -> None:
    if needed(job):
        with cloned(job.table, ds, LARGE) as clone:
            check_preview(job, ds, without(clone, indexes))


def check_optimize(job: Job, ds: LanceDataset, name: str) -> None:
    if not needed(job):
        return
    segments = next(d.segments for d in ds.describe_indices() if d.name == name)
    covered = {fragment for segment in segments for fragment in segment.fragment_ids}
    some = {f.fragment_id in covered: f.fragment_id for f in ds.get_fragments()}  # one indexed, one not
    if False in some or len(segments) > 1:
        with trial(job, ds, set(some.values()), set(), ROWS) as clone:
            clone.optimize.optimize_indices(index_names=[name], num_indices_to_merge=0)


def check_compaction(job: Job, ds: LanceDataset) -> None:
    if not needed(job):
        return
    dropped = {d.name for d in ds.describe_indices() if (d.total_size_bytes or LARGE) >= LARGE or d.name == reuse.NAME}
    with trial(job, ds, {f.fragment_id for f in ds.get_fragments()[:2]}, dropped, COPIED_ROWS) as clone:
        clone.optimize.compact_files(defer_index_remap=False, compaction_mode="reencode")


@contextlib.contextmanager
def trial(job: Job, ds: LanceDataset, fragments: set[int], dropped: set[str], rows: int) -> Iterator[LanceDataset]:
    """Yield a clone with the first rows of some fragments, and check what is done to it."""
    with cloned(job.table, ds, LARGE) as whole:
        clone = without(whole, set())
        check_preview(job, ds, clone)
        clone = shrunk(without(clone, dropped) if dropped else clone, fragments, rows)
        before = manifest.flags(clone)
        yield clone
        check(job, manifest.flags(clone) - before)


def without(clone: LanceDataset, indexes: set[str]) -> LanceDataset:
    gone = [stub(s.uuid, d.name) for d in clone.describe_indices() if d.name in indexes for s in d.segments]
    operation = LanceOperation.CreateIndex([], gone or [stub(str(uuid.uuid4()), "nothing")])
    return LanceDataset.commit(clone, Transaction(clone.version, operation))


def shrunk(clone: LanceDataset, fragments: set[int], rows: int) -> LanceDataset:
    def first_rows(f: LanceFragment) -> FragmentMetadata | None:
        addresses = f.to_table(columns=[], with_row_address=True, limit=rows)["_rowaddr"].to_pylist()
        return f.delete(f"_rowaddr > {max(addresses, default=0)}")

    chosen = [f for f in clone.get_fragments() if f.fragment_id in fragments]
    kept = [rest for f in chosen if (rest := first_rows(f))]
    gone = {f.fragment_id for f in clone.get_fragments()} - {f.id for f in kept}
    return LanceDataset.commit(clone, Transaction(clone.version, LanceOperation.Delete(kept, sorted(gone), "")))


def check(job: Job, added: Flags) -> None:
    unknown = compatibility.unknown_flags(job.request, added)
    if unknown == Flags():
        return
    kind, bits, harm = ("reader", unknown.reader, "open") if unknown.reader else ("writer", unknown.writer, "write")
    numbers = ", ".join(f"2^{bit}" for bit in range(bits.bit_length()) if bits >> bit & 1)
    reader = ".".join(map(str, compatibility.reader(job.request)))
    raise Failure(
        Outcome.REFUSED,
        f"the table is used with Lance {reader}, which could no longer {harm} it: the commit would add the {kind} "
        f"feature flag {numbers}; upgrade the application",
    )
