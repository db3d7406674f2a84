"""Keeps a commit from adding a feature flag that the oldest reader lacks, which would lock the application out.

Lance derives the flags again in each commit, so any can add one. Each is therefore tried on a clone first. To spare
work that would be refused, an optimize or a compaction is also tried beforehand, in a clone of a few rows.
"""

from __future__ import annotations

from collections.abc import Callable

from lance import LanceDataset, LanceOperation, Transaction
from lance.fragment import FragmentMetadata, LanceFragment

from engine import pin
from engine.job import Job
from engine.lancelib import manifest, reuse
from engine.lancelib.clone import previewed
from engine.lancelib.manifest import Flags
from engine.lancelib.transactions import no_change, stub
from engine.message import Reason
from engine.outcome import Refusal
from engine.safety import compatibility, readers

ROWS = 256  # that stay of a fragment
COPIED_ROWS = 2  # likewise for a compaction, which copies whole rows with their blobs into memory
LARGE = 64 << 20  # bytes of an index that a trial does not remap
KINDS_OF_TABLES = 1000  # that are remembered

_harmless: set[object] = set()  # the changes whose trial on some table has added no flag


def check(job: Job, added: Callable[[], Flags]) -> None:
    """Refuse a change whose trial adds a flag that the oldest reader lacks."""
    if compatibility.reader(job.request) >= compatibility.version(pin.PYLANCE):
        return
    if found := lockout(job, added()):
        who, harm, flag = found
        why = f"the table is used with {who}, which could no longer {harm} it: the commit would add {flag}"
        raise Refusal(Reason.READER_TOO_OLD, why, "upgrade the application")


def forecast(trial: Callable[[], Flags], ds: LanceDataset, change: str) -> Flags:
    """Skip the trial of a change that a similar table has passed. The caller still checks the real one in a preview."""
    indexes = frozenset((type_url, version) for _, type_url, version in formats(ds))
    kind = (change, indexes, manifest.flags(ds), ds.data_storage_version, frozenset(ds.config().items()))
    if kind in _harmless:
        return Flags()
    added = trial()
    if added == Flags() and len(_harmless) < KINDS_OF_TABLES:
        _harmless.add(kind)
    return added


def lockout(job: Job, flags: Flags) -> tuple[str, str, str] | None:
    """Say who is locked out by some flags, what it cannot do, and by which of them."""
    unknown = compatibility.unknown_flags(job.request, flags)
    bits = unknown.reader or unknown.writer
    if not bits:
        return None
    kind, harm = ("reader", "open") if unknown.reader else ("writer", "write")
    numbers = ", ".join(f"2^{bit}" for bit in range(bits.bit_length()) if bits >> bit & 1)
    reader = ".".join(map(str, compatibility.reader(job.request)))
    return f"Lance {reader}", harm, f"the {kind} feature flag {numbers}"


def needless(job: Job, model: Flags) -> Flags:
    """Return the flag that pylance may derive from the indexes of a version, although that did without it."""
    if job.table.address != job.table.uri:  # DynamoDB has the ETag of each manifest, so none can be corrected
        return Flags()
    return compatibility.unknown_flags(job.request, manifest.ROW_ADDRESS_INDEXES - model)


def added_in(clone: LanceDataset, ds: LanceDataset) -> Flags:
    return manifest.flags(clone) - manifest.flags(ds) - manifest.BASE_PATHS


def of_operation(job: Job, ds: LanceDataset, newest: LanceDataset, operation: LanceOperation.BaseOperation) -> Flags:
    """Try an operation that has read `ds`. Lance rebases it on the newest version, which may have other indexes."""
    with previewed(job.table, ds, operation) as clone:
        added = added_in(clone, newest)
    if formats(newest) - formats(ds):
        with previewed(job.table, newest, no_change()) as clone:
            added |= added_in(clone, newest)
    return added


def formats(ds: LanceDataset) -> frozenset[tuple[str, str, int]]:
    return frozenset((d.name, d.type_url, s.index_version) for d in ds.describe_indices() for s in d.segments)


def of_optimize(job: Job, ds: LanceDataset, name: str) -> Flags:
    segments = next(d.segments for d in ds.describe_indices() if d.name == name)
    covered = {fragment for segment in segments for fragment in segment.fragment_ids}
    some = {f.fragment_id in covered: f.fragment_id for f in ds.get_fragments()}  # one indexed, one not
    with previewed(job.table, ds, no_change(), LARGE) as whole:
        clone = shrunk(whole, set(some.values()), ROWS)
        before = manifest.flags(clone)
        clone.optimize.optimize_indices(index_names=[name], num_indices_to_merge=0)
        return added_in(whole, ds) | manifest.flags(clone) - before


def of_compaction(job: Job, ds: LanceDataset) -> Flags:
    """Try a compaction once for each set of indexes, since a job may make many commits."""
    key = formats(ds)
    if key in job.compaction_flags:
        return job.compaction_flags[key]
    dropped = {d.name for d in ds.describe_indices() if (d.total_size_bytes or LARGE) >= LARGE or d.name == reuse.NAME}
    dropped.update(readers.unreadable(job.request, ds))  # the job spares them, and their remap may fail
    with previewed(job.table, ds, no_change(), LARGE) as whole:
        clone = shrunk(without(whole, dropped), {f.fragment_id for f in ds.get_fragments()[:2]}, COPIED_ROWS)
        before = manifest.flags(clone)
        clone.optimize.compact_files(defer_index_remap=False, compaction_mode="reencode")
        job.compaction_flags[key] = added_in(whole, ds) | manifest.flags(clone) - before
    return job.compaction_flags[key]


def without(clone: LanceDataset, indexes: set[str]) -> LanceDataset:
    gone = [stub(s.uuid, d.name) for d in clone.describe_indices() if d.name in indexes for s in d.segments]
    return (
        LanceDataset.commit(clone, Transaction(clone.version, LanceOperation.CreateIndex([], gone))) if gone else clone
    )


def shrunk(clone: LanceDataset, fragments: set[int], rows: int) -> LanceDataset:
    def first_rows(f: LanceFragment) -> FragmentMetadata | None:
        addresses = f.to_table(columns=[], with_row_address=True, limit=rows)["_rowaddr"].to_pylist()
        return f.delete(f"_rowaddr > {max(addresses, default=0)}")

    chosen = [f for f in clone.get_fragments() if f.fragment_id in fragments]
    kept = [rest for f in chosen if (rest := first_rows(f))]
    gone = {f.fragment_id for f in clone.get_fragments()} - {f.id for f in kept}
    return LanceDataset.commit(clone, Transaction(clone.version, LanceOperation.Delete(kept, sorted(gone), "")))
