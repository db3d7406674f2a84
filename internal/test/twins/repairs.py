"""Has a release of LanceDB use its repaired tables beside their twins: repairs.py PROGRAM PYTHON_WITH_PYLANCE."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Callable
from pathlib import Path

import lancedb
import numpy as np
import pyarrow as pa
from lancedb.embeddings import TextEmbeddingFunction, get_registry
from lancedb.pydantic import LanceModel, Vector

PATIENCE = 900  # seconds
DAMAGE_FOUND = 6
ROWS = 600
VECTORS = np.random.default_rng(0).random((2 * ROWS, 16), np.float32)
INDEXES = {
    "vector": lambda table: table.create_index("l2", num_partitions=2, num_sub_vectors=4),
    "id": lambda table: table.create_scalar_index("id"),
    "text": lambda table: table.create_fts_index("text", use_tantivy=False),
}
program, python = sys.argv[1:]


def rows(first: int, count: int) -> pa.Table:
    ids = range(first, first + count)
    vectors = pa.FixedSizeListArray.from_arrays(VECTORS[ids].ravel(), VECTORS.shape[1])
    return pa.table({"id": pa.array(ids, pa.int64()), "text": [f"w{i}" for i in ids], "vector": vectors})


def write(db: Path) -> dict[str, list[Path]]:
    """Write the twin. Return the files to damage in each of its copies."""
    table = lancedb.connect(db).create_table("twin", rows(0, ROWS))

    def new_files(pattern: str, step: Callable) -> list[Path]:
        before = set(db.glob(f"twin.lance/{pattern}"))
        step(table)
        return sorted(set(db.glob(f"twin.lance/{pattern}")) - before)

    cases = {}
    for column, build in INDEXES.items():
        files = new_files("_indices/*/*", build)
        cases |= {f"{column}-{file.stem}": [file] for file in files} | {f"{column}-all": files}
    cases["deletion"] = new_files("_deletions/*", lambda table: table.delete("id < 5"))
    cases["data"] = new_files("data/*", lambda table: table.add(rows(ROWS, 10)))
    cases["manifest"] = new_files("_versions/*.manifest", lambda table: table.add(rows(ROWS + 10, 10)))
    cases["crash"] = cases["manifest"] + cases["data"] + cases["text-all"] + cases["vector-all"]
    return cases


def ask(status: int, *command: str | Path) -> dict[str, dict]:
    asked = [program, *command, "--python", python, "-o", "json"]
    ended = subprocess.run(asked, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert ended.returncode == status, f"{command} ended with {ended.returncode}: {ended.stderr[-3000:]}"
    return {Path(table["uri"]).stem: table for table in json.loads(ended.stdout)["tables"]}


def answers(table) -> list:
    nearest = table.search(VECTORS[77]).refine_factor(20).limit(1)
    queries = nearest, table.search("w78", query_type="fts"), table.search().where("id < 7")
    return [sorted(query.to_arrow()["id"].to_pylist()) for query in queries]


def use(db: Path, name: str, plan: dict) -> None:
    table, twin = (lancedb.connect(db).open_table(n) for n in (name, "twin"))
    assert table.to_arrow().num_rows == twin.count_rows() - plan["loss"]["rows_lost"]
    for column, build in INDEXES.items():
        if any(step["action"] == "drop_index" and f"{column}_idx" in step["text"] for step in plan["steps"]):
            build(table)
    assert answers(table) == answers(twin)
    table.add(rows(ROWS + 20, 10))
    table.optimize()
    assert answers(table) == answers(twin)
    assert {(i.name, i.index_type) for i in table.list_indices()} == {
        (i.name, i.index_type) for i in twin.list_indices()
    }


def keep_embedding_function(db: Path) -> None:
    """Empty the manifest of each commit that has a schema. The table must still compute the vectors of new rows."""

    @get_registry().register("lengths")
    class Lengths(TextEmbeddingFunction):
        def ndims(self) -> int:
            return 2

        def generate_embeddings(self, texts: list[str]) -> list[list[float]]:
            return [[len(text), 1.0] for text in texts]

    lengths = get_registry().get("lengths").create()

    class Item(LanceModel):
        text: str = lengths.SourceField()
        vector: Vector(2) = lengths.VectorField()  # type: ignore[valid-type]
        note: str | None = None

    commits = {
        "add": lambda table: table.add_columns({"size": "length(text)"}),
        "drop": lambda table: table.drop_columns(["note"]),
        "overwrite": lambda table: lancedb.connect(db).create_table(
            table.name, [{"text": "b", "note": "n"}], schema=Item, mode="overwrite"
        ),
    }
    for name, commit in commits.items():
        table = lancedb.connect(db).create_table(name, schema=Item)
        table.add([{"text": "a", "note": "n"}])
        before = set(db.glob(f"{name}.lance/_versions/*.manifest"))
        commit(table)
        (set(db.glob(f"{name}.lance/_versions/*.manifest")) - before).pop().write_bytes(b"")
    for name, repaired in ask(0, "repair", db, "--yes").items():
        assert repaired["report"]["plan"]["automatic"], repaired
        assert list(lancedb.connect(db).open_table(name).embedding_functions) == ["vector"]


def main(db: Path) -> None:
    for case, files in write(db).items():
        for way in ("empty",) if case in ("manifest", "crash") else ("empty", "missing"):
            copy = shutil.copytree(db / "twin.lance", db / f"{case}-{way}.lance")
            for file in (copy / file.relative_to(db / "twin.lance") for file in files):
                file.unlink()
                if way == "empty":
                    file.touch()
    found = ask(DAMAGE_FOUND, "verify", db)
    missed = {name: table.get("message") for name, table in found.items() if table["state"] != "damaged"}
    assert missed == {"twin": None}, missed
    ask(0, "repair", db, "--yes")
    for name in sorted(found.keys() - {"twin"}):
        plan = found[name]["report"]["plan"]
        print(f"lancedb {lancedb.__version__}, {name}: {', '.join(step['action'] for step in plan['steps'])}")
        use(db, name, plan)
    ask(0, "verify", db, "--read-data")


with tempfile.TemporaryDirectory() as folder:
    warnings.simplefilter("ignore")  # of calls that every release has
    os.environ.pop("LANCEMASTER_ADDR", None)
    os.environ["XDG_STATE_HOME"] = folder
    main(Path(folder, "db"))
    keep_embedding_function(Path(folder, "embedded"))
