"""Measures which formats this pylance accepts, for the master's verdict. REWRITE=1 updates formats.json."""

from __future__ import annotations

import itertools
import json
import os
import re
import shutil
import uuid
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.lancelib import errors, manifest, protobuf
from engine.lancelib.manifest import Flags, ManifestFile
from engine.safety import formats

MEASURED = Path(formats.__file__).with_suffix(".json").resolve()
ROW = pa.table({"id": [1]})
VERSIONS = [f"{major}.{minor}" for major in range(5) for minor in range(10)]
MOST_INDEX_VERSIONS = 50


@pytest.fixture
def edited(tmp_path):
    """Return a function that makes a table whose manifest is changed."""
    model = tmp_path / "model"
    lance.write_dataset(ROW, model).create_scalar_index("id", "BTREE")
    numbers = itertools.count()

    def make(change) -> Path:
        copy = shutil.copytree(model, tmp_path / str(next(numbers)))
        newest = min((copy / "_versions").glob("*.manifest"))
        newest.write_bytes(change(ManifestFile(newest.read_bytes())).content)
        return copy

    return make


def is_refused(table: Path) -> bool:
    """Any other error is about the feature's missing content, which shows that Lance knows it."""
    try:
        lance.dataset(table).insert(ROW)
    except (OSError, ValueError) as error:
        return errors.says(error, errors.NEWER)
    return False


def accepts_flag(edited, bit: int) -> bool:
    """Lance takes some flags for damage unless both readers and writers have them."""
    trials = (Flags(1 << bit, 1 << bit), Flags(1 << bit, 0), Flags(0, 1 << bit))
    return not any(is_refused(edited(lambda stored, flags=flags: stored.with_flags(flags))) for flags in trials)


def accepts_data_format(edited, version: str) -> bool:
    named = protobuf.delimited(1, b"lance") + protobuf.delimited(2, version.encode())
    return not is_refused(edited(lambda stored: stored.with_fields({manifest.DATA_FORMAT: named})))


def index_types() -> set[str]:
    """Return the messages for index details that the library names anywhere."""
    library = Path(lance.lance.__file__).read_bytes()
    ends = (found.end() for found in re.finditer(rb"IndexDetails", library))
    names = (re.search(rb"lance\.(table|index\.pb)\.[A-Za-z]+$", library[end - 64 : end]) for end in ends)
    return {name[0].decode() for name in names if name}


def index_versions(edited) -> dict[str, int]:
    """Give one table an index of each type in each version, and see which of them Lance does not ignore."""

    def entry(model: bytes, kind: str, version: int) -> bytes:
        return protobuf.replaced(
            model,
            {
                manifest.SEGMENT_ID: protobuf.delimited(1, uuid.uuid4().bytes),
                manifest.SEGMENT_NAME: f"{kind.rpartition('.')[2]} {version}".encode(),
                manifest.SEGMENT_DETAILS: protobuf.delimited(1, f"/{kind}".encode()),
                manifest.SEGMENT_VERSION: version,
            },
        )

    cases = list(itertools.product(index_types(), range(MOST_INDEX_VERSIONS)))
    table = edited(lambda stored: stored.with_index_entries([entry(*stored.index_entries(), *c) for c in cases]))
    seen = [index.name.split() for index in lance.dataset(table).describe_indices()]
    return dict(sorted((kind, int(version)) for kind, version in seen))


@pytest.mark.long
def test_the_master_knows_which_formats_this_pylance_accepts(edited):
    measured = {
        "flags": [bit for bit in range(64) if accepts_flag(edited, bit)],
        "data": [version for version in VERSIONS if accepts_data_format(edited, version)],
        "unstable": [lance.write_dataset(ROW, "memory://next", data_storage_version="next").data_storage_version],
        "indexes": index_versions(edited),
    }
    if os.environ.get("REWRITE"):
        lines = ",\n".join(f"  {json.dumps(key)}: {json.dumps(value)}" for key, value in measured.items())
        MEASURED.write_text(f"{{\n{lines}\n}}\n")
    assert measured == json.loads(MEASURED.read_text()), f"REWRITE=1 in the environment updates {MEASURED.name}"
