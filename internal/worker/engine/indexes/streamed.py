"""Builds a segment of the exact index that Lance could not hold in the job's memory."""

from __future__ import annotations

import tempfile
from dataclasses import replace
from typing import Any

import lance
from lance import Index, LanceDataset

from engine.indexes.parameters import column_of
from engine.indexes.recipe import Recipe
from engine.job import Job
from engine.lancelib import fieldpaths, flat
from engine.lancelib.files import open_store
from engine.quality import columns
from engine.request import BuildRequest

SAMPLE = 256  # rows


def applies(job: Job[BuildRequest], ds: LanceDataset, recipe: Recipe, size: float) -> bool:
    """Say whether so many bytes of the column need it."""
    is_single = flat.is_unsplit(recipe.type, recipe.settings) and recipe.settings["num_partitions"] == 1
    return is_single and size > flat.segment_bytes() and flat.can_write(ds, job.request.column_name)


def build(job: Job[BuildRequest], ds: LanceDataset, recipe: Recipe, fragments: list[int], name: str) -> Index:
    """Have Lance index a sample, and write the segment `name` in the same format."""
    column = job.request.column_name
    sample = columns.sample(ds, fieldpaths.path(ds, column), SAMPLE)
    with tempfile.TemporaryDirectory() as folder:
        copy = lance.write_dataset(sample, folder, data_storage_version=ds.data_storage_version)  # type: ignore[arg-type]
        template = copy.create_index_uncommitted("value", name=job.index, fragment_ids=[0], **recipe.arguments())
        like = open_store(f"{folder}/_indices/{template.uuid}", None)
        rows = flat.rows_of(job.table, ds, column, fragments, flat.metric_of(like))
        sizes = flat.write(rows, like, job.table.files, name)
    covered: Any = set(fragments)
    return replace(
        template,
        uuid=name,
        fields=[column_of(job, ds).id()],
        dataset_version=ds.version,
        fragment_ids=covered,
        files=[lance.IndexFile(path, size) for path, size in sizes.items()],
    )
