"""Reads a version with pylance, which also shows what a LanceDB client does not: branches, config and file names."""

from pathlib import Path

from lance import LanceDataset

from robustness import present
from robustness.model import Schema

UNREADABLE = (OSError, ValueError)  # what pylance raises for a missing or damaged file


def schema(ds: LanceDataset) -> Schema:
    found = {}
    for field in ds.schema:
        found["column", field.name] = f"{field.type}{'' if field.nullable else ' not null'}"
        for key, value in (field.metadata or {}).items():
            found["field", f"{field.name}.{key.decode()}"] = value.decode()
    for level, entries in (("schema", ds.schema_metadata), ("table", ds.metadata), ("config", ds.config())):
        for key, value in entries.items():
            found[level, key] = value
    return found


def files(ds: LanceDataset, folder: Path) -> list[str]:
    """List the files of data, deletions and indexes, in an order that does not depend on their random names."""
    found = []
    for fragment in ds.get_fragments():
        found += [f"data/{file.path}" for file in fragment.data_files()]
        deletions = fragment.deletion_file()
        if deletions:
            found.append(deletions)
    return found + index_files(ds, folder)


def index_files(ds: LanceDataset, folder: Path, name: str = "") -> list[str]:
    found = []
    for index in sorted(ds.describe_indices(), key=lambda index: index.name):
        for segment in index.segments if index.name.startswith(name) else []:
            paths = sorted(filter(Path.is_file, folder.glob(f"_indices/{segment.uuid}/*")))
            found += [str(path.relative_to(folder)) for path in paths]
    return found


def operation(ds: LanceDataset, version: int) -> object:
    return present(ds.read_transaction(version), f"transaction of version {version}").operation
