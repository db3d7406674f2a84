"""Takes deleted rows out of the search indexes of a table with stable row ids, before a compaction drops those rows.

Such a compaction rewrites no index. Lance before 15 hides an index's deleted rows only while their fragment has a
deletion file. Afterwards they take the places of real hits, or make the search fail.
"""

from __future__ import annotations

from lance import LanceDataset

from engine.job import Job
from engine.lancelib import descriptions, errors, transactions
from engine.lancelib.history import LOOK_BACK
from engine.maintenance.segments import Index
from engine.safety import compatibility, readers
from engine.safety.features import Features

FIXED_IN = (15, 0)


def stale(job: Job, ds: LanceDataset) -> dict[str, set[int]]:
    """Return for each search index the fragments of which it may still have deleted rows."""
    if not ds.has_stable_row_ids or compatibility.reader(job.request) >= FIXED_IN:
        return {}
    now = deleted_rows(ds, ds.version)
    merged = read_versions(ds) if now else {}
    found: dict[str, set[int]] = {}
    for index in ds.describe_indices():
        kind = descriptions.type_of(index)
        if kind != "INVERTED" and not descriptions.is_vector(kind):
            continue
        for segment in index.segments:
            covered = now.keys() & set(segment.fragment_ids)
            read = merged.get(segment.uuid, segment.dataset_version_at_last_update)
            then = deleted_rows(ds, read) if covered else {}
            found.setdefault(index.name, set()).update(n for n in covered if now[n] != then.get(n))
    return {name: fragments for name, fragments in found.items() if fragments}


def read_versions(ds: LanceDataset) -> dict[str, int]:
    """Return the version that each recent merge has read. Its segment keeps the number of the oldest input."""
    found: dict[str, int] = {}
    for version in range(ds.version, max(ds.version - LOOK_BACK, 0), -1):
        try:
            tx = transactions.read(ds, version)
        except (OSError, ValueError):  # it was cleaned up
            break
        if tx and not transactions.is_ours(f"{tx.uuid}.txn"):  # a build or an undo commits an older segment
            found |= {segment.uuid: tx.read_version for segment in transactions.added(tx)}
    return found


def deleted_rows(ds: LanceDataset, version: int) -> dict[int, int]:
    """Count them by fragment. A version that was cleaned up has none, so all of today's count as newer."""
    try:
        fragments = ds.checkout_version(version).get_fragments()
    except (OSError, ValueError) as error:
        if errors.may_pass(error) or version == ds.version:
            raise
        return {}
    return {f.fragment_id: f.num_deletions for f in fragments if f.num_deletions}


def merge(job: Job, ds: LanceDataset, fragments: set[int]) -> list[str]:
    """Merge the indexes that have deleted rows of these fragments, where that is safe. Return what was done."""
    done = []
    for name, has in stale(job, ds).items():
        if not has & fragments or name in descriptions.spoiled(ds):
            continue
        index = Index(job, job.table.open(), name)
        before = index.description
        if readers.objection(job.request, "optimize", descriptions.type_of(before), Features.of(ds, before), {}):
            continue
        job.supervisor.progress(f"optimizing {name}")
        try:
            index.optimize(len(index.segments))
        except OSError as error:
            if not errors.is_conflict(error) and not errors.says(error, errors.TRAINED_APART):
                raise
        if {s.uuid for s in index.description.segments} != {s.uuid for s in before.segments}:
            done.append(f"took deleted rows out of {name}")
    return done
