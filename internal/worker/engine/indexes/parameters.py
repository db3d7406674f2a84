"""Finds the parameters of a build."""

from __future__ import annotations

from typing import Any

import pyarrow as pa
from lance import LanceDataset

from engine.indexes import definition, stop_words
from engine.indexes.definition import Definition
from engine.job import Job
from engine.lancelib import fieldpaths, tokenizers, widths
from engine.lancelib.descriptions import Parameters
from engine.lancelib.kinds import ARGUMENTS, KINDS
from engine.message import Reason, note
from engine.outcome import Failure, Outcome, Refusal
from engine.quality import columns
from engine.request import BuildRequest
from engine.safety import readers

HALF_BYTE = 4  # bits of the codes of which two share a byte
LEAST_BOUND = 100_000  # bytes that any share allows, since even an empty index has some


def column_of(job: Job[BuildRequest], ds: LanceDataset) -> Any:  # the stub of LanceField lacks to_arrow
    column = ds.lance_schema.field_case_insensitive(job.request.column_name)
    if column is None:
        raise Failure(Outcome.STALE, f"the table has no column {job.request.column_name!r}")
    return column


def size_bound(job: Job[BuildRequest], ds: LanceDataset) -> int:
    """Return the most bytes that the index may have, or 0 for any."""
    goal = job.request.goal
    if not goal.max_index_share:
        return goal.max_index_bytes
    column = ds.count_rows() * (widths.of_row(ds, job.request.column_name) - widths.ROW_ID)
    return max(LEAST_BOUND, int(goal.max_index_share * column))


def parameters(job: Job[BuildRequest], name: str, ds: LanceDataset, rows: int, old: Definition | None) -> Parameters:
    """Read the properties. What they leave out comes from the old index, or else follows from the table."""
    found: Parameters = {}
    kind = KINDS[name]
    for key, text in job.request.properties.items():
        if key.lower() == "index_type":
            continue
        try:
            found[ARGUMENTS.get(key.lower(), key.lower())] = kind.properties[key.lower()](str(text))
        except (KeyError, ValueError) as error:
            raise Refusal(Reason.INVALID, f"{name} does not take the property {key}={text}") from error
    if kind.partition and "target_partition_size" in found and "num_partitions" not in found:
        wanted = round(rows / found["target_partition_size"])
        found["num_partitions"] = max(1, min(wanted, job.request.goal.max_num_partitions))
    if old:
        found = old.inherited(name, found) | found
    if name == "INVERTED":
        found = stop_words.for_reader(job.request, with_tokenizer(job, ds, found))
    if name == "JSON" and "path" not in found:
        raise Refusal(Reason.INVALID, "a JSON index needs the key whose values it holds", "give it as --set path=KEY")
    if name == "RTREE" and not extension_of(column_of(job, ds).to_arrow()).startswith("geoarrow."):
        raise Failure(Outcome.UNSUPPORTED, f"column {job.request.column_name!r} has no GeoArrow extension type")
    if kind.partition and "num_partitions" not in found:
        found |= definition.partitioning(old, name, rows, kind.partition, job.request.goal.max_num_partitions)
        if job.damaged and old and 0 < old.partitions <= rows:  # the application's nprobes is meant for these
            found["num_partitions"] = old.partitions
    if "num_sub_vectors" in kind.properties and "num_sub_vectors" not in found:
        found["num_sub_vectors"] = sub_vectors(job, ds, step=2 if found.get("num_bits") == HALF_BYTE else 1)
    return found


def extension_of(column: pa.Field) -> str:
    """The extension is part of the type only where a package has registered it."""
    extension = (column.metadata or {}).get(b"ARROW:extension:name", b"").decode()
    return str(getattr(column.type, "extension_name", extension))


def sub_vectors(job: Job[BuildRequest], ds: LanceDataset, step: int) -> int:
    """Cut a vector into pieces of about 16 values, whose number is a multiple of step."""
    vector = column_of(job, ds).to_arrow().type
    vector = getattr(vector, "storage_type", vector)
    dimension = getattr(vector.value_type if pa.types.is_list(vector) else vector, "list_size", 1)
    most = min(-(-dimension // 16), job.request.goal.max_num_sub_vectors)
    return max((n for n in range(step, most + 1, step) if dimension % n == 0), default=step)


def with_tokenizer(job: Job[BuildRequest], ds: LanceDataset, found: Parameters) -> Parameters:
    """Complete the parameters of a full-text index. Without a tokenizer, it gets one that fits a sample of the text."""
    if job.request.text_format_version is not None:
        found["format_version"] = job.request.text_format_version
    if found.get("base_tokenizer", tokenizers.AUTO) != tokenizers.AUTO:
        return found
    texts: list[str] = []
    if tokenizers.is_text(column_of(job, ds).to_arrow()):
        values = columns.sample(ds, fieldpaths.path(ds, job.request.column_name), tokenizers.SAMPLE)["value"]
        texts = [value if isinstance(value, str) else " ".join(filter(None, value)) for value in values.to_pylist()]
    icu = not readers.Build(job, ds).objection("INVERTED", found | {"base_tokenizer": "icu"})
    found, why = tokenizers.choose(texts, found, icu)
    if why:
        job.warnings.append(note(Reason.INDEX_UNSUITED, why))
    return found
