"""One seeded history of a table, with a model of its rows."""

from __future__ import annotations

import copy
import json
import random
import shutil
import sys
import uuid
from collections import Counter
from dataclasses import asdict
from pathlib import Path
from typing import Any

import lance
import pyarrow as pa

import decoding
import markers
from client import Client
from current import Current
from markers import Row
from model import Violation

ROWS = 300  # enough for PQ
PLAIN = ["key", "number", "text", "note", "vector", "labels"]
OLD_TYPES = {
    "key": ["BTREE", "BITMAP"],
    "number": ["BTREE"],
    "text": ["INVERTED"],
    "vector": ["IVF_FLAT", "IVF_PQ"],
    "labels": ["LABEL_LIST"],
}
TYPES = OLD_TYPES | {
    "number": ["BTREE", "ZONEMAP", "BLOOMFILTER"],
    "text": ["INVERTED", "INVERTED", "MINHASHLSH"],
    "note": ["NGRAM", "FM", "BITMAP", "ZONEMAP"],
    "vector": [f"IVF_{graph}{codes}" for graph in ("", "HNSW_") for codes in ("FLAT", "PQ", "SQ", "RQ")],
    "doc": ["JSON"],
    "meta": ["BTREE"],
    "place": ["RTREE"],
}
# Their files cannot be decoded to values, so the model follows whether each was built after the last removal.
HASHED = ("BLOOMFILTER", "MINHASHLSH", "FM")
STEPS = {"append": 4, "delete": 5, "upsert": 3, "upsert_columns": 3, "update": 2, "index": 1, "optimize": 2, "job": 3}
STEPS |= {"drop": 1, "restore": 1, "erase": 2, "overwrite": 0.2, "delete_all": 0.3, "delete_nobody": 1}
STEPS |= {"delete_extremes": 2}
OWN_STEPS = {"defer": 1, "tag": 0.6, "branch": 0.4, "clone": 0.4, "orphan": 0.5}
OWN_STEPS |= {"index_again": 1.5, "manage_blobs": 1.5, "touch": 0.5, "detach": 0.4, "stray": 0.4}
STRAYS = ("", "data/.", "_versions/", "_deletions/", "backup/")  # how their paths begin
SHARED_BLOBS = "has managed blobs of removed rows"
OLDER_CLIENT = "clients before Lance 15 after a change of columns"
SEES_STABLE_IDS = 3  # the first Lance with which a history may have them


class Unplayable(Exception):
    """A call of the application has failed without any erasure before it, or has left wrong rows without any job."""


class History:
    def __init__(self, seed: int, client: Client | Current, folder: Path) -> None:
        self.dice = random.Random(seed)
        self.client = client
        self.is_current = isinstance(client, Current)
        self.path = folder / "items.lance"
        self.columns = PLAIN + (self.dice.sample(["doc", "meta", "place", "blob"], 2) if self.is_current else [])
        self.stable = int(client.lance.split(".")[0]) >= SEES_STABLE_IDS and self.dice.random() < 1 / 3
        self.rows: dict[int, Row] = {}  # by the cell of the key
        self.cells: list[str] = []  # the column of each that was ever written
        self.past: dict[int, tuple[dict[int, Row], list[str]]] = {}  # the rows and columns of each version
        self.doubtful: set[str] = set()  # columns that have lost a value since their index was built
        self.holders: set[str] = set()
        self.clones: dict[str, int] = {}  # the version of each
        self.files: set[str] = set()  # the holders that a person has to delete
        self.has_managed_blobs = False
        self.erased = False
        self.touched = False  # by a job
        self.log: list[str] = []
        self.seen: Counter[str] = Counter()

    def play(self) -> None:
        self.call("create", self.new_rows(ROWS), self.stable)
        self.log.append(f"stable row ids: {self.stable}; columns: {self.columns}")
        for _ in range(self.dice.randint(2, 5)):
            self.index()
        steps = STEPS | (OWN_STEPS if self.is_current else {})
        for name in self.dice.choices(list(steps), list(steps.values()), k=self.dice.randint(2, 9)):
            self.past[self.ds.version] = copy.deepcopy((self.rows, self.columns))
            self.log.append(f"{name}, at version {self.ds.version}")
            getattr(self, name)()
        self.erase()
        if self.holders or self.files:
            self.release()
            self.erase()

    @property
    def ds(self) -> lance.LanceDataset:
        return lance.dataset(self.path)

    def call(self, function: str, *arguments: Any) -> Any:
        if arguments and isinstance(arguments[0], pa.Table) and not self.is_current:
            file = self.path.with_name("rows.arrow")
            with pa.ipc.new_file(file, arguments[0].schema) as writer:
                writer.write(arguments[0])
            arguments = (str(file), *arguments[1:])
        try:
            return self.client.call(function, self.path, *arguments)
        except Violation as error:
            if self.erased:
                raise
            raise Unplayable(*error.args) from error

    def cell(self, column: str) -> int:
        self.cells.append(column)
        return len(self.cells) - 1

    def new_rows(self, count: int) -> pa.Table:
        rows = [{column: self.cell(column) for column in self.columns} for _ in range(count)]
        self.rows |= {row["key"]: row for row in rows}
        return markers.arrow(rows, self.columns)

    def some(self) -> list[Row]:
        """Choose a few rows, or the newest, which may be a whole fragment."""
        rows = list(self.rows.values())
        if self.dice.random() < 1 / 4:
            return rows[-20:]
        return self.dice.sample(rows, min(len(rows), self.dice.choice((1, 3, 40))))

    def where(self, rows: list[Row]) -> str:
        return "key IN ({})".format(", ".join(f"'{markers.word(row['key'])}'" for row in rows))

    def append(self) -> None:
        self.call("append", self.new_rows(20))

    def overwrite(self) -> None:
        self.rows = {}
        self.call("overwrite", self.new_rows(ROWS))
        self.doubtful = set()

    def delete(self) -> None:
        self.delete_rows(self.some())

    def delete_extremes(self) -> None:
        """Delete the rows whose values an index may also have as centroids or bounds."""
        rows = list(self.rows.values())
        extremes = [row for row in rows if row.get("vector", 1) % markers.OUTLIERS == 0]
        if rows and "note" in self.columns:
            extremes.append(max(rows[-20:], key=lambda row: markers.word(row["note"])))
        self.delete_rows(extremes)

    def delete_rows(self, rows: list[Row]) -> None:
        if rows:
            self.call("delete", self.where(rows))
            self.rows = {key: row for key, row in self.rows.items() if row not in rows}
            self.doubtful.update(self.columns)

    def delete_all(self) -> None:
        self.call("delete", "key IS NOT NULL")
        self.doubtful.update(self.columns if self.rows else ())
        self.rows = {}

    def delete_nobody(self) -> None:
        self.call("delete", self.where([{"key": self.cell("key")}]))

    def upsert(self) -> None:
        self.write_again(self.some(), self.columns[1:])

    def upsert_columns(self) -> None:
        """For many rows, Lance rewrites these columns in their fragments."""
        rows = self.some() if self.dice.random() < 1 / 2 else list(self.rows.values())
        self.write_again(rows, self.dice.sample([c for c in self.columns[1:] if c in PLAIN], 1))

    def write_again(self, rows: list[Row], columns: list[str]) -> None:
        for row in rows:
            row.update({column: self.cell(column) for column in columns})
        if rows:
            self.call("upsert", markers.arrow(rows, ["key", *columns]))
            self.doubtful.update(columns)

    def update(self) -> None:
        if "note" in self.columns and self.rows:
            row = self.some()[0]
            row["note"] = self.cell("note")
            self.call("update", self.where([row]), markers.word(row["note"]))
            self.doubtful.add("note")

    def drop(self) -> None:
        if droppable := [column for column in self.columns if column not in ("key", "number")]:
            column = self.dice.choice(droppable)
            self.call("drop", column)
            self.columns = [other for other in self.columns if other != column]

    def restore(self) -> None:
        there = {version["version"] for version in self.ds.versions()}
        version = self.dice.choice(sorted(there & self.past.keys()))
        self.call("restore", version)
        self.rows, self.columns = copy.deepcopy(self.past[version])
        self.doubtful.update(self.columns)

    def index(self) -> None:
        types = TYPES if self.is_current else OLD_TYPES
        column = self.dice.choice([column for column in self.columns if column in types])
        kind = self.dice.choice(types[column])
        if len(self.rows) >= ROWS - 40 and not any(d.field_names[0].startswith(column) for d in self.indexes()):
            self.log.append(f"    {kind} on {column}")
            self.call("index", "meta.owner" if column == "meta" else column, kind)
            self.doubtful.discard(column)

    def index_again(self) -> None:
        """Create an index again over deleted rows, whose statistics Lance has stored in their data file."""
        if "note" not in self.columns:
            return
        self.new_zonemap()
        self.append()
        self.delete_extremes()
        self.new_zonemap()

    def new_zonemap(self) -> None:
        for index in self.indexes():
            if index.field_names == ["note"]:
                self.ds.drop_index(index.name)
        self.call("index", "note", "ZONEMAP")

    def manage_blobs(self) -> None:
        if "blob" in self.columns:
            self.ds.update_schema_metadata({"lance.blob.managed": "true"})
            self.has_managed_blobs = True
            self.orphan()
            self.delete_rows(list(self.rows.values())[-5:])

    def touch(self) -> None:
        """Give the files the times of a copy that began with the manifests."""
        for file in sorted(self.path.rglob("*"), key=lambda file: file.suffix != ".manifest"):
            file.touch()

    def detach(self) -> None:
        ds = lance.LanceDataset.commit(self.ds, lance.LanceOperation.Append([]), self.ds.version, detached=True)
        self.files.add(f"_versions/d{ds.version}.manifest")

    def stray(self) -> None:
        """Somebody exports the keys into the table's folder."""
        path = f"{self.dice.choice(STRAYS)}export{len(self.log)}.csv"
        (self.path / path).parent.mkdir(exist_ok=True)
        (self.path / path).write_text("\n".join(map(markers.word, self.rows)))
        self.files.add(path)

    def optimize(self) -> None:
        self.call("optimize", self.dice.random() < 1 / 2 and not self.clones)

    def defer(self) -> None:
        if not self.stable:
            self.call("defer")

    def tag(self) -> None:
        self.ds.tags.create(self.holder("tag"), self.ds.version)

    def branch(self) -> None:
        self.ds.create_branch(self.holder("branch"))

    def clone(self) -> None:
        """The master would find it, and name its version."""
        self.clones[self.holder("clone")] = self.ds.version

    def holder(self, kind: str) -> str:
        name = f"{kind}{len(self.log)}"
        self.holders.add(name)
        return name

    def orphan(self) -> None:
        """A write dies, and is repeated."""
        rows = self.new_rows(5)
        lance.fragment.write_fragments(rows, self.ds)
        self.call("append", rows)

    def release(self) -> None:
        for name in self.ds.tags.list():
            self.ds.tags.delete(name)
        for name in self.ds.branches.list():
            self.ds.branches.delete(name)
        for path in self.files:
            (self.path / path).unlink()
        self.files = set()
        self.holders = set()
        self.clones = {}

    def job(self) -> None:
        self.run(self.dice.choice(["OPTIMIZE", "COMPACT", "CLEANUP"]))

    def run(self, mutation: str, **more: object) -> dict[str, Any]:
        request = {
            "mutation_type": mutation,
            "dataset_uri": str(self.path),
            "admitted_dataset_version": self.ds.version,
            "index_name": "",
            "job_uuid": str(uuid.uuid4()),
            "oldest_reader": self.client.lance,
            "by_name": True,
            "older_than_ms": 0,
            "keep_versions": sorted(self.clones.values()),
        } | more
        ended = sys.modules["engine.operations"].run(request, sys.modules["engine.protocol"].Supervisor())
        result: dict[str, Any] = json.loads(json.dumps(ended, default=asdict))
        self.touched |= result["outcome"] not in ("refused", "nothing_to_do")
        self.log.append(f"    {mutation} {result['outcome']}: {result.get('message')}")
        return result

    def indexes(self) -> list[Any]:
        return [index for index in self.ds.describe_indices() if not index.name.startswith("__")]

    def erase(self) -> None:
        if not self.touched and not self.is_current and not self.has_right_rows():
            raise Unplayable("its own writes have left wrong rows")
        removed = self.removed_markers()
        self.seen["markers before an erasure"] += any(decoding.survivors(self.path, removed))
        queries = self.queries()
        before = self.observe(queries)
        erasing = {"reclaim": True, "erasure_json": json.dumps({"clones": list(self.clones)})}
        compacted = self.run("COMPACT", **erasing)
        cleaned = self.run("CLEANUP", **erasing, orphan_age_ms=0)
        self.erased = True
        after = self.observe(queries)
        assert after == before, f"the application has seen {before}, and now sees {after}"
        assert self.has_right_rows(), "the table has other rows"
        self.doubtful -= {d.field_names[0] for d in self.indexes() if f"rebuilt {d.name}" in compacted["message"]}
        named = [notice["detail"] for notice in cleaned.get("notices", []) if notice["code"] == "NOT_ERASED"]
        if compacted["outcome"] == "refused":
            assert "the table is used with Lance" in compacted["message"], "no older client explains the refusal"
            assert "unwritten_since_ms" in cleaned["figures"], "a refused erasure passes for done"
            self.seen["refused for an older client"] += 1
            return
        assert {compacted["outcome"], cleaned["outcome"]} <= {"done", "nothing_to_do"}
        assert bool(named) == ("unerased_since_ms" in cleaned["figures"])
        self.check_files(removed, named)

    def check_files(self, removed: set[bytes], named: list[str]) -> None:
        left = list(decoding.in_indexes(self.path))
        left += [d.name for d in self.indexes() if d.index_type.upper() in HASHED and d.field_names[0] in self.doubtful]
        assert not left, f"the newest version has removed values: {left}"
        possible = self.holders | self.files if self.is_current else {OLDER_CLIENT}
        if self.has_managed_blobs:
            possible.add(SHARED_BLOBS)
        for detail in named:
            assert any(name in detail for name in possible), f"it names a holder that does not exist: {detail}"
        if named:
            self.seen["holders named"] += 1
            self.check_holders(removed, " ".join(named))
            return
        left = list(decoding.survivors(self.path, removed))
        assert not left, f"removed values are left, and no holder is named: {left}"
        self.seen.update(f"erased {index.index_type.upper()}" for index in self.indexes())
        version = self.ds.version
        self.run("COMPACT", erasure_json="{}")
        assert self.ds.version == version, "a second erasure has found work"

    def check_holders(self, removed: set[bytes], named: str) -> None:
        """Without those that are named, a copy of the table must become free of markers."""
        twin = copy.copy(self)
        twin.path = shutil.copytree(self.path, self.path.with_name(f"twin{len(self.log)}.lance"))
        twin.clones = {name: version for name, version in self.clones.items() if name not in named}
        for refs in (twin.ds.tags, twin.ds.branches):
            for name in (name for name in refs.list() if name in named):
                refs.delete(name)
        for path in self.files:
            if path in named:
                (twin.path / path).unlink()
        if OLDER_CLIENT in named:
            shutil.rmtree(twin.path / "_lancemaster/columns-replaced")
        twin.run("CLEANUP", erasure_json="{}", orphan_age_ms=0)
        left = list(decoding.survivors(twin.path, removed))
        if SHARED_BLOBS in named:  # the message lists only a few of them
            shared = decoding.blob_files(twin.path)
            left = [found for found in left if not found.startswith(shared)]
        assert not left, f"a holder is not named: {left}"

    def removed_markers(self) -> set[bytes]:
        live = {row[column] for row in self.rows.values() for column in self.columns}
        return {markers.marker(column, cell) for cell, column in enumerate(self.cells) if cell not in live}

    def queries(self) -> list[dict[str, Any]]:
        kinds = {index.field_names[0]: index.index_type.upper() for index in self.indexes()}
        found: list[dict[str, Any]] = []
        for row in self.dice.sample(list(self.rows.values()), min(len(self.rows), 3)):
            values = {column: markers.value(column, row[column]) for column in self.columns}
            words = {column: markers.word(row[column]) for column in self.columns}
            filters = {
                "key": "key = '{key}'",
                "number": f"number = {values['number']}",
                "note": "contains(note, '{note}')" if kinds.get("note") in ("NGRAM", "FM") else "note = '{note}'",
                "labels": "array_has_any(labels, ['{labels}'])",
                "doc": "json_get_string(doc, 'owner') = '{doc}'",
                "meta": "meta.owner = '{meta}'",
            }
            found += [{"where": filters[column].format(**words)} for column in self.columns if column in filters]
            found += [{"text": words["text"]}] if kinds.get("text") == "INVERTED" else []
            found += [{"vector": values["vector"]}] if "vector" in values else []
        return found

    def observe(self, queries: list[dict[str, Any]]) -> object:
        """Return the hits, and how the indexes are built."""
        built = {d.name: (d.index_type, d.field_names, without_hints(d.details or {})) for d in self.indexes()}
        return [self.call("keys", query) for query in queries], built

    def has_right_rows(self) -> bool:
        rows = sorted(self.rows.values(), key=lambda row: markers.word(row["key"]))
        stored = self.ds.to_table(blob_handling="all_binary").sort_by("key").to_pylist()
        expected = [{column: markers.value(column, row[column]) for column in self.columns} for row in rows]
        return bool(stored == expected)


def without_hints(details: dict[str, Any]) -> dict[str, Any]:
    """The histories name the number of partitions, so each training derives their size from its rows."""
    return {key: value for key, value in details.items() if key not in ("runtime_hints", "target_partition_size")}
