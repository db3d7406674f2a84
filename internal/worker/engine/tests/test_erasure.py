"""What an erasure rewrites and what it names. `make erasures` plays random histories, and decodes their files."""

from __future__ import annotations

import json
import os
import shutil
import time
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
import pyarrow.compute as pc
import pytest
from lance.file import LanceFileReader
from lance.fragment import write_fragments

from engine import operations
from engine.erasure import ledger
from engine.erasure.arrays import dictionaries
from engine.indexes import shelf
from engine.integrity.record import Record
from engine.lancelib.table import Table
from engine.maintenance import cleanup
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.safety import uncommitted, writers
from engine.tests import traps
from engine.tests.conftest import rows
from engine.tests.test_engine import append, request
from engine.tests.test_maintenance import keep, versions

SECRET = "word123"
DAY = 86_400_000


def rewrite(uri: str, **more) -> dict:
    return keep(uri, "COMPACT", erasure_json="{}", **more)


def clean(uri: str, said: dict | None = None, **more) -> dict:
    return keep(uri, "CLEANUP", erasure_json=json.dumps(said or {}), **more)


def remnants(ended: dict) -> list[str]:
    found = [notice.detail for notice in ended["notices"] if notice.code == "NOT_ERASED"]
    assert not found or "unerased_since_ms" in ended["figures"]
    return found


def having(uri: str, text: str = SECRET) -> list[str]:
    return [str(f.relative_to(uri)) for f in Path(uri).rglob("*") if f.is_file() and text.encode() in f.read_bytes()]


def segments(uri: str) -> dict[str, list[str]]:
    return {d.name: [s.uuid for s in d.segments] for d in lance.dataset(uri).describe_indices()}


def forget(uri: str) -> None:
    lance.dataset(uri).delete(f"text = '{SECRET} lance'")


def erase(uri: str, **more) -> str:
    """Erase a table that has no holder, and return what the compaction has done."""
    rows_before = lance.dataset(uri).to_table().sort_by("id").to_pylist()
    ended = rewrite(uri, **more)
    assert (ended["outcome"], remnants(clean(uri))) == (Outcome.DONE, []), ended
    assert lance.dataset(uri).to_table().sort_by("id").to_pylist() == rows_before
    return ended["message"]


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 0)
    monkeypatch.setattr(uncommitted, "SILENCE", 0)  # the writer of each orphan is dead


@pytest.fixture
def indexed(uri):
    ds = lance.dataset(uri)
    ds.create_scalar_index("id", "BTREE")
    ds.create_scalar_index("text", "BITMAP")
    ds.create_index("vector", "IVF_FLAT", num_partitions=2)
    return uri


@pytest.mark.long
def test_only_what_has_a_removed_value_is_rewritten(indexed):
    untouched = [f.metadata for f in lance.dataset(indexed).get_fragments()[1:]]
    forget(indexed)
    assert {path.partition("/")[0] for path in having(indexed)} >= {"_indices", "_transactions", "_versions"}
    assert (
        rewrite(indexed)["message"] == "rewrote 1 fragment into 1; rebuilt id_idx; rebuilt text_idx; rebuilt vector_idx"
    )
    assert (remnants(clean(indexed)), having(indexed)) == ([], [])
    assert [f.metadata for f in lance.dataset(indexed).get_fragments()[:2]] == untouched


@pytest.mark.long
def test_a_table_that_only_grows_is_never_rewritten(indexed):
    for erases in (True, False, True):
        append(indexed)
        keep(indexed, "OPTIMIZE")
        keep(indexed, "COMPACT")
        lance.dataset(indexed).tags.create(f"v{versions(indexed)[-1]}", versions(indexed)[-1])
        ended = clean(indexed) if erases else keep(indexed, "CLEANUP")
        assert "unerased_since_ms" not in ended["figures"]
    assert rewrite(indexed)["outcome"] == Outcome.NOTHING_TO_DO


def test_a_column_that_is_written_anew_spares_the_other_indexes(indexed):
    every = lance.dataset(indexed).to_table(["id"], filter="id IS NOT NULL")
    changed = every.append_column("text", pa.array(["new"] * len(every)))
    lance.dataset(indexed).merge_insert("id").when_matched_update_all().execute(changed)
    assert rewrite(indexed)["message"].endswith("; rebuilt text_idx")
    assert (remnants(clean(indexed)), having(indexed)) == ([], [])


def test_a_predicate_goes_that_has_matched_no_row(indexed):
    before = segments(indexed)
    lance.dataset(indexed).delete("text = 'nobody@example.org'")
    assert rewrite(indexed)["message"] == "committed a version without the last predicate"
    assert (remnants(clean(indexed)), having(indexed, "nobody@"), segments(indexed)) == ([], [], before)


@pytest.mark.long
@pytest.mark.parametrize("doubt", ["gap", "damage", "other table"])
def test_an_index_is_rebuilt_unless_the_history_proves_it_clean(indexed, doubt):
    clean(indexed)
    forget(indexed)
    lance.dataset(indexed).optimize.compact_files(materialize_deletions_threshold=0)
    file = Path(indexed, ledger.PATH)
    if doubt == "gap":
        lance.dataset(indexed).cleanup_old_versions(timedelta(0))
    elif doubt == "damage":
        file.write_text("[")
    else:
        file.write_text(json.dumps(json.loads(file.read_text()) | {"version": versions(indexed)[-1]}))
    assert rewrite(indexed)["message"] == "rebuilt id_idx; rebuilt text_idx; rebuilt vector_idx"
    assert (remnants(clean(indexed)), having(indexed)) == ([], [])


def test_an_index_that_was_built_before_an_erasure_and_committed_after_it(uri):
    ds = lance.dataset(uri)
    late = ds.create_index_uncommitted("text", "BITMAP", name="late", fragment_ids=[0, 1, 2])
    ds.delete("id < 200")  # the whole first fragment but its nulls
    ds.delete("true")
    append(uri)
    rewrite(uri)
    assert "unerased_since_ms" in clean(uri)["figures"]  # its files are uncommitted
    lance.LanceDataset.commit(uri, lance.LanceOperation.CreateIndex([late], []), read_version=versions(uri)[-1])
    assert "unwritten_since_ms" in clean(uri)["figures"]
    assert rewrite(uri)["message"] == "rebuilt late"
    assert (remnants(clean(uri)), having(uri)) == ([], [])


def during_the_rebuilds(uri: str, work) -> dict:
    class Busy(Supervisor):
        def again(self) -> None:
            if pending:
                pending.pop()()

    pending = [work]
    return operations.run(request(uri, "COMPACT", index_name="", erasure_json="{}"), Busy())


@pytest.mark.long
def test_what_is_removed_meanwhile_is_for_the_next_erasure(indexed):
    forget(indexed)
    began = time.time()
    assert during_the_rebuilds(indexed, lambda: lance.dataset(indexed).delete("id = 500"))["outcome"] == Outcome.DONE
    ended = clean(indexed)
    assert (remnants(ended), having(indexed)) == ([], [])
    assert ended["figures"]["unerased_since_ms"] == ended["figures"]["unwritten_since_ms"] >= 1000 * began


@pytest.mark.long
def test_a_restore_meanwhile_voids_the_work(indexed):
    forget(indexed)
    old = lance.dataset(indexed)
    assert during_the_rebuilds(indexed, old.restore)["outcome"] == Outcome.CONFLICT
    assert "unwritten_since_ms" in clean(indexed)["figures"]
    rewrite(indexed)
    assert (remnants(clean(indexed)), having(indexed)) == ([], [])


def test_a_restore_during_the_cleanup_is_seen(uri, monkeypatch):
    forget(uri)
    old = lance.dataset(uri)
    rewrite(uri)
    monkeypatch.setattr(cleanup.Run, "remove_leftovers", lambda *_: old.restore())
    assert "unwritten_since_ms" in clean(uri)["figures"]
    assert lance.dataset(uri).get_fragments()[0].num_deletions == 1


def test_each_removal_keeps_its_own_time(uri):
    forget(uri)
    first = clean(uri, older_than_ms=DAY)["figures"]["unwritten_since_ms"]
    rewrite(uri)
    freed = versions(uri)[-1]
    lance.dataset(uri).delete("id = 500")
    rewrite(uri)
    ended = clean(uri, older_than_ms=DAY)
    assert remnants(ended) == ["the retention keeps versions with removed values"]
    assert (ended["figures"]["unerased_since_ms"], ended["figures"].get("unwritten_since_ms")) == (first, None)
    assert clean(uri, keep_from_version=freed)["figures"]["unerased_since_ms"] > first
    assert having(uri) == []
    assert "unerased_since_ms" not in clean(uri)["figures"]


def test_a_cleanup_of_the_application_does_not_set_the_clock_back(uri):
    forget(uri)
    rewrite(uri)
    began = lance.dataset(uri).versions()[-1]["timestamp"].timestamp()
    append(uri)
    lance.dataset(uri).cleanup_old_versions(timedelta(0))
    assert clean(uri)["figures"]["unerased_since_ms"] >= int(1000 * began) - 1


@pytest.mark.parametrize(
    ("said", "spared", "named"),
    [
        ({"handles_from": 2}, {"keep_from_version": 2}, "the protection of open handles keeps version 2"),
        ({}, {"keep_from_version": 2}, "a job that is unfinished, or has lost its worker, keeps version 2"),
        ({"clones": ["s3://lake/copy.lance"]}, {"keep_versions": [1]}, "the clone or permutation s3://lake/copy.lance"),
    ],
)
def test_what_the_master_spares_is_named(uri, said, spared, named):
    forget(uri)
    rewrite(uri)
    (found,) = remnants(clean(uri, said, **spared))
    assert found.startswith(named)
    assert (remnants(clean(uri)), having(uri)) == ([], [])


@pytest.mark.parametrize("pin", ["tag", "branch"])
def test_a_clone_is_named_beside_another_remnant_of_its_version(uri, pin):
    ds = lance.dataset(uri)
    if pin == "tag":
        ds.tags.create("old", ds.version)
    else:
        ds.create_branch("old")
    forget(uri)
    rewrite(uri)
    named = [
        f"the {pin} old may keep removed values",
        "the clone or permutation s3://lake/copy may keep removed values",
    ]
    assert remnants(clean(uri, keep_versions=[ds.version])) == named[:1]
    assert remnants(clean(uri, {"clones": ["s3://lake/copy"]}, keep_versions=[ds.version])) == named


def test_an_older_client_keeps_the_version_that_changed_the_columns(uri):
    lance.write_dataset(rows(200).drop_columns(["meta"]), uri, mode="overwrite")
    forget(uri)
    rewrite(uri)
    (found,) = remnants(clean(uri, oldest_reader="14.0.0"))
    assert found.startswith("the protection of clients before Lance 15 after a change of columns keeps version 2")


def test_a_removal_in_a_branch_is_named(uri):
    branch = lance.dataset(uri).create_branch("trial")
    branch.insert(rows(5, 1000))
    assert remnants(clean(uri)) == []
    branch.delete("id = 1000")
    assert remnants(clean(uri)) == ["the branch trial may keep values that were removed in it"]


def test_files_without_a_version_are_named(uri):
    write_fragments(rows(200), lance.dataset(uri))
    Path(uri, "_mem_wal/shard/wal").mkdir(parents=True)
    Path(uri, "_mem_wal/shard/wal/1.arrow").write_text(SECRET)
    forget(uri)
    rewrite(uri)
    foreign, uncommitted = remnants(clean(uri))
    assert uncommitted.startswith("1 uncommitted file, such as data/")
    assert foreign == "no cleanup deletes the path _mem_wal/shard, which may have removed values"
    assert remnants(clean(uri, orphan_age_ms=0)) == [foreign]


def test_what_we_keep_ourselves_goes(uri):
    table = Table(uri, None)
    Path(uri, "data/old.damaged").write_text(SECRET)
    record = Record(table.files, "repair")
    record.add(findings=[f"cannot decode {SECRET}"], lost=["data/old.lance"])
    record.keep(["data/old.damaged"])
    Path(uri, "data/old.damaged").unlink()
    part = lance.dataset(uri).create_index_uncommitted("text", "BITMAP", name="idx", fragment_ids=[0])
    checkpoint = shelf.Shelf(table, shelf.folder_of("idx"))
    checkpoint.write(shelf.PLAN, part.uuid, {"column": "text", "index": "idx", "replaces": False})
    checkpoint.write(shelf.PART, part.uuid, {})
    forget(uri)
    rewrite(uri)
    assert len(remnants(clean(uri, {"busy": True}, older_than_ms=DAY))) == 3
    assert (remnants(clean(uri)), having(uri)) == ([], [])
    assert Record(table.files, "repair").get("lost") == ["data/old.lance"]


def test_managed_blobs_that_share_a_file_are_named(tmp_path):
    uri = str(tmp_path)
    schema = pa.schema([("id", pa.int64()), lance.blob_field("blob")], metadata={"lance.blob.managed": "true"})
    blobs = lance.blob_array([SECRET.encode() * 20_000, b"." * 100_000])
    lance.write_dataset(pa.table([[0, 1], blobs], schema=schema), uri).delete("id = 0")
    rewrite(uri)
    (file,) = having(uri)
    assert remnants(clean(uri)) == [f"the file {file} has managed blobs of removed rows beside those of others"]
    again = pa.table([[1], lance.blob_array([b"." * 100_000])], schema=schema)
    lance.dataset(uri).merge_insert("id").when_matched_update_all().execute(again)
    rewrite(uri)
    assert (remnants(clean(uri)), having(uri)) == ([], [])


WORDS = pa.array([f"word{i} " for i in range(300)])
AT_123 = pa.array([i == 123 for i in range(300)])


def masked(values: pa.Array) -> pa.Array:
    """Make row 123 null, and leave its bytes, as NULLIF does."""
    children = [values.values] if pa.types.is_nested(values.type) else None
    buffers = [pc.invert(AT_123).buffers()[1], *values.buffers()[1 : values.type.num_buffers]]
    return pa.Array.from_buffers(values.type, len(values), buffers, children=children)


def lists(items: pa.Array) -> pa.Array:
    return pa.ListArray.from_arrays(list(range(len(items) + 1)), items)


EIGHT_BYTES = pa.array([f"word{i}".ljust(8).encode() for i in range(300)], pa.binary(8))
HIDING = {
    "text": masked(WORDS),
    "number": masked(EIGHT_BYTES.view(pa.int64())),
    "vector": masked(
        pa.FixedSizeListArray.from_arrays(pa.Array.from_buffers(pa.float32(), 600, EIGHT_BYTES.buffers()), 2)
    ),
    "list": masked(lists(WORDS)),
    "item": lists(masked(WORDS)),
    "struct": pa.StructArray.from_arrays([WORDS], ["word"], mask=AT_123),
    "dictionary": pa.DictionaryArray.from_arrays([i - (i == 123) for i in range(300)], WORDS),
    "nested dictionary": lists(pa.DictionaryArray.from_arrays([i - (i == 123) for i in range(300)], WORDS)),
}


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "version"),
    [(kind, version) for kind in HIDING for version in ("2.0", "2.1", "2.2") if (kind, version) != ("struct", "2.0")],
)
def test_values_that_no_row_shows_go(tmp_path, kind, version):
    uri = str(tmp_path)
    table = pa.table({"id": range(300), "value": HIDING[kind]})
    lance.write_dataset(table, uri, max_rows_per_file=100, data_storage_version=version).delete("id = 299")
    erase(uri)
    decoded = [LanceFileReader(str(file)).read_all().to_table()["value"] for file in Path(uri, "data").iterdir()]
    arrays = [part for column in decoded for chunk in column.chunks for part in (chunk, *dictionaries(chunk))]
    contents = [b.to_pybytes() for a in arrays for b in getattr(a, "dictionary", a).buffers() if b]
    assert any(b"word122" in content for content in contents)
    assert (having(uri), [content for content in contents if SECRET.encode() in content]) == ([], [])
    lance.dataset(uri).delete("id = -1")
    assert erase(uri) == "committed a version without the last predicate"


def test_values_under_nulls_that_another_compaction_has_moved(tmp_path):
    uri = str(tmp_path)
    lance.write_dataset(pa.table({"id": range(300), "value": HIDING["text"]}), uri, max_rows_per_file=100)
    lance.dataset(uri).delete("id = 299")

    class Overtaken(Supervisor):
        def progress(self, stage: str, *_: object) -> None:
            if stage == "compacting":
                lance.dataset(uri).optimize.compact_files()

    ended = operations.run(request(uri, "COMPACT", index_name="", erasure_json="{}"), Overtaken())
    assert ended["outcome"] == Outcome.CONFLICT
    erase(uri)
    assert having(uri) == []


def test_ordinary_nulls_and_dictionaries_are_no_reason_to_rewrite(uri):
    colours = pa.array(["red" if i < 300 else None if i % 7 else "green" for i in range(600)]).dictionary_encode()
    table = rows(600).append_column("colour", colours).append_column("often", pa.array(["a", None, "b"] * 200))
    lance.write_dataset(table, uri, mode="overwrite", max_rows_per_file=200)
    assert rewrite(uri)["outcome"] == Outcome.NOTHING_TO_DO


def test_a_dropped_field_of_a_packed_struct_goes(tmp_path):
    values = pa.StructArray.from_arrays([pa.array(range(300)), EIGHT_BYTES.view(pa.int64())], ["kept", "dropped"])
    ds = lone(str(tmp_path), values, pa.field("value", values.type, metadata={"lance-encoding:packed": "true"}))
    ds.drop_columns(["value.dropped"])
    assert (erase(ds.uri), having(ds.uri)) == ("rewrote 1 fragment into 1", [])


def test_a_dictionary_in_the_legacy_format_is_named(tmp_path):
    uri = str(tmp_path)
    table = pa.table({"id": range(300), "value": WORDS.dictionary_encode()})
    lance.write_dataset(table, uri, data_storage_version="legacy").delete("id = 123")
    assert "the legacy format keeps the dictionary" in rewrite(uri)["message"]
    ended = clean(uri)
    assert (ended["outcome"], "unwritten_since_ms" in ended["figures"]) == (Outcome.DONE, True)


def test_what_a_stale_handle_writes_after_the_rewrite_is_named_whatever_its_times(uri, tmp_path):
    stale = lance.dataset(uri)
    forget(uri)
    rewrite(uri)
    with pytest.raises(OSError, match="conflict"):
        stale.optimize.compact_files()
    assert "uncommitted file" in remnants(clean(uri))[0]
    copy = shutil.copytree(uri, str(tmp_path / "copy"), copy_function=shutil.copy)
    assert "uncommitted file" in remnants(clean(copy))[0]
    assert (remnants(clean(copy, orphan_age_ms=0)), having(copy)) == ([], [])


def test_a_write_that_fails_after_the_old_versions_are_gone_blocks_nothing(uri):
    (first,) = write_fragments(rows(200), lance.dataset(uri))
    forget(uri)
    rewrite(uri)
    assert remnants(clean(uri))
    write_fragments(rows(5), lance.dataset(uri))
    Path(uri, "data", first.files[0].path).unlink()
    assert remnants(clean(uri)) == []


@pytest.mark.long
@pytest.mark.parametrize("history", ["whole", "cleaned"])
def test_a_vector_that_was_overwritten_under_its_index_goes(indexed, history):
    ds = lance.dataset(indexed)
    new = pa.table({"id": [123], "vector": pa.array([[0.5] * 8], ds.schema.field("vector").type)})
    changed, _ = ds.get_fragment(0).update_columns(new, left_on="id")
    ds = lance.LanceDataset.commit(indexed, lance.LanceOperation.Update(updated_fragments=[changed]), ds.version)
    if history == "cleaned":
        ds.cleanup_old_versions(timedelta(0))
    clean(indexed)
    keep(indexed, "COMPACT")
    assert "rebuilt vector_idx" in erase(indexed)


@pytest.mark.long
@pytest.mark.parametrize("deleted", ["id = 5", "id = 500"])
def test_a_delete_during_the_job_costs_no_second_rebuild(indexed, deleted):
    forget(indexed)
    ended = during_the_rebuilds(indexed, lambda: lance.dataset(indexed).delete(deleted))
    assert ended["message"] == "rewrote 1 fragment into 1; rebuilt id_idx; rebuilt text_idx; rebuilt vector_idx"


def test_a_multivector_index_is_trained_again(tmp_path):
    points = rows(900)["vector"].combine_chunks().drop_null()[:600]
    ds = lone(str(tmp_path), pa.ListArray.from_arrays(list(range(0, 601, 2)), points))
    ds.create_index("value", "IVF_PQ", metric="cosine", num_partitions=1, num_sub_vectors=2)
    ds.delete("id < 100")
    assert erase(ds.uri) == "rewrote 1 fragment into 1; rebuilt value_idx"


@pytest.mark.long
@pytest.mark.parametrize("left", ["vector IS NULL", "id >= 400"])
def test_a_vector_index_whose_fragments_are_gone(indexed, left):
    lance.dataset(indexed).insert(rows(1, 1007))  # without a vector
    lance.dataset(indexed).delete(f"NOT coalesce({left}, false) OR _rowid < {1 << 32}")
    erase(indexed)
    assert (having(indexed), len(segments(indexed))) == ([], 3)


def lone(uri: str, values: pa.Array, field: pa.Field | None = None) -> lance.LanceDataset:
    schema = pa.schema([("id", pa.int64()), ("other", pa.int64()), field or ("value", values.type)])
    numbers = list(range(len(values)))
    return lance.write_dataset(pa.table([numbers, numbers, values], schema=schema), uri)


def stored(uri: str) -> int:
    return sum(file.stat().st_size for file in Path(uri, "data").rglob("*") if file.is_file())


@pytest.mark.sampled
@pytest.mark.parametrize("dead", ["column", "rewritten column", "row", "blob", "blob column"])
@pytest.mark.parametrize("asked", [{"reclaim": True}, {}])
def test_a_lone_fragment_is_rewritten_for_its_dead_bytes(tmp_path, dead, asked):
    uri = str(tmp_path)
    values = [os.urandom(300_000 if i == 7 else 30) for i in range(300)]
    ds = (
        lone(uri, lance.blob_array(values), lance.blob_field("value"))
        if "blob" in dead
        else lone(uri, pa.array(values))
    )
    if dead == "rewritten column":
        ds.create_scalar_index("id", "BTREE")  # or Lance would write whole rows
        ds.merge_insert("id").when_matched_update_all().execute(pa.table({"id": range(300), "value": [b""] * 300}))
    elif "column" in dead:
        ds.drop_columns(["value"])
    else:
        ds.delete("id = 7")
    assert keep(uri, "COMPACT", merge_floor_bytes=0)["outcome"] == Outcome.NOTHING_TO_DO  # that of a rule
    assert keep(uri, "COMPACT", **asked)["message"] == "rewrote 1 fragment into 1"
    keep(uri, "CLEANUP")
    assert stored(uri) < 50_000


def test_few_dead_bytes_are_not_worth_a_rewrite(tmp_path):
    uri = str(tmp_path)
    lone(uri, pa.array([os.urandom(300_000 if i == 7 else 30) for i in range(300)])).delete("id = 8")
    assert keep(uri, "COMPACT", reclaim=True)["outcome"] == Outcome.NOTHING_TO_DO


def test_a_rebuild_adds_no_rows_that_would_cost_recall(tmp_path):
    uri = str(tmp_path / "table")
    traps.grown(uri, "IVF_PQ", 5000, range(32), num_sub_vectors=2)
    lance.dataset(uri).delete("id % 5 = 0")
    assert "rebuilt vector_idx" in erase(uri)
    assert lance.dataset(uri).describe_indices()[0].num_rows_indexed == 800
