"""Changes the fragments of a table beside its writers."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from lance import LanceOperation
from lance.fragment import DeletionFile, FragmentMetadata

from engine.damage.versions import Version
from engine.lancelib import manifest

HEADROOM = 1000  # fragment ids that writers may take before the commit


@dataclass
class Swap:
    """One commit. Unlike Lance's restore, it keeps what others append meanwhile, and open handles can still write."""

    removed: list[int] = field(default_factory=list)
    changed: list[FragmentMetadata] = field(default_factory=list)
    added: list[tuple[Version, FragmentMetadata]] = field(default_factory=list)
    written: list[FragmentMetadata] = field(default_factory=list)  # new ones, which Lance numbers

    def operation(self, head: Version) -> LanceOperation.BaseOperation:
        first = head.manifest.fields.get(manifest.LAST_FRAGMENT, 0) + HEADROOM
        added = [renumbered(version, fragment, first + i) for i, (version, fragment) in enumerate(self.added)]
        if head.segments:  # an index may still have the stable ids of these rows, and would find each twice
            added = [replace(fragment, row_id_meta=None) for fragment in added]
        return LanceOperation.Update(self.removed, self.changed, added + self.written)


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
