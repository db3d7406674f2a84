"""Finds the files that tags, pins, branches and clones keep beyond a deadline. A rewrite of those only adds a copy."""

from __future__ import annotations

from collections.abc import Iterable

from lance import LanceDataset
from lance.fragment import FragmentMetadata

from engine.erasure.ledger import Ledger, Roots, indexes_of
from engine.lancelib import manifest, refs
from engine.lancelib.table import Table
from engine.maintenance import waste
from engine.safety.units import stored_units, unit


def versions(table: Table, roots: Roots) -> set[int]:
    """Return those that stay beyond the deadline. A pin that expires in time holds nothing back."""
    lasting = {ref.on_main for ref in refs.read_all(table.files) if ref.expires > roots.deadline}
    return lasting.union(roots.lent) - {0}


def units(table: Table, ds: LanceDataset, roots: Roots | None) -> set[str]:
    """Return what those versions name. One that is gone keeps nothing."""
    if not roots:
        return set()
    model = manifest.stored(table, ds.version)[0]
    return set().union(*(stored_units(table, manifest.path_like(model, one)) for one in versions(table, roots)))


def of_data(paths: Iterable[str]) -> set[str]:
    return {unit(f"data/{path}") for path in paths}


def dead_files(ds: LanceDataset) -> dict[int, set[str]]:
    """Return for each fragment the data files in which its manifest shows removed values, if there are any."""
    current = waste.field_ids(ds)

    def of(fragment: FragmentMetadata) -> set[str]:
        files = [*fragment.files, *(overlay.data_file for overlay in fragment.overlays)]
        is_masked = fragment.deletion_file or fragment.overlays
        return {file.path for file in files if is_masked or waste.dead_fields(file, current)}

    return {number: of(fragment) for number, fragment in waste.wasteful(ds).items()}


def unclean(table: Table, ds: LanceDataset, found: Ledger) -> set[str]:
    """Return the units of a version that an erasure would rewrite."""
    indexes = indexes_of(manifest.stored(table, ds.version)[1])
    doubtful = {f"_indices/{part.id}" for name, parts in indexes.items() if name not in found.clean for part in parts}
    return doubtful.union(found.spared.units if found.spared else (), *map(of_data, dead_files(ds).values()))
