"""Builds parts of an IVF_SQ index. Parts must share their quantizer, and pylance takes none as an argument.

An optimize, however, gives new rows the quantizer of the index. So a seed is built on a sample, and a private clone of
the table is told that it covers all but the part's fragments. The seed's own rows never reach the index.
"""

from __future__ import annotations

import base64
import tempfile
import uuid
from dataclasses import replace
from pathlib import Path
from typing import Any

import lance
import pyarrow as pa
from lance import Index, LanceDataset, LanceOperation, Transaction

from engine.indexes.parameters import column_of
from engine.indexes.recipe import ENDS, Recipe
from engine.job import Job
from engine.lancelib import fieldpaths, pages
from engine.lancelib.clone import cloned
from engine.lancelib.transactions import added, stub
from engine.quality import columns
from engine.request import BuildRequest

TYPE = "IVF_SQ"
SAMPLE = 65_536  # rows, from which the quantizer takes its range of values

Seed = dict[str, Any]


def seed(ds: LanceDataset, column: str, recipe: Recipe) -> Seed:
    """Train the quantizer on the ends of its range if the recipe has them, and else on a sample."""
    ends = recipe.models.get(ENDS)
    sample = columns.sample(ds, fieldpaths.quoted(column), SAMPLE) if ends is None else pa.table({"value": ends})
    with tempfile.TemporaryDirectory() as folder:
        copy = lance.write_dataset(sample, folder, data_storage_version=ds.data_storage_version)  # type: ignore[arg-type]
        segment = copy.create_index_uncommitted("value", fragment_ids=[0], **recipe.arguments())
        files = Path(folder, "_indices", segment.uuid).iterdir()
        url, details = segment.index_details or ("", b"")
        return {
            "files": {file.name: base64.b64encode(file.read_bytes()).decode() for file in files},
            "index_version": segment.index_version,
            "details": [url, details.hex()],
        }


def build(job: Job[BuildRequest], ds: LanceDataset, model: Seed, fragments: list[int], name: str) -> Index:
    """Write the part over some fragments into the table, as the segment of this name."""
    with tempfile.TemporaryDirectory() as folder, cloned(job.table, ds, 0, folder) as empty:
        indexes = Path(folder, "_indices")
        others: Any = {fragment.fragment_id for fragment in ds.get_fragments()}.difference(fragments)
        planted = replace(
            unpacked(model, indexes, job.index),
            fields=[column_of(job, ds).id()],
            dataset_version=empty.version,
            fragment_ids=others,
        )
        old = [stub(s.uuid, d.name) for d in empty.describe_indices() if d.name == job.index for s in d.segments]
        clone = LanceDataset.commit(empty, Transaction(empty.version, LanceOperation.CreateIndex([planted], old)))
        with pages.view(job.table, clone, pages.large(job.table, ds, fragments, column_of(job, ds))) as view:
            view.optimize.optimize_indices(index_names=[job.index], num_indices_to_merge=0)
            commit = view.read_transaction(view.version)
        (part,) = added(commit) if commit else []
        if set(part.fragment_ids) != set(fragments):
            raise ValueError("Lance has indexed other fragments than those of the part")
        for file in (indexes / part.uuid).iterdir():
            job.table.files.put(f"_indices/{name}/{file.name}", file)
    return replace(part, uuid=name, dataset_version=ds.version, index_details=planted.index_details)


def unpacked(model: Seed, indexes: Path, index: str) -> Index:
    segment = stub(str(uuid.uuid4()), index)
    (indexes / segment.uuid).mkdir(parents=True)
    for name in ("index.idx", "auxiliary.idx"):
        (indexes / segment.uuid / name).write_bytes(base64.b64decode(model["files"][name]))
    url, details = model["details"]
    return replace(segment, index_version=model["index_version"], index_details=(url, bytes.fromhex(details)))
