"""The installed module, with the installed program. `make wheel-test` runs this."""

import json
import os
import shutil
import socket
import subprocess
import sys
import time
from datetime import timedelta

import lance
import lancemaster
import numpy as np
import pyarrow as pa
import pytest


def write(path, rows):
    vectors = np.random.default_rng(rows).normal(size=rows * 8).astype("float32")
    columns = {"id": range(rows), "--odd name": range(rows), "vector": pa.FixedSizeListArray.from_arrays(vectors, 8)}
    return lance.write_dataset(pa.table(columns), path, mode="append" if path.exists() else "create")


def listens(address):
    host, port = address.split(":")
    with socket.socket() as s:
        return s.connect_ex((host, int(port))) == 0


def test_a_run_is_previewed_done_and_reported(tmp_path):
    write(tmp_path / "items.lance", 1000)
    plan = lancemaster.run(tmp_path, index="id", dry_run=True)
    assert plan.work == [("local/items", "create index id_idx on id")]
    done = lancemaster.run(tmp_path, index=["id"], keep_versions=timedelta(days=14), timeout=600)
    assert [(j.kind, j.state, j.index) for j in done.jobs] == [("CREATE", "COMMITTED", "id_idx")]
    assert (done.gains.rows_indexed, done.finished, done.raw["rules"][0]["keep_versions"]) == (1000, True, "336h")
    with pytest.raises(lancemaster.UsageError, match='has a column "di"'):
        lancemaster.run(tmp_path, index="di")
    assert lancemaster.run(tmp_path).raw["rules"] == done.raw["rules"]
    with pytest.raises(lancemaster.UsageError, match=r"--keep-versions.* unit"):
        lancemaster.run(tmp_path, keep_versions=7)


def test_a_damaged_table_is_verified_repaired_and_damaged_again(tmp_path, tmp_path_factory):
    table = tmp_path / "items.lance"
    for _ in range(2):
        write(table, 100)
    backup = shutil.copytree(tmp_path, tmp_path_factory.mktemp("backup"), dirs_exist_ok=True)
    (table / "data" / lance.dataset(table).get_fragments()[1].data_files()[0].path).write_bytes(b"")
    assert lancemaster.verify(tmp_path, copy=backup)[0].rows_lost == 0
    (found,) = lancemaster.verify(tmp_path, read_data=True)
    assert (found.state, found.findings[0]["problem"], found.rows_lost) == ("damaged", "empty", 100)
    assert lancemaster.repair(tmp_path)[0].state == "damaged"
    (repaired,) = lancemaster.repair(tmp_path, yes=True)
    assert (repaired.state, lance.dataset(table).count_rows()) == ("repaired", 100)
    assert lancemaster.undo(repaired.job, tmp_path, dry_run=True).kind == "REPAIR"
    assert lancemaster.verify(tmp_path)[0].state == "healthy"
    assert lancemaster.undo(repaired.job, tmp_path).state == "COMMITTED"
    assert lancemaster.verify(tmp_path)[0].state == "damaged"


def test_a_master_beside_an_application(tmp_path):
    table = tmp_path / "items.lance"
    write(table, 1000)
    with lancemaster.up(tmp_path) as master:
        built = master.create("items", "vector", metric="cosine", recall=0.9, filter="id")
        assert min(built.measurements[0].recall, built.measurements[0].filtered_recall) >= 0.9
        assert built.raw["intent"]["goal"]["filters"] == ["id"]
        assert master.create(table, "vector", if_not_exists=True) is None
        job = master.create("local/items", "--odd name", name="odd", wait=False)
        assert lancemaster.connect(master.url).wait(job.id).state == "COMMITTED"
        assert {m.index: m.recall is None for m in master.check("items")} == {"odd": True, "vector_idx": False}
        with pytest.raises(lancemaster.Failed, match="not committed") as failed:
            master.create("items", "id", max_size=1)
        assert failed.value.result.state == "NOT_COMMITTED"
        with pytest.raises(lancemaster.Error, match="uses the data directory"):
            lancemaster.up(tmp_path)

        assert master.keep("local/**", never=["cleanup", "compact"]).tables == 1
        master.keep("items")
        advice = "lancemaster keep local/items --never cleanup,compact,check"
        assert master.keep("local/**", never="check", dry_run=True).unprotected == [("local/items", advice)]
        assert master.keep("local/**", never="check", dry_run=True, protect_narrower=True).unprotected == []
        write(table, 10)
        assert lancemaster.run(tmp_path).raw["master"] == master.address
        assert lance.dataset(table).stats.index_stats("vector_idx")["num_unindexed_rows"] == 0
        status = master.status()
        assert (status.gains.indexes_built, [j.index for j in status.failed]) == (2, ["id_idx"])
        assert {x.index for x in status.gains.indexes} == {"odd", "vector_idx"}
    assert not listens(master.address)


def test_a_master_ends_with_an_application_that_is_killed(tmp_path):
    code = (
        "import lancemaster, os, sys; m = lancemaster.up(sys.argv[1]); os.fork() and print(m.address, flush=True);"
        "sys.stdin.read()"
    )
    with subprocess.Popen(
        [sys.executable, "-c", code, tmp_path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as application:
        address = application.stdout.readline().strip()
        assert listens(address)
        application.kill()
        deadline = time.monotonic() + 120
        while listens(address):  # its fork lives on meanwhile
            assert time.monotonic() < deadline
            time.sleep(0.1)


def holders(table):
    return [json.loads(file.read_text())["holder"] for file in table.glob("_lancemaster/holds/*.hold")]


def test_a_block_holds_a_folder_and_a_masters_table(tmp_path):
    table = tmp_path / "items.lance"
    write(table, 100)
    with pytest.raises(KeyError), lancemaster.hold(tmp_path, holder="backfill") as hold_id:
        assert (holders(table), os.environ["LANCEMASTER_HOLD"]) == (["backfill"], hold_id)
        raise KeyError
    assert (holders(table), os.environ.get("LANCEMASTER_HOLD")) == ([], None)
    with lancemaster.up(tmp_path) as master:
        with master.hold("local/**") as hold_id:
            assert [(h["id"], h["tables"]) for h in master.status().raw["holds"]] == [(hold_id, ["local/**"])]
        assert "holds" not in master.status().raw
        with pytest.raises(lancemaster.Error, match='no catalog "lake"'), master.hold("lake/items"):
            pytest.fail("the block has run")


def test_a_hold_ends_when_python_is_killed_also_beside_a_fork(tmp_path):
    table = tmp_path / "items.lance"
    write(table, 100)
    script = """
import lancemaster, os, sys
with lancemaster.hold(sys.argv[1]):
    if os.fork():
        print("held", flush=True)
    sys.stdin.read()
    os._exit(0)
"""
    with subprocess.Popen([sys.executable, "-c", script, table], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as job:
        assert job.stdout.readline() == b"held\n"
        assert len(holders(table)) == 1
        job.kill()
        deadline = time.monotonic() + 600
        while list(table.glob("_lancemaster/holds/*")):
            assert time.monotonic() < deadline
            time.sleep(0.05)


def test_a_block_reads_its_version_across_a_cleanup(tmp_path):
    table = tmp_path / 'odd "name".lance'
    write(table, 100)
    with lancemaster.pin(table, holder="trainer") as dataset:
        (pinned,) = lancemaster.list_pins(table)
        assert (pinned.version, pinned.state, pinned.holders) == (1, "running", ["trainer"])
        newest = lance.write_dataset(pa.table({"id": [0]}), table, mode="overwrite")
        newest.cleanup_old_versions(timedelta(0), error_if_tagged_old_versions=False)
        assert dataset.to_table()["id"].to_pylist() == list(range(100))
    assert lance.dataset(table).tags.list() == {}
    with pytest.raises(KeyError), lancemaster.pin(table):
        raise KeyError
    assert lance.dataset(table).tags.list() == {}
    with pytest.raises(lancemaster.Failed, match="no version 9"), lancemaster.pin(table, version=9):
        pytest.fail("the block has run")
    with pytest.raises(lancemaster.Failed, match="lost its version"), lancemaster.pin(table, "run"):
        lance.dataset(table).tags.delete("run")
        lance.write_dataset(pa.table({"id": [1]}), table, mode="overwrite").cleanup_old_versions(timedelta(0))


def test_pins_outlast_their_block_with_and_without_a_master(tmp_path):
    table = tmp_path / "items.lance"
    write(table, 100)
    with lancemaster.pin(table, "run-1", "90d"):
        write(table, 10)
    (first,) = lancemaster.list_pins(table)
    longer = lancemaster.extend_pin(table, "run-1", timedelta(days=180))
    assert (longer.version, round((longer.expires - first.expires) / timedelta(days=1))) == (1, 90)
    assert lancemaster.create_pin(table, "run-2", "1d").version == 2
    lancemaster.release_pin(table, "run-2")
    with lancemaster.up(tmp_path) as master:
        assert master.create_pin("local/items", "again", "1d", version="run-1").version == 1
        assert master.extend_pin("local/items", "again", "365d").expires > longer.expires
        with master.pin("local/items", "again") as dataset:
            assert dataset.count_rows() == 100
        master.release_pin("local/items", "run-1")
        assert [pin.name for pin in master.list_pins("local/items")] == ["again"]
        with pytest.raises(lancemaster.Failed, match="no pin run-1"):
            master.release_pin("local/items", "run-1")
