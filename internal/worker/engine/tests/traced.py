"""Checks with strace that each write of a job syncs itself. `make powercut` runs it; `make test` needs no strace."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from unittest import mock

import lance
import pyarrow as pa

from engine.lancelib.durability import TRANSIENT, Syncer
from engine.outcome import Outcome
from engine.tests import planner
from engine.tests.conftest import rows
from engine.tests.test_engine import request, run
from engine.tests.test_maintenance import keep

COLUMNS = {
    "id": ("BTREE", "ZONEMAP", "BLOOMFILTER"),
    "meta.source": ("BITMAP", "FM"),  # FM is refused on NULLs
    "tags": ("LABEL_LIST",),
    "text": ("INVERTED", "NGRAM", "MINHASHLSH"),
    "vector": ("IVF_FLAT", "IVF_PQ", "IVF_SQ", "IVF_RQ", "IVF_HNSW_SQ"),
}


@mock.patch.object(Syncer, "sync", lambda _: None)  # it would make up for any sync that a write leaves out
def run_jobs(uri: str) -> None:
    """Build, optimize, remap and drop indexes, and rewrite blobs."""

    def append(start: int) -> None:
        blobs = lance.blob_array([b"x" * 100_000] + [b"x"] * 599)
        table: pa.Table = rows(600, start).append_column(lance.blob_field("blob"), blobs)
        lance.write_dataset(table, uri, mode="append", max_rows_per_file=200, storage_options={"local_fsync": "true"})

    planner.install()
    append(0)
    ended = [run(request(uri, column=c, kind=kind, index_name=kind)) for c in COLUMNS for kind in COLUMNS[c]]
    append(1000)
    ended += [keep(uri, "OPTIMIZE"), keep(uri, "COMPACT"), run(request(uri, "DROP", index_name="FM"))]
    assert {job["outcome"] for job in ended} == {Outcome.DONE}, ended
    assert run(request(uri, settle=True))["outcome"] == Outcome.SEALED


def test_each_file_is_synced_before_it_is_named_and_each_name_before_a_manifest(tmp_path: Path) -> None:
    table, trace = tmp_path / "table", tmp_path / "trace"
    strace = ["strace", "-f", "--seccomp-bpf", "-y", "-o", str(trace), "-e", "trace=fsync,/^(rename|link)"]
    script = f"from engine.tests.traced import run_jobs; run_jobs({str(table)!r})"
    subprocess.run([*strace, sys.executable, "-c", script], cwd=Path(__file__).parents[2], check=True, timeout=900)
    synced: set[Path] = set()
    unsynced: set[Path] = set()  # folders
    for line in trace.read_text().splitlines():
        if call := re.search(r"fsync\(\d+<(.*?)>", line):
            synced.add(Path(call[1]))
            unsynced.discard(Path(call[1]))
        elif call := re.search(rf'"({re.escape(str(table))}/.*?)".*"(.*?)"', line):
            source, target = map(Path, call.groups())
            assert source in synced, line
            assert not (target.suffix == ".manifest" and unsynced), line
            synced |= {target / path.relative_to(source) for path in synced if path.is_relative_to(source)}
            unsynced.add(target.parent)
    assert not unsynced
    assert set(table.rglob("*")) - synced == {table / TRANSIENT}  # the empty folder of the commit locks
