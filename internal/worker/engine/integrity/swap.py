"""Commits changes to the fragments of a table beside its writers."""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from lance import LanceDataset, LanceOperation, Transaction
from lance.commit import CommitConflictError
from lance.fragment import DeletionFile, FragmentMetadata

from engine.commit import transaction
from engine.damage.versions import Version
from engine.job import Job
from engine.lancelib import manifest
from engine.outcome import Failure, Outcome

LAST_FRAGMENT = 11  # the field of a Manifest with the highest id that was ever used
HEADROOM = 1000  # fragment ids that writers may take before the commit
LOST = r"two fragments with id|Incompatible transaction|commit conflict|Cannot claim fragment id"


@dataclass
class Swap:
    """One commit. Unlike Lance's restore, it keeps what others append meanwhile, and open handles can still write."""

    removed: list[int] = field(default_factory=list)
    changed: list[FragmentMetadata] = field(default_factory=list)
    added: list[tuple[Version, FragmentMetadata]] = field(default_factory=list)

    def operation(self, head: Version) -> LanceOperation.BaseOperation:
        first = manifest.top(head.ds).get(LAST_FRAGMENT, 0) + HEADROOM
        added = [renumbered(version, fragment, first + i) for i, (version, fragment) in enumerate(self.added)]
        return LanceOperation.Update(self.removed, self.changed, added)


def towards(target: Version, start: Version, indexed_alike: bool) -> Swap:
    """Return the change from one version to another of the same schema.

    An index that was built in between lacks the rows that come back. Then their fragment returns under a new id, which
    no index covers. So does one that loses its deletion file, at which a delete through an open handle would panic.
    """
    swap = Swap()
    for number in sorted(start.fragments.keys() | target.fragments.keys()):
        now, then = start.fragments.get(number), target.fragments.get(number)
        if now == then:
            continue
        if now and then and indexed_alike and (then.deletion_file or not now.deletion_file):
            swap.changed.append(then)
            continue
        swap.removed += [number] if now else []
        swap.added += [(target, then)] if then else []
    return swap


def renumbered(version: Version, fragment: FragmentMetadata, number: int) -> FragmentMetadata:
    """Give a fragment a new id. The name of its deletion file holds the id, so that needs a copy."""
    deletions, file = fragment.deletion_file, version.deletion_file(fragment)
    if not deletions or not file:
        return replace(fragment, id=number)
    own = DeletionFile(deletions.read_version, deletions.id, deletions.file_type, deletions.num_deleted_rows)
    roots = version.history.roots
    if (content := roots[file.root].content(file.path)) is not None:
        roots.own.write(f"{version.history.prefix}{own.path(number)}", content)
    return replace(fragment, id=number, deletion_file=own)


def commit(job: Job, head: Version, operation: LanceOperation.BaseOperation, uid: str) -> None:
    """Commit on top of a version, or raise a conflict."""
    table = head.history.table
    tx = Transaction(head.number, operation, uuid=uid)
    restores = isinstance(operation, LanceOperation.Restore)
    if restores and table.open().version != head.number:
        raise conflict()
    try:
        landed = transaction(job.on(table), head.ds, tx).version
        if restores:
            give_back(head, landed)
    except OSError as error:
        if isinstance(error, CommitConflictError) or re.search(LOST, str(error)):
            raise conflict() from error
        raise


def give_back(head: Version, landed: int) -> None:
    """Lance lets a restore win against every other commit. If it has overrun one, restore that."""
    table, expected = head.history.table, head.number + 1
    if landed == expected:
        return
    # Writers that had read an older version fail at a restore, so at most a few new ones get in between.
    tx = Transaction(landed, LanceOperation.Restore(landed - 1))
    LanceDataset.commit(table.address, tx, storage_options=table.options)
    raise conflict()


def conflict() -> Failure:
    return Failure(Outcome.CONFLICT, "others changed the same rows meanwhile", retry=True)
