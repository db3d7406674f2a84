"""An optimize leaves even a requested index to an older application that calls optimize() itself."""

from __future__ import annotations

from pathlib import Path

import lance
import pytest

from engine.lancelib import manifest, protobuf, transactions
from engine.lancelib.manifest import ManifestFile
from engine.outcome import Outcome
from engine.safety import own_optimize
from engine.tests.test_maintenance import keep
from engine.tests.test_partial_upserts import rows

OLD = "3.0.0"


def sign(folder: Path, writer: str) -> None:
    """Name another Lance as the writer of each version."""
    name = protobuf.replaced(b"", {1: b"lance", 2: writer.encode()})
    for path in folder.glob("_versions/*.manifest"):
        path.write_bytes(ManifestFile(path.read_bytes()).with_fields({manifest.WRITER: name}).content)


def table(folder: Path, column: str, stable: bool = False) -> lance.LanceDataset:
    ds = lance.write_dataset(rows(range(40)), folder, max_rows_per_file=20, enable_stable_row_ids=stable)
    if column == "text":
        ds.create_scalar_index(column, "INVERTED", remove_stop_words=False)
    else:
        ds.create_index(column, "IVF_FLAT", num_partitions=1)
    return ds


@pytest.mark.long
@pytest.mark.parametrize(
    ("column", "stable", "reader", "refused"),
    [
        ("text", False, OLD, True),
        ("text", False, "4.0.0", False),
        ("vector", False, OLD, False),
        ("text", True, "8.0.0", True),
        ("vector", True, "14.0.0", True),
        ("text", True, "15.0.0", False),
    ],
)
def test_only_an_index_that_the_call_would_break_is_left(tmp_path, column, stable, reader, refused):
    ds = table(tmp_path, column, stable)
    ds.optimize.compact_files()
    ds.insert(rows(range(40, 50)))
    sign(tmp_path, reader)
    ended = keep(ds.uri, "OPTIMIZE", oldest_reader=reader, accepts_client_bugs=True)
    assert (ended["outcome"], ended.get("reason")) == (
        (Outcome.REFUSED, "EXPOSES_BUG") if refused else (Outcome.DONE, None)
    )


@pytest.mark.long
def test_a_cleanup_ends_the_refusal_though_it_commits_a_barrier(tmp_path):
    ds = table(tmp_path, "text")
    ds.optimize.compact_files()
    ds.insert(rows(range(40, 50)))
    ds.delete("id < 5")
    ds.delete("id >= 40")
    ds.insert(rows(range(50, 60)))
    sign(tmp_path, OLD)
    keep(ds.uri, "CLEANUP", oldest_reader=OLD)
    ds.checkout_latest()
    assert transactions.kind(ds.read_transaction(ds.version)) == "Barrier"
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=OLD, accepts_client_bugs=True)["outcome"] == Outcome.DONE


@pytest.mark.long
def test_an_old_call_is_forgotten(tmp_path, monkeypatch):
    ds = table(tmp_path, "text")
    ds.optimize.compact_files()
    ds.insert(rows(range(40, 50)))
    sign(tmp_path, OLD)
    monkeypatch.setattr(own_optimize, "FORGOTTEN_AFTER", 0)
    assert keep(ds.uri, "OPTIMIZE", oldest_reader=OLD, accepts_client_bugs=True)["outcome"] == Outcome.DONE
