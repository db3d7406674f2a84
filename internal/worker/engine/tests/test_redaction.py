"""Erasing chosen rows from every version. `make redactions` plays random histories with kills."""

from __future__ import annotations

import contextlib
import datetime
import decimal
import json
import shutil
from pathlib import Path

import lance
import pyarrow as pa
import pyarrow.compute as pc
import pytest
from lance.file import LanceFileReader

from engine.lancelib.files import LocalStore
from engine.outcome import Outcome
from engine.redaction import blanks, record, sweep
from engine.safety import writers
from engine.tests.test_erasure import having, segments
from engine.tests.test_maintenance import keep, versions
from engine.tests.test_managed import MANAGED

WHERE = "customer = 'secret-customer'"
SECRET = "secret"


def customers(count: int, start: int = 0, secret: range = range(100, 140, 3)) -> pa.Table:
    numbers = range(start, start + count)
    return pa.table(
        {
            "id": list(numbers),
            "customer": ["secret-customer" if i in secret else f"c{i % 7}" for i in numbers],
            "text": [f"{SECRET if i in secret else 'public'} word{i}" for i in numbers],
            "label": [i % 3 for i in numbers],
            "vector": pa.array([[float(i), i % 5, i % 11, 1] for i in numbers], pa.list_(pa.float32(), 4)),
        }
    )


def relabel(uri: str, ids: range, label: int) -> None:
    source = pa.table({"id": list(ids), "label": [label] * len(ids)})
    lance.dataset(uri).merge_insert("id").when_matched_update_all().execute(source)


def tag(uri: str, name: str) -> None:
    ds = lance.dataset(uri)
    ds.tags.create(name, ds.version)


def training(uri: str, **options) -> str:
    """Make three tagged runs and a branch. The second fragment has the customer's rows."""
    lance.write_dataset(customers(300), uri, max_rows_per_file=100, **options)
    tag(uri, "run-1")
    lance.dataset(uri).insert(customers(100, 300))
    tag(uri, "run-2")
    lance.dataset(uri).create_branch("trial").insert(customers(20, 400, range(405, 407)))
    relabel(uri, range(0, 400, 8), 9)
    lance.dataset(uri).delete("id = 103 or id = 5")
    tag(uri, "run-3")
    lance.dataset(uri).insert(customers(10, 500))
    return uri


def named(uri: str) -> dict[str, lance.LanceDataset]:
    ds = lance.dataset(uri)
    tags = {name: ds.checkout_version(name) for name in ds.tags.list()}
    return {"main": ds} | tags | {name: ds.checkout_version((name, None)) for name in ds.branches.list()}


def contents(uri: str, where: str = "false") -> dict[str, list]:
    """Return the rows of each name in their order, without those that match."""
    kept = {"filter": f"({where}) IS NOT TRUE", "use_scalar_index": False, "blob_handling": "all_binary"}
    return {name: ds.to_table(**kept).to_pylist() for name, ds in named(uri).items()}


def decoded(uri: str, text: str = SECRET) -> list[str]:
    """Return the files that have a text, as it is or in a compressed page."""
    found = set(having(uri, text))
    for file in Path(uri).rglob("*.lance"):
        if file.is_file() and text in str(LanceFileReader(str(file)).read_all().to_table().to_pylist()):
            found.add(str(file.relative_to(uri)))
    return sorted(found)


def files(uri: str) -> dict[str, bytes]:
    paths = (file for file in Path(uri).rglob("*") if file.is_file())
    return {str(file.relative_to(uri)): file.read_bytes() for file in paths if "_lancemaster" not in file.parts}


def job(uri: str, kind: str, where: str = WHERE, **more) -> dict:
    return keep(uri, kind, where=where, erasure_json="{}", **{"older_than_ms": None} | more)


def holders(ended: dict) -> list[str]:
    return [notice.detail for notice in ended["notices"] if notice.code == "NOT_ERASED"]


def losses(ended: dict) -> dict[str, int]:
    return {loss["name"]: loss["rows"] for loss in ended["losses"]}


def erased(uri: str, where: str = WHERE, secret: str = SECRET) -> dict:
    """Erase, and check each name against its model, and each file."""
    expected = contents(uri, where)
    assert decoded(uri, secret)
    ended = job(uri, "ERASE", where)
    assert (ended["outcome"], ended["figures"].get("finished"), holders(ended)) == (Outcome.DONE, 1, []), ended
    assert contents(uri) == expected
    assert decoded(uri, secret) == []
    for ds in named(uri).values():
        ds.validate()
    return ended


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    monkeypatch.setattr(writers, "PATIENCE", 0)
    monkeypatch.setattr(sweep, "GRACE", 0)


@pytest.fixture
def runs(tmp_path) -> str:
    return training(str(tmp_path / "train"))


def test_the_plan_counts_the_rows_of_each_name_and_changes_nothing(runs):
    before = files(runs)
    ended = job(runs, "FIND")
    assert losses(ended) == {"main": 13, "trial": 16, "run-1": 14, "run-2": 14, "run-3": 13}
    assert (ended["figures"]["obstacles"], holders(ended)) == (0, [])
    assert files(runs) == before


@pytest.mark.parametrize("stable", [False, True])
@pytest.mark.parametrize("storage", ["2.0", "2.1", "2.2"])
def test_each_name_keeps_its_other_rows_and_their_ids(tmp_path, stable, storage):
    uri = training(str(tmp_path / "train"), enable_stable_row_ids=stable, data_storage_version=storage)
    row_ids = {n: ds.to_table(["id"], filter=f"NOT ({WHERE})", with_row_id=True) for n, ds in named(uri).items()}
    tags, plan = lance.dataset(uri).tags.list(), job(uri, "FIND")
    ended = erased(uri)
    assert losses(ended) == losses(plan)
    assert {n: ds.to_table(["id"], with_row_id=True) for n, ds in named(uri).items()} == row_ids
    assert lance.dataset(uri).tags.list() == tags
    lance.dataset(uri).insert(customers(5, 600))
    lance.dataset(uri).optimize.compact_files()
    assert job(uri, "ERASE")["outcome"] == Outcome.NOTHING_TO_DO


def test_a_shared_file_is_copied_once_and_the_others_stay(runs):
    before = {path for path in files(runs) if path.endswith(".lance")}
    with_rows = {path for path in decoded(runs) if path.endswith(".lance")}
    plan = job(runs, "FIND")["figures"]
    ended = erased(runs)
    after = {path for path in files(runs) if path.endswith(".lance")}
    assert before - after == with_rows
    assert len(after - before) == len(with_rows) == plan["files_to_rewrite"] == ended["figures"]["files_rewritten"]


def test_the_receipt_names_the_losses_and_not_the_filter(runs):
    ended = erased(runs)
    (receipt,) = Path(runs, record.FOLDER).iterdir()
    stored = json.loads(receipt.read_text())
    assert {loss["name"]: loss["rows"] for loss in stored["erased"]} == losses(ended)
    assert stored["began"] <= stored["finished"]
    assert having(runs, "customer =") == []


def test_the_predicates_and_the_rows_of_earlier_deletes_go_too(runs):
    lance.dataset(runs).delete(WHERE)
    tag(runs, "after")
    assert losses(erased(runs)).keys() == {"trial", "run-1", "run-2", "run-3"}


def test_a_fragment_of_nothing_but_such_rows_is_dropped(tmp_path):
    uri = str(tmp_path / "train")
    lance.write_dataset(customers(200, secret=range(100, 200)), uri, max_rows_per_file=100)
    tag(uri, "run-1")
    assert "files_rewritten" not in erased(uri)["figures"]
    lance.dataset(uri).insert(customers(5, 600))
    assert [fragment.fragment_id for fragment in lance.dataset(uri).get_fragments()] == [0, 2]


def test_a_dropped_fragment_makes_no_earlier_delete_look_late(tmp_path):
    uri = str(tmp_path / "train")
    lance.write_dataset(customers(200, secret=range(100, 200)), uri, max_rows_per_file=100)
    lance.dataset(uri).delete("id = 100")
    lance.dataset(uri).delete("id >= 100")
    erased(uri)
    assert not keep(uri, "VERIFY")["integrity"].get("findings")


KINDS = {
    "bool": (pa.bool_(), True),
    "decimal": (pa.decimal128(9, 2), decimal.Decimal("1.25")),
    "time": (pa.timestamp("us", "UTC"), datetime.datetime(2020, 1, 2, tzinfo=datetime.timezone.utc)),
    "large": (pa.large_binary(), b"value"),
    "fixed": (pa.binary(5), b"value"),
    "half": (pa.list_(pa.float16(), 2), [1.0, 2.0]),
    "lists": (pa.list_(pa.list_(pa.string())), [["value"], []]),
    "struct": (pa.struct([pa.field("a", pa.string(), False), ("b", pa.list_(pa.int8(), 2))]), {"a": "v", "b": [1, 2]}),
    "map": (pa.map_(pa.string(), pa.int32()), [("key", 1)]),
    "json": (pa.json_(), '{"a":1}'),
    "tensor": (pa.fixed_shape_tensor(pa.float32(), [2]), [1.0, 2.0]),
    "null": (pa.null(), None),
}


@pytest.mark.parametrize("nullable", [False, True])
def test_columns_of_every_type_are_blanked(tmp_path, nullable):
    table = customers(200)
    for name, (kind, value) in KINDS.items():
        values = [None if nullable and i % 5 == 0 else value for i in range(len(table))]
        column = pa.array(values, getattr(kind, "storage_type", kind)).cast(kind)
        table = table.append_column(pa.field(name, kind, nullable or value is None), column)
    uri = str(tmp_path / "train")
    lance.write_dataset(table, uri, data_storage_version="2.2")
    tag(uri, "run-1")
    erased(uri)
    (file,) = Path(uri, "data").iterdir()
    blank = LanceFileReader(str(file)).take_rows([100]).to_table().to_pylist()[0]
    assert (blank["id"], blank["vector"], blank["bool"], blank["fixed"]) == (0, [0] * 4, False, bytes(5))
    assert (blank["struct"], blank["lists"], blank["tensor"]) == ({"a": "", "b": [0, 0]}, [], [0, 0])


@pytest.mark.parametrize("nullable", [False, True])
def test_a_dictionary_loses_the_entry_also_in_files_without_the_rows(tmp_path, nullable):
    table = customers(300).drop_columns("text")
    encoded = pc.dictionary_encode(table["customer"])
    table = table.set_column(1, pa.field("customer", encoded.type, nullable), encoded)
    uri = str(tmp_path / "train")
    lance.write_dataset(table, uri, max_rows_per_file=100)
    tag(uri, "run-1")
    erased(uri)


@pytest.mark.parametrize("size", [100, 100_000, 5_000_000], ids=["inline", "packed", "dedicated"])
@pytest.mark.parametrize("kind", ["v1", "v2", "managed", "nested"])
def test_blobs_go_and_their_neighbours_stay(tmp_path, kind, size):
    payloads = [b"public" * (size // 6), b"secret" * (size // 6), None, b"others" * (size // 6), b""]
    field, values = lance.blob_field("blob"), lance.blob_array(payloads)
    if kind == "v1":
        field, values = pa.field("blob", pa.large_binary(), metadata={"lance-encoding:blob": "true"}), payloads
    elif kind == "nested":
        values = pa.StructArray.from_arrays([values], fields=[field])
        field = pa.field("outer", values.type)
    schema = pa.schema([("id", pa.int64()), field], metadata=MANAGED if kind == "managed" else None)
    uri = str(tmp_path / "train")
    storage = "2.1" if kind == "v1" else "2.2"
    lance.write_dataset(pa.table([range(5), values], schema=schema), uri, data_storage_version=storage)
    tag(uri, "run-1")
    lance.dataset(uri).insert(pa.table([range(5, 10), values], schema=schema))
    lance.dataset(uri).optimize.compact_files()
    tag(uri, "run-2")
    erased(uri, "id in (1, 6)")


def indexed(uri: str, **options) -> str:
    lance.write_dataset(customers(300), uri, max_rows_per_file=100, **options)
    ds = lance.dataset(uri)
    ds.create_scalar_index("customer", "BITMAP")
    ds.create_scalar_index("text", "INVERTED")
    ds.create_index("vector", "IVF_FLAT", num_partitions=2)
    tag(uri, "run-1")
    lance.dataset(uri).delete("id = 5")
    tag(uri, "run-2")
    lance.dataset(uri).insert(customers(100, 300))
    lance.dataset(uri).optimize.optimize_indices(num_indices_to_merge=0)
    lance.dataset(uri).create_branch("trial")
    tag(uri, "run-3")
    return uri


@pytest.mark.long
@pytest.mark.parametrize("stable", [False, True])
def test_each_name_gets_indexes_without_the_rows_and_shares_them(tmp_path, stable):
    uri = indexed(str(tmp_path / "train"), enable_stable_row_ids=stable)
    erased(uri)
    ids = {n: {s.uuid for d in ds.describe_indices() for s in d.segments} for n, ds in named(uri).items()}
    assert ids["run-1"] == ids["run-2"] < ids["run-3"] == ids["main"] == ids["trial"]
    assert {folder.name for folder in Path(uri, "_indices").iterdir() if any(folder.iterdir())} == ids["main"]
    for ds in named(uri).values():
        rows = ds.count_rows()
        assert "ScalarIndexQuery" in ds.scanner(filter="customer = 'c1'").explain_plan()
        assert (
            ds.count_rows("customer = 'c1'") == ds.to_table(filter="customer = 'c1'", use_scalar_index=False).num_rows
        )
        assert ds.to_table(["id"], full_text_query="public", fast_search=True).num_rows == rows
        nearest = {"column": "vector", "q": [100, 0, 1, 1], "k": 1000, "nprobes": 2}
        assert ds.to_table(["id"], nearest=nearest, fast_search=True).num_rows == rows


def test_an_index_that_has_never_read_the_rows_stays(tmp_path):
    uri = str(tmp_path / "train")
    lance.write_dataset(customers(100), uri).create_scalar_index("id", "BTREE")
    lance.dataset(uri).insert(customers(100, 100))
    before = segments(uri)
    erased(uri)
    assert segments(uri) == before


def test_an_index_that_outlives_the_fragment_of_the_rows_is_rebuilt(tmp_path):
    uri = str(tmp_path / "train")
    ds = lance.write_dataset(customers(200, secret=range(100, 200)), uri, max_rows_per_file=100)
    ds.create_scalar_index("text", "BTREE")
    ds.delete("id >= 100")
    ds.cleanup_old_versions(datetime.timedelta(0))
    erased(uri)


def test_versions_that_a_cleanup_removes_are_left_to_it(runs):
    expected = contents(runs, WHERE)
    first = job(runs, "ERASE", older_than_ms=0, reclaim=True)
    assert (first["outcome"], "finished" in first["figures"], contents(runs)) == (Outcome.DONE, False, expected)
    keep(runs, "CLEANUP", reclaim=True)
    last = job(runs, "ERASE")
    assert (last["figures"]["finished"], holders(last), losses(last)) == (1, [], losses(first))
    assert (contents(runs), decoded(runs)) == (expected, [])


def test_a_row_that_matches_in_one_version_only_stays_in_the_others(runs):
    relabel(runs, range(1, 2), 77)
    tag(runs, "run-4")
    expected = contents(runs, "label = 77")
    ended = job(runs, "ERASE", "label = 77")
    assert (losses(ended), contents(runs)) == ({"main": 1, "run-4": 1}, expected)


def test_a_filter_that_matches_blanks_comes_to_an_end(runs):
    erased(runs, f"{WHERE} OR customer = '' OR id = 0")
    assert job(runs, "ERASE", "customer = ''")["outcome"] == Outcome.NOTHING_TO_DO


def refused(uri: str, where: str = WHERE) -> str:
    before = files(uri)
    plan, ended = job(uri, "FIND", where), job(uri, "ERASE", where)
    assert (plan["figures"]["obstacles"], ended["outcome"], files(uri)) == (1, Outcome.REFUSED, before)
    assert holders(plan)[0] in ended["message"]
    return holders(plan)[0]


def test_a_tag_without_the_column_of_the_filter_is_named(runs):
    lance.dataset(runs).add_columns({"owner": "customer"})
    assert "the tag run-1" in refused(runs, "owner = 'secret-customer'")
    plan = job(runs, "FIND", "owner = 'secret-customer'")
    assert (losses(plan), len(plan["notices"])) == ({"main": 13}, 1)
    assert "it has id, customer, text" in job(runs, "FIND", "ownr = 'secret-customer'")["message"]


def test_an_unnamed_version_from_before_the_column_loses_the_same_rows(tmp_path):
    uri = str(tmp_path / "train")
    lance.write_dataset(customers(200), uri).add_columns({"owner": "customer"})
    erased(uri, "owner = 'secret-customer'")
    assert lance.dataset(uri, 1).count_rows() == lance.dataset(uri).count_rows()


def test_an_unnamed_version_with_a_row_of_which_nobody_knows_the_column_is_named(tmp_path):
    uri = str(tmp_path / "train")
    ds = lance.write_dataset(pa.table({"id": range(10), "uid": [42] + [1] * 9}), uri)
    ds.delete("id = 7")
    ds.add_columns({"owner": "uid"})  # the deleted row gets a copy of the first one's
    assert "version 1" in refused(uri, "owner = 42")


BACKFILLS = {
    "upsert": lambda ds: (
        ds.merge_insert("id").when_matched_update_all().execute(pa.table({"id": [1], "customer": ["c"]}))
    ),
    "cast": lambda ds: ds.alter_columns({"path": "customer", "data_type": pa.large_string()}),
    "copy": lambda ds: (
        ds.add_columns({"owner": "customer"}),
        ds.drop_columns(["customer"]),
        ds.alter_columns({"path": "owner", "name": "customer"}),
    ),
}


@pytest.mark.parametrize("backfill", BACKFILLS)
def test_a_deleted_row_goes_although_a_backfill_has_overwritten_its_customer(tmp_path, backfill):
    uri = str(tmp_path / "train")
    ds = lance.write_dataset(customers(200), uri)
    ds.create_scalar_index("id", "BTREE")
    ds.delete(WHERE)
    BACKFILLS[backfill](ds)
    lance.dataset(uri).cleanup_old_versions(datetime.timedelta(0))
    assert len(lance.dataset(uri).get_fragments()[0].data_files()) == 2
    erased(uri)


def test_a_deleted_row_goes_although_a_backfill_of_its_customer_has_become_the_first_file(tmp_path):
    uri = str(tmp_path / "train")
    rows = customers(200)
    ds = lance.write_dataset(rows.select(["id", "customer"]), uri)
    ds.merge(rows.select(["id", "text"]), "id")
    ds.delete(WHERE)
    ds.add_columns({"owner": "customer", "key": "id"})
    ds.drop_columns(["id", "customer"])
    fragment = ds.get_fragment(0).metadata
    fragment.files.reverse()  # as after a replacement of the whole first file
    ds = lance.LanceDataset.commit(uri, lance.LanceOperation.Merge([fragment], ds.lance_schema), ds.version)
    ds.cleanup_old_versions(datetime.timedelta(0))
    assert decoded(uri, SECRET)
    assert job(uri, "ERASE", "owner = 'secret-customer'")["outcome"] == Outcome.DONE
    assert not decoded(uri, SECRET)


def test_a_fragment_of_one_file_without_the_rows_is_not_copied(tmp_path):
    uri = str(tmp_path / "train")
    ds = lance.write_dataset(customers(200), uri, max_rows_per_file=100)
    ds.delete("id = 7")
    first = ds.get_fragment(0).metadata
    erased(uri)
    assert lance.dataset(uri).get_fragment(0).metadata == first


@pytest.mark.parametrize(
    ("where", "is_refused"),
    [
        ("CAST(label AS INT) = 1", True),
        ("try_cast(`id` * 2 as SmallInt) != 5", True),
        ("label::int = 1", True),
        ("label NOT IN (1, 2) OR `label` NOT IN (3, 4)", True),
        ("label = 100 + (100)", True),
        ("score >= 1e-50", True),
        ("coalesce(price, 8.05) != 8.05", True),
        ("score >= 1e-5 AND id - 1 IN (0, -2) AND price = 8.05 AND text != '1 + 1'", False),
        ("TRY_CAST(customer AS INT) = 5 AND id > 3", False),
        ("CAST(id AS STRING) = '7' AND label = CAST('1' AS INT)", False),
        ("id IN (1, 2) AND label IN (1, 2) OR text = 'id IN (3), CAST(id AS INT)'", False),
    ],
)
def test_a_filter_that_lance_can_misread_is_refused(tmp_path, where, is_refused):
    rows = customers(20).append_column("score", pa.repeat(pa.scalar(0.5, pa.float32()), 20))
    uri = lance.write_dataset(rows.append_column("price", pa.repeat(decimal.Decimal("8.05"), 20)), tmp_path).uri
    ended = job(uri, "FIND", where)
    assert (ended["outcome"] == Outcome.REFUSED) == is_refused == ("the wrong rows" in ended["message"]), ended


def test_the_copies_of_a_row_that_fill_the_places_of_deleted_rows_go(tmp_path):
    uri = str(tmp_path / "train")
    ds = lance.write_dataset(customers(20, secret=range(1)), uri)
    ds.delete("id in (7, 9)")
    ds.add_columns({"score": "987654321 + id"})
    assert len(decoded(uri, "987654321")) == 1
    erased(uri)
    assert decoded(uri, "987654321") == []


def test_an_index_of_a_tag_does_not_stand_in_across_a_deferred_remap(tmp_path):
    uri = str(tmp_path / "train")
    ds = lance.write_dataset(customers(20, secret=range(3, 4)), uri, max_rows_per_file=10)
    ds.create_scalar_index("id", "BTREE")
    ds.create_scalar_index("label", "BITMAP")
    tag(uri, "run-1")
    ds.optimize.compact_files(defer_index_remap=True)
    relabel(uri, range(15, 16), 9)
    erased(uri)
    assert [lance.dataset(uri).count_rows(f"label = {label}") for label in (0, 9)] == [5, 1]


def test_a_clone_is_named_until_the_rows_are_erased_from_it(runs, tmp_path):
    clone = str(tmp_path / "clone")
    lance.dataset(runs).shallow_clone(clone, "run-1")
    known = {"erasure_json": json.dumps({"clones": [clone]})}
    assert clone in holders(keep(runs, "FIND", where=WHERE, older_than_ms=None, **known))[0]
    expected = contents(clone, WHERE)
    assert job(clone, "ERASE")["outcome"] == Outcome.DONE
    assert holders(keep(runs, "FIND", where=WHERE, older_than_ms=None, **known)) == []
    erased(runs)
    assert (contents(clone), decoded(clone)) == (expected, [])


def test_a_branch_and_a_clone_that_were_made_by_a_relative_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    training("lake/train")
    lance.dataset("lake/train").shallow_clone("lake/clone", "run-1")
    for table in ("lake/clone", "lake/train"):
        expected = contents(table, WHERE)
        monkeypatch.chdir(tmp_path.parent)
        ended = job(str(tmp_path / table), "ERASE")
        monkeypatch.chdir(tmp_path)
        assert ended["outcome"] == Outcome.DONE, ended
        assert (holders(ended), contents(table), decoded(table)) == ([], expected, [])
    assert len(lance.dataset("lake/clone").to_table()) == 286


def test_a_file_of_no_version_is_named(runs):
    shutil.copy(next(Path(runs, "data").iterdir()), Path(runs, "export.parquet"))
    for kind in ("FIND", "ERASE"):
        assert "export.parquet" in "".join(holders(job(runs, kind)))


@pytest.mark.parametrize(
    "where", ["secret = 1", "customer = secret", "id = 'secret'", "secret secret (", "id / (id - 7) = 4242"]
)
def test_a_bad_filter_is_refused_and_not_quoted(runs, where):
    before = files(runs)
    ended = job(runs, "ERASE", where)
    assert (ended["outcome"], files(runs)) == (Outcome.REFUSED, before)
    assert SECRET not in str(ended)
    assert "4242" not in str(ended)


def test_a_copy_that_fails_its_test_changes_nothing(runs, monkeypatch):
    before, real = files(runs), blanks.blanked
    calls = iter(range(1000))

    def wrong(values, field, rows, dead):
        right = real(values, field, rows, dead)
        return pc.add(right, 1) if field.name == "label" and len(rows) == 20 and next(calls) == 0 else right

    monkeypatch.setattr(blanks, "blanked", wrong)
    ended = job(runs, "ERASE")
    assert (ended["outcome"], "label has other values" in ended["message"]) == (Outcome.REJECTED, True)
    assert files(runs) == before
    assert not Path(runs, record.STATE).exists()


class Killed(BaseException):
    pass


@pytest.mark.long
def test_after_a_kill_before_any_change_each_name_is_whole_and_the_next_job_finishes(tmp_path, monkeypatch):
    uri, model = str(tmp_path / "train"), tmp_path / "model"
    training(uri)
    lance.dataset(uri).create_scalar_index("customer", "BTREE")
    tag(uri, "run-4")
    shutil.copytree(uri, model)
    before, planned, plan = contents(uri), contents(uri, WHERE), losses(job(uri, "FIND"))
    for survived in range(1000):
        left = [survived]

        def dying(real, left=left):
            def change(store, *args, **kwargs):
                left[0] -= store.uri.startswith(uri)
                if left[0] < 0:
                    raise Killed
                return real(store, *args, **kwargs)

            return change

        with monkeypatch.context() as patch:
            for name in ("write", "writer", "adopt", "remove", "remove_all"):
                patch.setattr(LocalStore, name, dying(getattr(LocalStore, name)))
            with contextlib.suppress(Killed):
                ended = job(uri, "ERASE")
        if left[0] >= 0:
            assert ended["outcome"] == Outcome.DONE, ended
            break
        assert all(rows in (before[name], planned[name]) for name, rows in contents(uri).items()), survived
        ended = job(uri, "ERASE")
        assert (holders(ended), contents(uri), decoded(uri)) == ([], planned, []), (survived, ended)
        assert losses(ended) == plan, survived
        shutil.rmtree(uri)
        shutil.copytree(model, uri)
    assert survived > 15


WRITES = {
    "append": lambda ds: ds.insert(customers(5, 700)),
    "delete": lambda ds: ds.delete("id = 101"),
    "update": lambda ds: ds.update({"label": "5"}, "id between 99 and 110"),
    "backfill": lambda ds: ds.add_columns({"twice": "id * 2"}),
    "compact": lambda ds: ds.optimize.compact_files(),
    "index": lambda ds: ds.create_scalar_index("customer", "BTREE"),
    "tag": lambda ds: ds.tags.create("late", ds.version),
    "branch": lambda ds: ds.create_branch("late"),
    "restore": lambda ds: ds.checkout_version("run-1").restore(),
}


@pytest.mark.long
@pytest.mark.parametrize("write", WRITES)
def test_a_write_while_the_copies_are_made_is_kept_and_loses_the_rows_too(runs, monkeypatch, write):
    real, expected = record.State.begin, {}

    def begin(state, version):
        if not expected:
            WRITES[write](lance.dataset(runs))
            expected.update(contents(runs, WHERE))
        real(state, version)

    monkeypatch.setattr(record.State, "begin", begin)
    ended = job(runs, "ERASE")
    assert (ended["outcome"], holders(ended), contents(runs), decoded(runs)) == (Outcome.DONE, [], expected, [])


@pytest.mark.parametrize("write", ["append", "delete", "update", "backfill", "compact", "index"])
def test_a_handle_from_before_brings_no_row_back(runs, write):
    stale = lance.dataset(runs)
    stale.to_table()
    job(runs, "ERASE")
    before = versions(runs)
    try:
        WRITES[write](stale)
    except (OSError, RuntimeError, ValueError):
        assert write != "append"
        assert lance.dataset(runs).count_rows() == lance.dataset(runs, before[-1]).count_rows()
    assert lance.dataset(runs).to_table(filter=WHERE).num_rows == 0
    assert len(lance.dataset(runs).to_table()) == lance.dataset(runs).count_rows()
