"""The worker's plans and the engine's own reading of a table's history give what Lance's does."""

from __future__ import annotations

import contextlib
import random
import shutil
from collections import defaultdict
from pathlib import Path

import lance
import pyarrow as pa
import pytest
from lance import LanceOperation
from lance.fragment import write_fragments

from engine.job import Job
from engine.lancelib import manifest, protobuf
from engine.lancelib.references import References
from engine.lancelib.table import Table
from engine.outcome import Failure, Outcome
from engine.protocol import Supervisor
from engine.request import decode
from engine.safety.plan import Plan
from engine.safety.units import unit
from engine.tests.conftest import rows
from engine.tests.opinion import files
from engine.tests.test_engine import append, request
from engine.tests.test_maintenance import keep, versions

FIXTURES = Path(__file__).parents[4] / "testdata" / "lance"
LAST_TIME = 2**63 / 1e9  # pylance shows any later one as the beginning of 1970
WORKER = Supervisor()


def plan_of(uri: str, going: list[int]) -> Plan:
    job = Job(decode(request(uri, "CLEANUP", older_than_ms=0)), WORKER)
    return Plan(job, job.table.open(), by_lance=True, only=going)


def planned(uri: str, version: int) -> set[str]:
    """Return the files that the worker keeps for one version and the newest, without a second opinion."""
    plan = plan_of(uri, [other for other in range(1, lance.dataset(uri).version) if other != version])
    return set(plan.ask("named", paths=list(plan.files)).get("paths", ()))


def referenced(uri: str, version: int) -> set[str]:
    """Return the same, as the engine reads it."""
    table = Table(uri, None)
    ds = table.open()
    read = References(table, table.files.inventory(ds))
    read.read_versions([ref["version"] for ref in ds.version_refs()])
    return files_of(uri, set(map(unit, read.paths(sorted({version, ds.version})))))


def of_lance(uri: str) -> dict[int, set[str]]:
    """Return the same for each version."""
    ds = Table(uri, None).open()
    units = defaultdict(set)
    for row in ds.tracked_files().read_all().to_pylist():
        units[row["version"]].add(unit(row["path"] if "/" in row["path"] else f"data/{row['path']}"))
    return {v["version"]: files_of(uri, units[v["version"]] | units[ds.version]) for v in ds.versions()}


def files_of(uri: str, units: set[str]) -> set[str]:
    return {path for path in files(Path(uri)) if unit(path) in units and not path.endswith(".manifest")}


def check_history(uri: str) -> None:
    for version, named in of_lance(uri).items():
        assert planned(uri, version) == referenced(uri, version) == named, version
    times = {v["version"]: v["timestamp"].timestamp() for v in lance.dataset(uri).versions()}
    assert plan_of(uri, []).committed == pytest.approx(times, rel=0, abs=1e-5)


def play(uri: str, seed: int, **layout) -> None:
    dice = random.Random(seed)
    ds = lance.write_dataset(rows(60).select(["id", "text"]), uri, max_rows_per_file=20, **layout)

    def some() -> pa.Table:
        return rows(5, dice.randrange(90) // 10 * 10).select(["id", "text"])

    steps = [
        lambda: ds.insert(some()),
        lambda: ds.insert(some()),
        lambda: ds.delete(f"id % 30 = {dice.randrange(30)}"),
        lambda: ds.update({"text": "'new'"}, f"id = {dice.randrange(60)}"),
        lambda: ds.add_columns({f"c{ds.version}": "id * 2"}),
        lambda: ds.drop_columns(ds.schema.names[2:]) if ds.schema.names[2:] else None,
        lambda: ds.create_scalar_index("id", dice.choice(["BTREE", "BITMAP"]), name=dice.choice("ab")),
        lambda: ds.optimize.optimize_indices(num_indices_to_merge=dice.randrange(2)),
        lambda: ds.optimize.compact_files(defer_index_remap=dice.random() < 0.3 and not ds.has_stable_row_ids),
        lambda: ds.update_config({"step": str(ds.version)}),
        lambda: ds.checkout_version(dice.randint(1, ds.version)).restore(),
        lambda: ds.insert(some(), mode="overwrite"),
    ]
    for step in dice.sample(2 * steps, 2 * len(steps)):
        step()
        ds = lance.dataset(uri)


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize(
    "layout",
    [{}, {"enable_stable_row_ids": True}, {"enable_v2_manifest_paths": False, "data_storage_version": "2.0"}],
    ids=["plain", "stable row ids", "old names"],
)
def test_each_version_has_the_time_and_the_files_that_lance_gives(tmp_path, seed, layout):
    uri = str(tmp_path / "table")
    play(uri, seed, **layout)
    check_history(uri)
    for version in random.Random(seed).sample(versions(uri)[:-1], 5):
        Path(uri, manifest.stored(Table(uri, None), version)[0]).unlink()
    check_history(uri)


@pytest.mark.parametrize("name", ["behind", "deferred", "indexed", "nested", "v1names"])
def test_so_it_is_for_other_writers(tmp_path, name):
    uri = str(shutil.copytree(FIXTURES / f"{name}.lance", tmp_path / "table"))
    check_history(uri)


@pytest.mark.parametrize("name", ["a b", "é%20#"])
def test_so_it_is_for_files_that_the_application_has_named(uri, name):
    (fragment,) = write_fragments(rows(5), uri)
    Path(uri, "data", fragment.files[0].path).rename(Path(uri, "data", f"{name}.lance"))
    fragment.files[0]._path = f"{name}.lance"
    lance.LanceDataset.commit(uri, LanceOperation.Append([fragment]), read_version=1)
    check_history(uri)


@pytest.mark.long
@pytest.mark.parametrize("read", [planned, referenced])
def test_a_flipped_bit_is_noticed_or_misleads_no_more_than_it_does_lance(tmp_path, read):
    uri = str(tmp_path / "table")
    ds = lance.write_dataset(pa.table({"id": [1, 2]}), uri)
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id = 1")
    ds.insert(pa.table({"id": [3]}))
    ds.insert(pa.table({"id": [4]}), mode="overwrite")  # so that the newest version keeps none of those files
    path, stored = manifest.stored(Table(uri, None), 4)
    whole = of_lance(uri)[4]

    def check_flip(at: int) -> None:
        try:
            found = read(uri, 4)
        except Failure:
            return
        try:
            assert found == of_lance(uri)[4], at
        except (OSError, ValueError):  # Lance checks more than tells which files a version has
            assert found == whole, (at, whole - found)
            assert read is planned or at < len(stored.index_section()) + manifest.LENGTH, at

    for at, byte in enumerate(stored.content):
        for bit in range(8) if read is planned else [at % 8]:  # the plan deletes, and Lance decodes nothing for it
            flipped = stored.content[:at] + bytes([byte ^ 1 << bit]) + stored.content[at + 1 :]
            Path(uri, path).write_bytes(flipped)
            check_flip(at)


@pytest.mark.parametrize("nanos", [5, 70_000, 100_000_000, 727_261_000])
def test_so_it_is_for_each_bit_of_a_timestamp(uri, nanos):
    append(uri)
    path, stored = manifest.stored(Table(uri, None), 1)
    whole = protobuf.numeric(1, 1_799_416_588) + protobuf.numeric(2, nanos)
    for bit in range(8 * len(whole)):
        flipped = (int.from_bytes(whole, "little") ^ 1 << bit).to_bytes(len(whole), "little")
        Path(uri, path).write_bytes(stored.with_fields({manifest.TIMESTAMP: flipped}).content)
        with contextlib.suppress(Failure):
            found = plan_of(uri, []).committed[1]
            written = lance.dataset(uri).versions()[0]["timestamp"].timestamp()
            assert found == pytest.approx(written, rel=0, abs=1e-5) or found >= LAST_TIME, bit


def test_a_damaged_manifest_stops_a_cleanup(uri):
    append(uri)
    append(uri)
    Path(uri, manifest.stored(Table(uri, None), 2)[0]).write_bytes(b"")
    ended = keep(uri, "CLEANUP")
    assert (ended["outcome"], ended["retry"], len(list(Path(uri).glob("_versions/*.manifest")))) == (
        Outcome.FAILED,
        True,
        3,
    )
