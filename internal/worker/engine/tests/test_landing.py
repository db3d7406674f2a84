"""A compaction carries the deletes of others over, and gives up the fragments that have changed in any other way."""

from __future__ import annotations

import random
import shutil
from datetime import timedelta
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine import commit, operations
from engine.lancelib import files, manifest, recommit, rehearsal, staging, successors, transactions
from engine.lancelib.files import LocalStore, Store
from engine.lancelib.table import Table
from engine.lancelib.transactions import Operation
from engine.outcome import Failure, Outcome
from engine.protocol import Supervisor
from engine.safety import statements
from engine.tests import commits, test_types
from engine.tests.test_engine import request
from engine.tests.test_layouts import add_blobs

STAGES = ("compacting", "updating indexes", "committing")
UNINDEXED = {"merge_only": True, "merge_floor_bytes": 1 << 20}


class Others(Supervisor):
    """Makes one of its writes each time that a stage begins, and notes the rows after the last."""

    def __init__(self, uri: str, writes: dict) -> None:
        self.uri, self.writes = uri, writes
        self.stages, self.rows, self.files = [], None, written(uri)

    def progress(self, stage: str, *_: object) -> None:
        self.stages.append(stage)
        if self.writes.get(stage):
            before = written(self.uri)
            self.writes[stage].pop(0)(lance.dataset(self.uri))
            self.files |= written(self.uri) - before
            self.rows = rows(self.uri)

    def permit(self) -> None:
        """The first one is that of the reservation, if there is one."""
        if self.writes.get("permit"):
            self.progress("permit")

    def compact(self, **more) -> dict:
        return operations.run(request(self.uri, "COMPACT", index_name="", **more), self)

    def leftovers(self) -> set[Path]:
        """Return the job's files that no version names."""
        ds = lance.dataset(self.uri)
        named = {Path(self.uri, path) for path in ds.tracked_files().read_all()["path"].to_pylist()}
        return written(self.uri) - self.files - named


def written(uri: str) -> set[Path]:
    """Leave out the commit locks, which expire, and what is remembered of batch writers."""
    files = {path for path in Path(uri).rglob("*") if path.is_file() and path.parent.name not in ("_versions", "holds")}
    return files - {Path(uri, statements.PATH)}


def rows(uri: str) -> list[str]:
    ds = lance.dataset(uri)
    return sorted(map(str, ds.to_table(with_row_id=ds.has_stable_row_ids).to_pylist()))


def delete(where: str):
    return lambda ds: ds.delete(where)


def check_indexes(uri: str) -> None:
    ds = lance.dataset(uri)
    ds.validate()
    ids = ds.to_table(["id"])["id"].sort()
    assert ds.to_table(["id"], filter="id >= 0")["id"].sort() == ids
    assert ds.to_table(["id"], filter="id < 150")["id"].sort().to_pylist() == [i for i in ids.to_pylist() if i < 150]
    nearest = {"column": "vector", "q": [0] * 4, "k": 9999, "nprobes": 2}
    assert not ids or ds.to_table(["id"], nearest=nearest)["id"].sort() == ids


@pytest.fixture(params=[False, True], ids=["addresses", "stable"])
def worn(request, tmp_path, monkeypatch) -> str:
    monkeypatch.setattr(commit, "LULL", 0)
    ds = commits.create(str(tmp_path / "t"), enable_stable_row_ids=request.param)
    commits.index(ds)
    ds.delete("id % 3 = 0")
    return ds.uri


@pytest.mark.parametrize("seed", range(12))
@pytest.mark.long
def test_random_writes_at_each_stage_cost_no_second_rewrite(worn, seed):
    dice = random.Random(seed)
    settings = {"lance.compaction.target_rows_per_fragment": dice.choice(["30", "150", "1000"])}
    lance.dataset(worn).update_config(settings | ({"lance.deletions.inline_max_bytes": "999"} if seed % 2 else {}))

    def write(ds):
        first = dice.randrange(300)
        some = f"id >= {first} and id < {first + 5}"
        calls = [delete(some), lambda ds: ds.update({"score": "99"}, some)]
        dice.choice([*calls, lambda ds: commits.upsert(ds, commits.rows(first, 5))])(ds)

    others = Others(worn, {stage: [write] * 3 for stage in STAGES})
    ended = others.compact()
    assert (ended["figures"]["fragments_rewritten"], "carried over" in ended["message"]) == (3, True), ended
    assert [others.stages.count(stage) for stage in STAGES[1:]] == [1, 4]
    assert (rows(worn), others.leftovers()) == (others.rows, set())
    check_indexes(worn)


CARRIED = {"append", "delete", "delete of nothing", "update", "upsert", "config", "schema metadata", "drop an index"}
GIVEN_UP = {"add columns", "cast a column", "create an index", "compaction", "deferred compaction", "restore"}


@pytest.mark.parametrize("stage", STAGES)
@pytest.mark.parametrize("kind", commits.COMMITS)
@pytest.mark.long
def test_no_kind_of_commit_is_undone(worn, kind, stage):
    if kind == "deferred compaction" and lance.dataset(worn).has_stable_row_ids:
        kind = "compaction"  # Lance defers none with these indexes
    theirs = []
    others = Others(worn, {stage: [lambda ds: (commits.COMMITS[kind](ds), theirs.append(lance.dataset(worn)))]})
    ended = others.compact()
    assert ended["outcome"] in (Outcome.DONE, Outcome.CONFLICT, Outcome.NOTHING_TO_DO), ended
    assert (rows(worn), others.leftovers(), ended.get("figures", {}).get("bytes_wasted")) == (others.rows, set(), None)
    ds = lance.dataset(worn)
    assert ds.schema.equals(theirs[0].schema, check_metadata=True)
    assert (ds.config(), ds.metadata) == (theirs[0].config(), theirs[0].metadata)
    if kind in CARRIED | GIVEN_UP:
        assert ended.get("figures", {}).get("fragments_rewritten") == (3 if kind in CARRIED else None), ended
    check_indexes(worn)


@pytest.fixture(params=[False, True], ids=["addresses", "stable"])
def appended(request, tmp_path, monkeypatch) -> str:
    """Add fragments that no index covers, and that a compaction merges without the others."""
    monkeypatch.setattr(commit, "LULL", 0)
    ds = commits.create(str(tmp_path / "t"), enable_stable_row_ids=request.param)
    ds.optimize.compact_files()
    commits.index(ds)
    ds.insert(commits.rows(300, 30), max_rows_per_file=1)
    return ds.uri


def test_a_compaction_that_remaps_nothing_is_rehearsed_in_memory_unless_fragments_are_added(appended, monkeypatch):
    twin, on_disk, rehearse = shutil.copytree(appended, f"{appended}-twin"), [], rehearsal.rehearse
    monkeypatch.setattr(rehearsal, "rehearse", lambda *arguments: on_disk.append(1) or rehearse(*arguments))
    assert (Others(appended, {}).compact(**UNINDEXED)["message"], on_disk) == ("rewrote 30 fragments into 1", [])
    assert rows(appended) == rows(twin)
    others = Others(twin, {"permit": [commits.COMMITS["append"]]})
    assert (others.compact(**UNINDEXED)["message"], on_disk) == ("rewrote 30 fragments into 1", [1])
    assert rows(twin) == others.rows


@pytest.mark.sampled
@pytest.mark.parametrize("kind", sorted(commits.COMMITS.keys() - {"deferred compaction", "data replacement"}))
def test_a_rehearsal_in_memory_undoes_no_kind_of_commit(appended, kind):
    """The others commit right before the put in one layout, and before the guards in the other."""
    theirs, stage = [], "permit" if lance.dataset(appended).has_stable_row_ids else "updating indexes"
    others = Others(appended, {stage: [lambda ds: (commits.COMMITS[kind](ds), theirs.append(lance.dataset(appended)))]})
    ended = others.compact(**UNINDEXED)
    assert ended["outcome"] in (Outcome.DONE, Outcome.CONFLICT, Outcome.NOTHING_TO_DO), ended
    assert (rows(appended), others.leftovers()) == (others.rows, set())
    ds = lance.dataset(appended)
    assert ds.schema.equals(theirs[0].schema, check_metadata=True)
    assert (ds.config(), ds.metadata) == (theirs[0].config(), theirs[0].metadata)
    check_indexes(appended)


def operations_since(uri: str, version: int) -> list[int]:
    table = Table(uri, None)
    later = (manifest.stored(table, n)[1] for n in range(version + 1, lance.dataset(uri).version + 1))
    return [transactions.operation_of(manifest.transaction(table.files, stored))[0] for stored in later]


def test_a_compaction_that_remaps_nothing_is_one_commit_as_lance_would_make_it(appended, tmp_path):
    stale, table = lance.dataset(appended), Table(appended, None)
    _, before = manifest.stored(table, stale.version)
    others = Others(appended, {})
    others.compact(**UNINDEXED)
    assert (operations_since(appended, before.version), others.leftovers()) == ([Operation.REWRITE], set())
    path, ours = manifest.stored(table, before.version + 1)
    theirs = recommit.recommitted(before, ours.inline_transaction(), None, 15, False)
    labels = {manifest.VERSION: ours.version, manifest.TRANSACTION_FILE: ours.transaction_file.encode()}
    (tmp_path / "theirs").write_bytes(theirs.with_fields(labels).content)
    assert not commits.differences(commits.described(Path(appended, path)), commits.described(tmp_path / "theirs"))
    stale.insert(commits.rows(330, 5))
    first = staging.last_fragment(before) + 1
    assert [f.fragment_id for f in lance.dataset(appended).get_fragments()][-2:] == [first, first + 1]
    check_indexes(appended)


@pytest.mark.parametrize(
    ("write", "expected"),
    [
        (delete("id = 305"), [Operation.DELETE, Operation.REWRITE]),
        (commits.COMMITS["append"], [Operation.APPEND, Operation.RESERVE_FRAGMENTS, Operation.REWRITE]),
    ],
    ids=["delete", "append"],
)
def test_ids_are_reserved_once_others_have_taken_those_of_the_rehearsal(appended, write, expected):
    version, others = lance.dataset(appended).version, Others(appended, {"committing": [write]})
    assert others.compact(**UNINDEXED)["figures"]["fragments_rewritten"] == 30
    assert operations_since(appended, version) == expected
    assert (rows(appended), others.leftovers()) == (others.rows, set())
    check_indexes(appended)


def test_ids_that_another_compaction_has_reserved_are_not_taken(appended):
    def reserve(ds):
        table = Table(appended, None)
        path, head = manifest.stored(table, ds.version)
        made = successors.reservation(head, 1, "")
        for name, content in (made.files() | {manifest.path_like(path, ds.version + 1): made.stored.content}).items():
            table.files.write(name, content)

    theirs = lance.dataset(appended).get_fragments()[-1].fragment_id + 1
    Others(appended, {"permit": [reserve]}).compact(**UNINDEXED)
    assert lance.dataset(appended).get_fragments()[-1].fragment_id == theirs + 1
    check_indexes(appended)


def test_a_single_commit_lands_on_no_table_that_was_created_again(tmp_path):
    def create(first: int) -> str:
        return lance.write_dataset(commits.rows(first, 30), tmp_path / "t", max_rows_per_file=1).uri

    uri = create(0)
    others = Others(uri, {"permit": [lambda _: (shutil.rmtree(uri), create(100))]})
    assert (others.compact()["outcome"], rows(uri), lance.dataset(uri).version) == (Outcome.CONFLICT, others.rows, 1)


def test_a_missing_hint_is_not_read(tmp_path, monkeypatch):
    monkeypatch.setattr(Store, "read", lambda *_: pytest.fail("pylance would try that four times"))
    assert manifest.hinted(Store(str(tmp_path), None)) == 0


def test_no_reservation_lands_on_a_table_that_was_created_again_up_to_the_same_version(tmp_path):
    uri = commits.create(str(tmp_path / "t")).uri
    others = Others(uri, {"permit": [lambda _: (shutil.rmtree(uri), commits.create(uri))]})
    assert (others.compact()["outcome"], rows(uri)) == (Outcome.CONFLICT, others.rows)


@pytest.mark.sampled
@pytest.mark.parametrize("where", ["false", "id = 5 or id >= 200"])
def test_the_manifests_are_those_that_lance_makes_of_the_transactions(worn, tmp_path, where):
    Others(worn, {"compacting": [delete(where)]}).compact()
    table, newest = Table(worn, None), lance.dataset(worn).version
    for version in (newest - 1, newest):
        path, ours = manifest.stored(table, version)
        transaction = table.files.content(f"_transactions/{ours.transaction_file}")
        theirs = recommit.recommitted(manifest.stored(table, version - 1)[1], transaction, None, 15, False)
        labels = {manifest.VERSION: version, manifest.TRANSACTION_FILE: ours.transaction_file.encode()}
        (tmp_path / "theirs").write_bytes(theirs.with_fields(labels).content)
        assert not commits.differences(commits.described(Path(worn, path)), commits.described(tmp_path / "theirs"))
        assert ours.inline_transaction() == transaction
    assert manifest.hinted(table.files) == newest


@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize(("column", "kind", "named"), test_types.CASES)
@pytest.mark.long
def test_each_type_of_index_fares_as_in_a_compaction_by_lance(tmp_path, column, kind, named, stable):
    uri, twin = str(tmp_path / "t"), str(tmp_path / "twin")
    metadata = {"ARROW:extension:name": "geoarrow.wkb"} if column == "geometry" else None
    test_types.write(uri, test_types.COLUMNS[column], metadata, enable_stable_row_ids=stable)
    test_types.build(uri, "CREATE", kind, named)
    shutil.copytree(uri, twin)
    lance.dataset(twin).optimize.compact_files()
    others = Others(uri, {"committing": [delete("_rowid >= 10 and _rowid < 20")]})
    assert others.compact()["message"] == "rewrote 3 fragments into 1, and carried over 10 deleted rows"
    ours, theirs = ([set(s.fragment_ids) for s in lance.dataset(u).describe_indices()[0].segments] for u in (uri, twin))
    assert (ours, rows(uri), others.leftovers()) == (theirs, others.rows, set())
    lance.dataset(uri).optimize.optimize_indices()
    test_types.check(uri, column)


def test_blobs_stay_with_their_rows(tmp_path):
    def blobs(ds):
        return [blob.read() for blob in ds.take_blobs("blob", indices=list(range(ds.count_rows())))]

    for _ in range(3):
        add_blobs(tmp_path, 3)
    before = blobs(lance.dataset(tmp_path))
    assert "carried over 1 " in Others(str(tmp_path), {"committing": [delete("_rowaddr = 0")]}).compact()["message"]
    assert blobs(lance.dataset(tmp_path)) == before[1:]


def test_the_deletions_of_a_clone_are_read_in_its_source(worn, tmp_path):
    ds = lance.dataset(worn)
    clone = ds.shallow_clone(str(tmp_path / "clone"), ds.version).uri
    others = Others(clone, {"committing": [delete("id = 5")]})
    assert ("carried over 1 " in others.compact()["message"], rows(clone)) == (True, others.rows)
    check_indexes(clone)


def test_a_large_bitmap_of_deletions_is_carried_over(tmp_path):
    ds = lance.write_dataset(pa.table({"id": range(90_000)}), tmp_path)
    ds.delete("id % 3 = 0")
    others = Others(ds.uri, {"compacting": [delete("id > 30000")]})
    assert ("carried over 40,000 " in others.compact()["message"], rows(ds.uri)) == (True, others.rows)


@pytest.mark.parametrize("room", [False, True])
def test_a_large_fragment_waits_for_small_ones_only_without_room(tmp_path, room):
    ds = lance.write_dataset(pa.table({"id": range(90_000)}), tmp_path)
    ds.delete("id % 3 = 0")
    ds.insert(pa.table({"id": range(30)}), max_rows_per_file=1)
    ended = Others(ds.uri, {}).compact(merge_floor_bytes=0, all_worn=room)
    assert ended["figures"]["fragments_rewritten"] == 30 + room


def test_a_vector_index_of_the_first_format_is_remapped(tmp_path):
    ds = commits.create(str(tmp_path))
    ds.create_index("vector", "IVF_PQ", num_partitions=1, num_sub_vectors=1, index_file_version="Legacy")
    assert [file.name for file in tmp_path.glob("_indices/*/*")] == ["index.idx"]
    others = Others(ds.uri, {"committing": [delete("id = 5")]})
    assert ("carried over 1 " in others.compact()["message"], others.leftovers()) == (True, set())
    check_indexes(ds.uri)


@pytest.mark.usefixtures("through_lance")
def test_a_vector_index_of_the_first_format_is_previewed_before_lance_remaps_it(tmp_path):
    ds = commits.create(str(tmp_path))
    ds.create_index("vector", "IVF_PQ", num_partitions=1, num_sub_vectors=1, index_file_version="Legacy")
    others = Others(ds.uri, {})
    assert (others.compact()["outcome"], others.leftovers()) == (Outcome.DONE, set())
    check_indexes(ds.uri)


def test_a_flag_goes_with_the_last_fragment_that_needs_it(tmp_path):
    ds = commits.create(str(tmp_path))
    before = manifest.flags(ds)
    ds.update_config({"lance.deletions.inline_max_bytes": "999"})
    ds.delete("id % 3 = 0")
    ds.update_config({"lance.deletions.inline_max_bytes": None})
    Others(ds.uri, {}).compact()
    assert manifest.flags(lance.dataset(ds.uri)) == before


def test_a_stale_handle_brings_back_no_row(worn):
    stale = lance.dataset(worn)
    Others(worn, {"committing": [delete("id = 5")]}).compact()
    stale.update({"score": "99"}, "id in (5, 7)")
    assert lance.dataset(worn).to_table(["id", "score"], "id in (5, 7)").to_pylist() == [{"id": 7, "score": 99}]


def test_an_older_reader_with_stable_row_ids_is_served_beside_a_writer(tmp_path):
    ds = commits.create(str(tmp_path), enable_stable_row_ids=True)
    ds.create_index("vector", "IVF_FLAT", num_partitions=2)
    ds.delete("id % 3 = 0")
    others = Others(ds.uri, {"optimizing vector_idx": [delete("id = 5")], "committing": [delete("id = 7")]})
    assert others.compact(oldest_reader="14.0.0")["message"].endswith("into 1, and carried over 2 deleted rows")
    assert rows(ds.uri) == others.rows
    check_indexes(ds.uri)


@pytest.mark.sampled
@pytest.mark.parametrize("unverified", [False, True])
def test_a_cleanup_by_others_leaves_no_gap_to_commit_in_and_no_missing_file(worn, unverified):
    def clean(ds):
        ds.delete("id = 5")
        ds.delete("id = 7")
        ds.cleanup_old_versions(timedelta(0), delete_unverified=unverified)

    others = Others(worn, {"committing": [clean]})
    assert others.compact()["outcome"] == (Outcome.CONFLICT if unverified else Outcome.DONE)
    assert (rows(worn), len(lance.dataset(worn).get_fragments())) == (others.rows, 3 if unverified else 1)
    check_indexes(worn)


def test_the_table_s_own_cleanup_is_not_set_off(worn):
    ds = lance.dataset(worn)
    ds.optimize.enable_auto_cleanup({"interval": ds.version + 3, "older_than_seconds": 0})
    others = Others(worn, {})
    assert (others.compact(keep_since_ms=1)["outcome"], others.files - written(worn)) == (Outcome.DONE, set())


def test_a_writer_that_leaves_no_gap_is_named_and_costs_no_space(worn, monkeypatch):
    monkeypatch.setattr(commit, "RACES", 2)
    others = Others(worn, {"committing": [delete("id = 5"), delete("id = 7")]})
    ended = others.compact()
    assert (ended["outcome"], commit.NO_GAP in ended["message"], others.leftovers()) == (Outcome.CONFLICT, True, set())


def test_an_application_that_would_not_retry_keeps_its_fragments(tmp_path):
    ds = lance.write_dataset(pa.table({"id": range(300)}), tmp_path, data_storage_version="2.0")
    ds.delete("id % 3 = 0")
    others = Others(ds.uri, {"committing": [delete("id = 5")]})
    ended = others.compact(oldest_reader="0.25.0")
    assert (ended["outcome"], others.leftovers()) == (Outcome.CONFLICT, set())
    assert "deletes are not carried over since the table is used with Lance" in ended["message"]


@pytest.mark.sampled
@pytest.mark.parametrize("lost", [1, 2], ids=["reservation", "rewrite"])
def test_a_commit_whose_answer_is_lost_keeps_its_files(worn, monkeypatch, lost):
    create, puts = LocalStore.create, []

    def unanswered(*arguments):
        puts.append(create(*arguments))
        if len(puts) == lost:
            raise Failure(Outcome.UNREACHABLE, "no answer", retry=True)

    monkeypatch.setattr(LocalStore, "create", unanswered)
    others = Others(worn, {"compacting": [delete("id = 5")]})
    others.compact()
    assert (rows(worn), lance.dataset(worn).get_fragment(2)) == (others.rows, None)
    check_indexes(worn)


def test_a_refused_put_is_lost_only_to_a_file_that_is_there(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "UNDER_WAY", 0)
    store = Store(str(tmp_path), None, lambda *_: {"created": False})
    with pytest.raises(Failure, match="does not have it"):
        store.create("next", b"ours")
    store.write("next", b"theirs")
    with pytest.raises(FileExistsError):
        store.create("next", b"ours")


@pytest.mark.parametrize("most_files", ["1", "2"])
def test_a_table_that_asks_for_column_repacks(tmp_path, most_files):
    uri = str(tmp_path / "t")
    ds = lance.write_dataset(pa.table({"id": range(300)}), uri, max_rows_per_file=100)
    for column in "xyz":
        ds.add_columns({column: "id + 1"})
    settings = {"max_data_files_per_fragment": most_files, "target_rows_per_fragment": "100"}
    ds.update_config({f"lance.compaction.{key}": value for key, value in settings.items()})
    others = Others(uri, {})
    ended = others.compact()
    assert (ended["outcome"], lance.dataset(uri).version) == (Outcome.NOTHING_TO_DO, ds.version), ended
    ds.delete("id < 50")
    others, before = Others(uri, {}), rows(uri)
    assert others.compact()["outcome"] == Outcome.DONE
    assert (rows(uri), others.leftovers(), lance.dataset(uri).stats.dataset_stats()["num_deleted_rows"]) == (
        before,
        set(),
        0,
    )
