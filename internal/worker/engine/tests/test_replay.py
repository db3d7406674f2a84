"""A new manifest equals the lost one field by field, or its plan names the loss and waits for a person."""

from __future__ import annotations

import json
from datetime import timedelta
from pathlib import Path

import lance
import pytest

from engine.lancelib import manifest, protobuf, recommit, reuse
from engine.outcome import Outcome
from engine.tests.commits import COMMITS, METADATA, compact, create, described, differences, index, rows
from engine.tests.damages import (
    accepted,
    actions,
    content,
    digests,
    found,
    harm,
    job,
    lose,
    manifests,
    repair,
    run,
    undo,
    verify,
)
from engine.tests.test_repair import unasked

# What the plan must name if the manifest is the newest, and empty.
UNPROVEN = {
    "overwrite without rows": "schema metadata",
    "overwrite without metadata": "it gets none",
    "overwrite in parts": "it gets none",  # its files are like those of the one before
    "add empty columns": "schema metadata",
    "add null columns": "schema metadata",
    "deferred compaction": "fragment reuse index",
}


@pytest.fixture
def uri(tmp_path) -> str:
    return str(tmp_path / "table.lance")


def texts(uri: str, **options: object) -> str:
    return "; ".join(step["text"] for step in verify(uri, **options)["plan"]["steps"])


def check_restored(uri: str, file: Path, way: str = "empty") -> None:
    original = described(file)
    harm(file, way)
    assert unasked(uri) == Outcome.DONE, texts(uri)
    assert not differences(original, described(file))


@pytest.mark.long
@pytest.mark.parametrize("stable", [False, pytest.param(True, marks=pytest.mark.long)])
@pytest.mark.parametrize("kind", COMMITS)
def test_the_newest_manifest_is_equal_or_its_loss_is_announced(uri, kind, stable):
    if stable and kind == "deferred compaction":
        pytest.skip("Lance refuses it")
    ds = create(uri, enable_stable_row_ids=stable)
    index(ds)
    COMMITS[kind](ds)
    if kind not in UNPROVEN:
        check_restored(uri, manifests(uri)[0])
        return
    whole = lance.dataset(uri).to_table()
    harm(manifests(uri)[0], "empty")
    assert (UNPROVEN[kind] in texts(uri), unasked(uri)) == (True, Outcome.DAMAGED)
    repair(uri)
    ds = lance.dataset(uri)
    assert (ds.to_table(), ds.schema_metadata) == (whole, {} if "none" in UNPROVEN[kind] else METADATA)
    assert all(ds.stats.index_stats(found.name)["num_unindexed_rows"] == 0 for found in reuse.indexes(ds))


@pytest.mark.long
@pytest.mark.parametrize("kind", UNPROVEN)
@pytest.mark.parametrize("witness", ["next manifest", "remains"])
def test_other_files_prove_what_a_transaction_leaves_out(uri, kind, witness):
    ds = create(uri)
    index(ds)
    COMMITS[kind](ds)
    file = manifests(uri)[0]
    original = described(file)
    if witness == "remains":
        file.write_bytes(file.read_bytes()[:-40])
    else:
        lance.dataset(uri).update_config({"later": "value"})
        harm(file, "empty")
    assert unasked(uri) == Outcome.DONE
    assert not differences(original, described(file))


def test_a_later_change_of_the_metadata_proves_nothing(uri):
    ds = create(uri)
    COMMITS["add empty columns"](ds)
    ds.update_schema_metadata({"note": "changed"})
    harm(manifests(uri)[1], "empty")
    assert ("schema metadata" in texts(uri), unasked(uri)) == (True, Outcome.DAMAGED)


@pytest.mark.long
@pytest.mark.parametrize("stable", [False, True])
def test_a_compaction_without_indexes_its_reservation_and_the_first_commit(uri, stable):
    compact(create(uri, enable_stable_row_ids=stable))
    for position in (0, 1, -1):
        check_restored(uri, manifests(uri)[position])


def test_the_fragments_of_an_older_overwrite_count_from_zero(uri):
    ds = create(uri)
    file = manifests(uri)[0]
    stored = manifest.ManifestFile(file.read_bytes())
    file.write_bytes(stored.with_fields({manifest.WRITER: b"\n\x05lance\x12\x057.0.0"}).content)
    COMMITS["overwrite"](ds)
    harm(manifests(uri)[0], "empty")
    repair(uri)
    assert [fragment.fragment_id for fragment in lance.dataset(uri).get_fragments()] == [0]


def as_lance_3(file: Path) -> None:
    """Give a manifest the writer of lancedb 0.30, and its type of vector indexes, which pylance ignores."""
    stored = manifest.ManifestFile(file.read_bytes())
    old = [
        protobuf.replaced(e, {manifest.SEGMENT_DETAILS: recommit.OLD_VECTOR_DETAILS}) for e in stored.index_entries()
    ]
    file.write_bytes(stored.with_index_entries(old).with_fields({manifest.WRITER: writer("3.0.0")}).content)


def writer(version: str) -> bytes:
    return protobuf.replaced(b"", {1: b"lance", 2: version.encode()})


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["update", "compaction", "delete of all rows"])
def test_a_replay_updates_what_an_older_vector_index_covers(uri, kind):
    ds = create(uri, enable_stable_row_ids=True)
    ds.create_index("vector", "IVF_FLAT", num_partitions=2)
    if kind == "update":
        ds.update({"score": "1"}, "id = 1")
    elif kind == "compaction":
        compact(ds)
    else:
        ds.delete("id >= 0")
    for file in manifests(uri):
        as_lance_3(file)
    file = manifests(uri)[0]
    original = manifest.ManifestFile(file.read_bytes())
    harm(file, "empty")
    assert run(accepted(uri))["outcome"] == Outcome.DONE
    made = manifest.ManifestFile(file.read_bytes())
    expected = [] if kind == "delete of all rows" else original.segments()
    assert (made.segments(), all(map(recommit.has_old_type, made.index_entries()))) == (expected, True)


def test_a_delete_is_not_replayed_on_fragments_with_other_ids(uri):
    ds = create(uri)
    COMMITS["overwrite"](ds)
    lance.dataset(uri).delete("id = 8")
    deleted, overwritten, file = manifests(uri)[:3]
    stored = manifest.ManifestFile(file.read_bytes())
    file.write_bytes(stored.with_fields({manifest.WRITER: b"\n\x05lance\x12\x057.0.0"}).content)
    harm(deleted, "empty")
    harm(overwritten, "empty")
    assert (verify(uri)["plan"]["loss"]["unknown_commits"], unasked(uri)) == (1, Outcome.DAMAGED)


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["add columns", "overwrite", "overwrite with other metadata"])
def test_a_crash_that_has_destroyed_all_of_a_commit_is_still_repaired_unasked(uri, kind):
    ds = create(uri)
    before = set(Path(uri).glob("data/*"))
    COMMITS[kind](ds)
    for file in (manifests(uri)[0], *set(Path(uri).glob("data/*")) - before):
        harm(file, "empty")
    assert unasked(uri) == Outcome.DONE, texts(uri)
    assert (lance.dataset(uri).to_table(), lance.dataset(uri).schema_metadata) == (rows(0, 300), METADATA)


def test_a_rollback_takes_back_the_metadata_of_an_overwrite(uri):
    ds = create(uri)
    before = set(Path(uri).glob("data/*"))
    COMMITS["overwrite with other metadata"](ds)
    harm((set(Path(uri).glob("data/*")) - before).pop(), "empty")
    repair(uri)
    assert lance.dataset(uri).schema_metadata == METADATA


def forked(uri: str) -> tuple[lance.LanceDataset, int]:
    """Return a table with indexes and deletions, and the version that it has."""
    ds = create(uri)
    index(ds)
    ds.delete("id < 5")
    return ds, ds.version


def manifest_of(uri: str, version: int) -> Path:
    return Path(uri, f"_versions/{manifest.LAST_VERSION - version}.manifest")


def test_a_branch_gives_back_the_version_at_which_it_forks(uri):
    ds, fork = forked(uri)
    whole = ds.to_table()
    ds.create_branch("side")
    lance.write_dataset(rows(1000, 5), uri, mode="overwrite").cleanup_old_versions(timedelta(0))
    check_restored(uri, manifest_of(uri, fork))
    lance.dataset(uri).cleanup_old_versions(timedelta(0), delete_unverified=True)
    assert lance.dataset(uri).checkout_version(("side", None)).to_table() == whole


@pytest.mark.parametrize(
    ("way", "branched", "damaged"), [("missing", True, 0), ("missing", False, 1), ("empty", True, 1)]
)
def test_a_transaction_that_an_older_cleanup_deletes_at_a_fork_is_no_damage(uri, way, branched, damaged):
    ds = create(uri)
    name = manifest.ManifestFile(manifests(uri)[0].read_bytes()).transaction_file
    if branched:
        ds.create_branch("side")
    ds.insert(rows(1000, 5))
    harm(Path(uri, "_transactions", name), way)
    assert len(found(verify(uri))) == damaged


@pytest.mark.sampled
@pytest.mark.parametrize("fork", ["branch", "clone"])
@pytest.mark.parametrize("lance_version", ["14.0.2", "15.0.0"])  # the application's commit, and one of ours
def test_the_feature_flag_of_a_fork_does_not_reach_its_source(uri, tmp_path, fork, lance_version):
    ds = create(uri, enable_stable_row_ids=True)
    ds.create_scalar_index("id", "BTREE")
    ds.insert(rows(1000, 5))
    for file in manifests(uri):
        stored = manifest.ManifestFile(file.read_bytes()).with_fields({manifest.WRITER: writer(lance_version)})
        file.write_bytes(stored.with_flags(stored.flags - manifest.ROW_ADDRESS_INDEXES).content)
    ds = lance.dataset(uri)
    options = {"copy": str(tmp_path / "clone.lance")} if fork == "clone" else {}
    made = ds.shallow_clone(options["copy"], ds.version) if options else ds.create_branch("side")
    assert manifest.flags(made).writer & manifest.ROW_ADDRESS_INDEXES.writer
    file = manifests(uri)[0]
    original = described(file)
    harm(file, "empty")
    ended = run(job(uri, "REPAIR", oldest_reader="14.0.2", integrity_json=json.dumps(options)))
    assert (ended["outcome"], "its transaction" in ended["message"]) == (Outcome.DONE, False)
    assert not differences(original, described(file))


@pytest.mark.long
@pytest.mark.parametrize("branch", ["side", "leaf"])
def test_the_first_manifest_of_a_branch_comes_from_its_parent(uri, branch):
    ds, fork = forked(uri)
    side = ds.create_branch("side")
    side.insert(rows(1000, 5))
    side.create_branch("leaf")
    check_restored(uri, manifest_of(f"{uri}/tree/{branch}", fork + (branch == "leaf")))
    check_restored(uri, manifest_of(f"{uri}/tree/side", fork + 1))


@pytest.mark.long
def test_the_first_manifest_of_a_clone_comes_from_its_source_with_consent(uri, tmp_path):
    ds, fork = forked(uri)
    clone = str(tmp_path / "clone.lance")
    ds.shallow_clone(clone, fork)
    original = described(manifests(clone)[0])
    harm(manifests(clone)[0], "empty")
    assert unasked(clone) == Outcome.DAMAGED
    repair(clone)
    assert not differences(original, described(manifests(clone)[0]))


@pytest.mark.long
@pytest.mark.parametrize("newest", [False, True])
def test_a_number_that_a_clone_refers_to_gets_its_own_content_or_none(uri, tmp_path, newest):
    ds, fork = forked(uri)
    clone, whole = str(tmp_path / "clone.lance"), content(uri)
    ds.shallow_clone(clone, fork)
    if not newest:
        ds.update_config({"later": "value"})
    lose(manifest_of(uri, fork))
    known = {"keep_versions": [fork]}
    refused = run(job(uri, "REPAIR", **known))
    assert (refused["outcome"], "give that clone to --from" in refused["message"]) == (Outcome.DAMAGED, True)
    accept = f'{{"accept": "{refused["integrity"]["plan"]["id"]}"}}'
    ended = run(job(uri, "REPAIR", integrity_json=accept, **known))
    assert (ended["outcome"], manifest_of(uri, fork).exists()) == (Outcome.DONE, False)
    assert (lance.dataset(uri).version, found(verify(uri))) == (fork + 1, [])
    assert undo(ended)["outcome"] == Outcome.DONE
    assert run(accepted(uri, copy=clone) | known)["outcome"] == Outcome.DONE
    assert content(uri, fork) == content(uri) == whole


@pytest.mark.parametrize("cure", ["from", "switch off", "remove the clone"])
def test_a_table_that_cleans_itself_keeps_the_damaged_manifest_that_a_clone_needs(uri, tmp_path, cure):
    ds = create(uri)
    ds.optimize.enable_auto_cleanup({"interval": 20, "older_than_seconds": 3600})
    fork, clone = ds.version, str(tmp_path / "clone.lance")
    ds.shallow_clone(clone, fork)
    lance.write_dataset(rows(2000, 5), uri, mode="overwrite")
    lose(manifest_of(uri, fork))
    before = digests(uri)

    def confirmed(cloned: list[int], **options: str) -> dict:
        report = run(job(uri, "VERIFY", integrity_json=json.dumps(options), keep_versions=cloned))["integrity"]
        options["accept"] = report["plan"]["id"]
        return run(job(uri, "REPAIR", integrity_json=json.dumps(options), keep_versions=cloned))

    refused = confirmed([fork])
    assert (refused["outcome"], digests(uri)) == (Outcome.DAMAGED, before)
    assert all(advice in refused["message"] for advice in ("--from", "disable_auto_cleanup"))

    if cure == "switch off":
        lance.dataset(uri).optimize.disable_auto_cleanup()
    ended = confirmed([] if cure == "remove the clone" else [fork], **({"copy": clone} if cure == "from" else {}))
    assert (ended["outcome"], found(verify(uri))) == (Outcome.DONE, [])
    if cure == "from":
        assert content(uri, fork) == content(clone)


def test_a_branch_without_its_first_manifest_keeps_the_number_empty(uri):
    ds, fork = forked(uri)
    side = ds.create_branch("side")
    side.insert(rows(1000, 5))
    side.cleanup_old_versions(timedelta(0))
    whole = side.to_table()
    lance.write_dataset(rows(2000, 5), uri, mode="overwrite")
    lose(manifest_of(uri, fork))
    assert ("the branch side" in texts(uri), unasked(uri)) == (True, Outcome.DAMAGED)
    repair(uri)
    assert not manifest_of(uri, fork).exists()
    lance.dataset(uri).cleanup_old_versions(timedelta(0), delete_unverified=True)
    assert lance.dataset(uri).checkout_version(("side", None)).to_table() == whole


def test_a_tagged_number_gets_no_unproven_replay(uri):
    ds = create(uri)
    hint = Path(uri, manifest.HINT).read_bytes()
    COMMITS["add empty columns"](ds)
    ds.tags.create("release", ds.version)
    harm(manifests(uri)[0], "empty")
    Path(uri, manifest.HINT).write_bytes(hint)  # as a crash may leave it
    assert (actions(verify(uri)), unasked(uri)) == (["set_aside"] * 2, Outcome.DAMAGED)
    repair(uri)
    repaired = lance.dataset(uri)
    assert (repaired.version, repaired.to_table(), repaired.tags.list()) == (ds.version + 1, ds.to_table(), {})
    assert not manifest_of(uri, ds.version).exists()
