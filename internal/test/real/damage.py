"""Damages each kind of file in each way, and judges verify and repair: damage.py URI FOLDER SEED.

The tables are at URI, and their files in FOLDER, where the damage is done.
"""

import itertools
import random
import sys
from pathlib import Path

import lance
import pyarrow as pa

from robustness.processes import PYTHON, lancemaster

PATIENCE = 900  # seconds
DAMAGE_FOUND = 6
FORK = 3  # the version at which the branch begins
WAYS = {
    "missing": None,
    "empty": lambda old, _: b"",
    "cut": lambda old, dice: old[: dice.randrange(1, len(old) - 1)],
    "zeroed": lambda old, _: bytes(len(old)),
}
KINDS = {
    "manifest": "_versions/*.manifest",
    "data": "data/*.lance",
    "deletion": "_deletions/*",
    "index": "_indices/*/*",
    "transaction": "_transactions/*",
    "tag": "_refs/tags/*",
    "branch": "_refs/branches/*",
}
root, folder, seed = sys.argv[1], Path(sys.argv[2]), sys.argv[3]


def rows(first: int, count: int, mark: str = "") -> pa.Table:
    ids = range(first, first + count)
    vectors = pa.array([[i % 7, i % 11, i % 13, i] for i in ids], pa.list_(pa.float32(), 4))
    return pa.table({"id": pa.array(ids, pa.int64()), "text": [f"w{i} {mark}" for i in ids], "vector": vectors})


def write(uri: str, dice: random.Random) -> None:
    ds = lance.write_dataset(rows(0, 300), uri, max_rows_per_file=100)
    ds.create_index("vector", "IVF_FLAT", num_partitions=2)
    ds.create_scalar_index(*dice.choice([("id", "BTREE"), ("text", "INVERTED")]))
    ds.tags.create("v1.0", 1)
    ds.create_branch("side/a", FORK)
    for step in range(1, dice.randint(3, 5)):
        at = dice.randrange(250)
        if step == 1 or dice.choice((True, False)):
            ds.delete(f"id BETWEEN {at} AND {at + 20}")
        else:
            ds.merge_insert("id").when_matched_update_all().execute(rows(at, 20, f"step {step}"))
        ds.insert(rows(1000 * step, 30))


def content(uri: str) -> set[tuple[str, int, str]]:
    """Return the rows of the table and of its branch: the loss of a repair counts both."""
    ds = lance.dataset(uri)
    lines = {"main": ds, "side": ds.checkout_version(("side/a", None))}
    return {(line, row["id"], row["text"]) for line, at in lines.items() for row in at.to_table().to_pylist()}


def ask(status: int, *command: str, tables: str = root) -> dict[str, dict]:
    """Return the report of each table, by its name."""
    answer = lancemaster(*command, tables, "--python", PYTHON, statuses=(status,), patience=PATIENCE)
    return {Path(table["uri"]).stem: table["report"] for table in answer["tables"]}


def check_abort() -> None:
    """Some bytes end the process that decodes them. The retry of the job must name their file."""
    lance.write_dataset(rows(0, 100), f"{root}/abort.lance")
    (file,) = folder.glob("abort.lance/data/*")
    file.write_bytes(file.read_bytes().replace(b"ColumnEncoding", b"Column\0ncoding"))
    (finding,) = ask(DAMAGE_FOUND, "verify", "--read-data", tables=f"{root}/abort.lance")["abort"]["findings"]
    assert finding["file"] == f"data/{file.name}" and "crashes" in finding["detail"], finding


def main() -> None:
    damaged, whole = {}, {}
    for kind, way in itertools.product(KINDS, WAYS):
        if way == "missing" and kind in ("tag", "branch"):
            continue  # that is how Lance deletes them
        name = f"{kind}-{way}"
        for table in (name, f"{name}-twin"):
            dice = random.Random(f"{seed}-{name}")
            write(f"{root}/{table}.lance", dice)
            whole[table] = content(f"{root}/{table}.lance")
        files = sorted((folder / f"{name}.lance").glob(KINDS[kind]))
        if name == "transaction-missing":  # Lance's own cleanup removes that of the fork, so its absence is no damage
            files = [file for file in files if not file.name.startswith(f"{FORK - 1}-")]  # named after the version read
        file = files[0] if kind == "manifest" else dice.choice(files)
        if kind == "manifest" and way == "missing" and not list(file.parent.glob("*hint*")):
            continue  # nothing says that it was there
        damaged[name] = file.relative_to(folder / f"{name}.lance").as_posix()
        if change := WAYS[way]:
            file.write_bytes(change(file.read_bytes(), dice))
        else:
            file.unlink()

    for options in ([], ["--read-data"]):
        reports = ask(DAMAGE_FOUND, "verify", *options)
        assert reports.keys() == whole.keys()
        for name, report in reports.items():
            found = [finding["file"] for finding in report.get("findings", [])]
            assert found == ([damaged[name]] if name in damaged else []), f"{name}: {report}"

    ask(0, "repair", "--yes")
    ask(0, "verify", "--read-data")
    for name, before in whole.items():
        uri, loss = f"{root}/{name}.lance", reports[name].get("plan", {}).get("loss", {})
        after, ds = content(uri), lance.dataset(uri)
        announced = loss.get("rows_lost", 0), loss.get("rows_returned", 0)
        assert (len(before - after), len(after - before)) == announced, f"{name}: {reports[name]}"
        assert ds.to_table(filter="id >= 0").num_rows == sum(line == "main" for line, _, _ in after)
        assert ds.to_table(nearest={"column": "vector", "q": [0, 0, 0, 0], "k": 3}).num_rows
        assert ds.versions() and ds.tags.list() is not None and list(ds.branches.list()) == ["side/a"]
        ds.insert(rows(-1, 1))
    print(f"{len(damaged)} damaged tables were found and repaired")


main()
check_abort()
