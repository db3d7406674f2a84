"""Keeps large pages of data files out of memory.

A writer makes one page of each batch that it is given, and a scan reads a page at once, whatever its buffers are. A
range of rows can be read alone, however. So our own scans go in ranges, and those of Lance get a copy of such a file.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import tempfile
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow as pa
from lance import LanceDataset
from lance.fragment import DataFile, LanceFragment
from lance.optimize import CompactionTask, RewriteResult

from engine import budget
from engine.lancelib import access, disk, manifest
from engine.lancelib.fields import ids, is_blob
from engine.lancelib.table import Table, new_session

Change = Callable[[pa.Array], pa.Array]

SEED = b"lance.seed."
LARGEST_RANGE = 128 * budget.MB
# Options of a scan that reads little ahead.
STREAMED: dict[str, Any] = {
    "io_buffer_size": min(64 << 20, budget.current().read_ahead),
    "batch_readahead": 2,
    "fragment_readahead": 2,
}


def scan(ds: LanceDataset, fragments: list[LanceFragment], width: float, **options: Any) -> Iterator[pa.RecordBatch]:
    """Read rows of so many bytes. The legacy format has no pages, and would read all rows before a range."""
    step = int(max(1, min(budget.current().page, LARGEST_RANGE) // max(width, 1)))
    paged = ds.data_storage_version != "0.1"
    for long, some in itertools.groupby(fragments, lambda f: paged and f.physical_rows > step):
        if not long:
            yield from ds.scanner(fragments=list(some), **options).to_batches()
            continue
        for fragment in some:
            for first in range(0, fragment.count_rows(), step):
                yield from ds.scanner(fragments=[fragment], offset=first, limit=step, **options).to_batches()


def large(table: Table, ds: LanceDataset, fragments: Iterable[int], column: Any = None) -> list[DataFile]:
    """Return the table's own files in which a column, or any, has a page that does not fit the budget."""
    most = budget.current().page

    def exceeds(file: DataFile) -> bool:
        places = zip(file.fields, file.column_indices, strict=False)  # the legacy format has none
        read = [place for field, place in places if place >= 0 and (not column or field in ids(column))]
        if not read or (file.file_size_bytes or 0) <= most or file.base_id is not None:
            return False
        columns = table.files.reader(f"data/{file.path}").metadata().columns
        return any(sum(b.size for b in page.buffers) > most for place in read for page in columns[place].pages)

    if any(map(is_blob, ds.lance_schema.fields())):  # they are found by their place in a file, or by its name
        return []
    return [file for n in fragments if (found := ds.get_fragment(n)) for file in found.metadata.files if exceeds(file)]


def copy(table: Table, file: DataFile, to: Table, path: str, change: Change | None = None) -> bool:
    """Write a file again in small pages, and say whether its columns have kept their places."""
    source = table.files.reader(f"data/{file.path}")
    stored = source.metadata()
    batch = budget.current().rows((file.file_size_bytes or 0) / stored.num_rows)
    schema = without_seeds(stored.schema)
    with to.files.writer(path, schema, f"{file.file_major_version}.{file.file_minor_version}") as writer:
        for first in range(0, stored.num_rows, batch):
            rows = source.read_range(first, min(batch, stored.num_rows - first)).to_table()
            if change:
                columns = [pa.chunked_array(map(change, column.chunks), column.type) for column in rows.columns]
                rows = pa.table(columns, schema=rows.schema)
            writer.write_batch(rows)
    return len(to.files.reader(path).metadata().columns) == len(stored.columns)


def without_seeds(schema: pa.Schema) -> pa.Schema:
    """Return the schema for a copy of a data file. It lacks the buffers with statistics to which these keys point."""
    return schema.with_metadata(
        {key: value for key, value in (schema.metadata or {}).items() if not key.startswith(SEED)}
    )


@contextlib.contextmanager
def view(table: Table, ds: LanceDataset, files: list[DataFile]) -> Iterator[LanceDataset]:
    """Yield a handle that reads temporary copies of these files. Unless it is a private clone's, it must not commit."""
    if not files:
        yield ds
        return
    with tempfile.TemporaryDirectory() as folder:
        disk.require(folder, sum(file.file_size_bytes or 0 for file in files))
        scratch = Table(folder, None)
        sizes = {f.path: scratch.files.size(f.path) or 0 for f in files if copy(table, f, scratch, f.path)}
        moved = manifest.with_files_in(ds, folder, sizes)
        yield LanceDataset(
            ds.uri, ds.version, **access.arguments(table.options), serialized_manifest=moved, session=new_session()
        )


def compact(table: Table, ds: LanceDataset, task: CompactionTask) -> RewriteResult:
    """Execute a task. Its handle may commit, so the copies are in the table, and only the task knows of them."""
    plan = json.loads(task.json())
    binary = plan["options"]["compaction_mode"] != "Reencode" and not any(f.deletion_file for f in task.fragments)
    decodes = not binary or budget.current().retries
    files = large(table, ds, [f.id for f in task.fragments]) if decodes else []
    if not files:
        return task.execute(ds)
    disk.require(table.uri, 2 * sum(file.file_size_bytes or 0 for file in files))
    planned = {file["path"]: file for fragment in plan["task"]["fragments"] for file in fragment["files"]}
    with contextlib.ExitStack() as copies:
        for file in files:
            name = f"{uuid.uuid4().hex}.lance"
            copies.callback(remove, table, f"data/{name}")
            if copy(table, file, table, f"data/{name}"):
                size = table.files.size(f"data/{name}")
                planned[file.path].update(path=name, file_size_bytes=size, file_metadata_size_bytes=None)
        result = CompactionTask.from_json(json.dumps(plan)).execute(ds)
    sources = {"original_fragments": json.loads(task.json())["task"]["fragments"]}
    return RewriteResult.from_json(json.dumps(json.loads(result.json()) | sources))


def remove(table: Table, path: str) -> None:
    with contextlib.suppress(OSError, ValueError):  # what stays goes with a later cleanup
        table.files.remove(path)
