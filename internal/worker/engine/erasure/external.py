"""Tells external blobs from the table's own files. Their owner has put them there, and rows only refer to them."""

from __future__ import annotations

import re

import pyarrow.compute as pc
from lance import LanceDataset

from engine.damage.reading import EXTERNAL
from engine.lancelib import disk, fields

# What Lance writes into a base that is not laid out as a table: data files, their blobs, and unfinished copies of both.
OF_LANCE = re.compile(r"([^/]+\.lance|[^/]+/[01]{32}\.blob|_blobs/[\w-]+\.blob)(#\d+)?|([^/]+/)?\.tmp[^/]+")


def spelled(uri: str) -> str:
    return str(disk.local(uri) or uri.rstrip("/"))


def unreferenced(ds: LanceDataset, root: str, paths: list[str]) -> list[str]:
    """Return those of some files below a root that are not the external blob of a live row."""
    left = {f"{spelled(root)}/{path}": path for path in paths}
    bases = {number: spelled(base.path) for number, base in ds.base_paths().items()}
    for blobs in fields.blob_descriptors(ds, ds.get_fragments()) if left else ():
        for blob in blobs.filter(pc.equal(blobs["kind"], EXTERNAL)).to_pylist():
            base = bases.get(blob["blob_id"])
            left.pop(f"{base}/{blob['blob_uri']}" if base else spelled(blob["blob_uri"]), None)
    return list(left.values())
