"""The cases on which a preview is compared with the cleanup that follows it.

usage: cleanups.py write FOLDER RANDOM_CASES, or cleanups.py clean FOLDER
"""

import contextlib
import json
import os
import random
import shutil
import sys
import time
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[3] / "worker"))

import lance
import pyarrow as pa
from lance.fragment import write_fragments

from engine import operations
from engine.integrity.record import Record
from engine.lancelib import manifest, protobuf
from engine.lancelib.table import Table
from engine.protocol import Supervisor
from engine.safety import uncommitted, writers
from engine.tests import opinion, planner


def patch(ds: lance.LanceDataset) -> None:
    """Replace a column of the first fragment in place, as a partial upsert can."""
    fragment, fields = ds.get_fragments()[0].update_columns(rows(ds, 0).select([0, 1]), "id")
    operation = lance.LanceOperation.Update(updated_fragments=[fragment], fields_modified=fields)
    lance.LanceDataset.commit(ds, operation, read_version=ds.version)


def detach(ds: lance.LanceDataset) -> lance.LanceDataset:
    operation = lance.LanceOperation.Append(write_fragments(rows(ds, 0), ds.uri))
    return lance.LanceDataset.commit(ds.uri, operation, read_version=ds.version, detached=True)


def drop_and_return(ds: lance.LanceDataset) -> None:
    path = f"data/{ds.get_fragments()[0].data_files()[0].path}"
    record(ds).add(dropped=[[path, 1]])
    record(ds).commit("", ds.version)
    ds.delete("id < 20")
    Path(ds.uri, path).touch()


def retire_version_1(ds: lance.LanceDataset) -> None:
    path = Path(ds.uri, f"_versions/{2**64 - 2}.manifest")
    path.rename(path.with_name(f"retired.{path.stem}"))


def commit_late(ds: lance.LanceDataset, where: str) -> None:
    """Commit a delete from the first fragment after a compaction, as if it had read that."""
    left = ds.get_fragments()[0].delete(where)
    ds.optimize.compact_files()
    operation = lance.LanceOperation.Update([] if left else [0], [left] if left else [], [])
    lance.LanceDataset.commit(ds.uri, operation, read_version=ds.version)


def apply_late(ds: lance.LanceDataset) -> None:
    request = {
        "mutation_type": "REPAIR",
        "dataset_uri": ds.uri,
        "job_uuid": str(uuid.uuid4()),
        "admitted_dataset_version": 1,
        "index_name": "",
        "integrity_json": '{"late_deletes": "all"}',
    }
    assert operations.run(request, Supervisor())["outcome"] == "done"


def spell_main(ds: lance.LanceDataset) -> None:
    """Name the main branch in all refs, as older Java clients did."""
    for file in Path(ds.uri).glob("_refs/*/*.json"):
        key = "branch" if file.parent.name == "tags" else "parentBranch"
        file.write_text(json.dumps(json.loads(file.read_text()) | {key: "main"}))


def misdate(ds: lance.LanceDataset, days: int) -> None:
    """Have the newest version come from a wrong clock."""
    path, stored = manifest.stored(Table(ds.uri, {}), ds.version)
    written = protobuf.numeric(1, int(time.time() + days * 86_400))
    Path(ds.uri, path).write_bytes(stored.with_fields({manifest.TIMESTAMP: written}).content)


STEPS = {
    "append": lambda ds: ds.insert(rows(ds, 100 + ds.version * 20)),
    "delete": lambda ds: ds.delete(f"id % 17 = {ds.version % 17}"),
    "upsert": lambda ds: ds.merge_insert("id").when_matched_update_all().execute(rows(ds, 0)),
    "patch": patch,
    "compact": lambda ds: ds.optimize.compact_files(),
    "index": lambda ds: ds.create_scalar_index("id", "BTREE", replace=True),
    "widen": lambda ds: ds.add_columns({f"c{ds.version}": "id"}),
    "rename": lambda ds: ds.alter_columns({"path": ds.schema.names[1], "name": f"r{ds.version}"}),
    "describe": lambda ds: ds.update_schema_metadata({"version": str(ds.version)}),
    "overwrite": lambda ds: ds.insert(rows(ds, 0), mode="overwrite"),
    "replace": lambda ds: ds.insert(pa.table({"id": range(20), f"n{ds.version}": range(20)}), mode="overwrite"),
    "restore": lambda ds: ds.checkout_version(ds.version_refs()[0]["version"]).restore(),
    "tag": lambda ds: ds.tags.create(uuid.uuid4().hex, ds.version),
    "branch": lambda ds: ds.create_branch(uuid.uuid4().hex).delete("id = 3"),
    "orphan": lambda ds: write_fragments(rows(ds, 0), ds.uri),
    "detach": detach,
    "clean": lambda ds: clean(Path(ds.uri)),
}
# Of the named cases only.
EVENTS = {
    "lose-version-3": lambda ds: Path(ds.uri, f"_versions/{2**64 - 4}.manifest").unlink(),
    "lose-refs": lambda ds: shutil.rmtree(Path(ds.uri, "_refs")),
    "renew": lambda ds: set_times(ds, time.time()),
    "backdate": lambda ds: set_times(ds, 0),
    "older-reader": lambda ds: clean(Path(ds.uri), "11.0"),
    "lose-tag": lambda ds: record(ds).add(tags=[["_refs/tags/lost.json", ds.version]]),
    "tag-again": lambda ds: ds.tags.create("lost", 2),
    "undo-repair": lambda ds: record(ds).add(undone=["job"]),
    "cut-record": lambda ds: os.truncate(Path(ds.uri, record(ds).folder, "record.json"), 20),
    "retire-version-1": retire_version_1,
    "tag-detached": lambda ds: ds.tags.create("detached", detach(ds).version),
    "tag-accented": lambda ds: ds.tags.create("modèle-1", ds.version),
    "branch-accented": lambda ds: ds.create_branch("équipe/ü"),
    "spell-main": spell_main,
    "clock-behind": lambda ds: misdate(ds, -365),
    "clock-ahead": lambda ds: misdate(ds, 365),
    "clone-in-backups": lambda ds: ds.shallow_clone(f"{ds.uri}/_backups/inner", ds.version),
    "clone-inside": lambda ds: ds.shallow_clone(f"{ds.uri}/inner", ds.version),
    "drop-and-return": drop_and_return,
    "late-delete": lambda ds: commit_late(ds, "id = 3"),
    "late-removal": lambda ds: commit_late(ds, "true"),
    "apply-late": apply_late,
    "uncommitted-delete": lambda ds: ds.get_fragments()[0].delete("id = 3"),
    "delete-all": lambda ds: ds.delete("id < 20"),
    "key": lambda ds: ds.update_field_metadata({"id": {"lance-schema:unenforced-primary-key": "true"}}),
}
CASES = [
    "delete append",
    "late-delete append backdate",
    "late-removal append",
    "late-delete apply-late append backdate",
    "late-removal delete-all append",
    "uncommitted-delete compact append",
    "uncommitted-delete compact delete",
    "delete compact append",
    "detach append compact",
    "tag-detached append compact",
    "clone-inside overwrite",
    "clone-in-backups overwrite",
    "tag overwrite branch overwrite overwrite spell-main",
    "tag-accented overwrite branch-accented overwrite overwrite",
    "overwrite clock-behind overwrite clock-behind",
    "overwrite clock-ahead overwrite",
    "overwrite overwrite clock-ahead",
    "uncommitted-delete compact clock-behind append",
    "append older-reader replace clock-behind append compact",
    "overwrite overwrite retire-version-1",
    "append drop-and-return append append",
    "append drop-and-return append undo-repair",
    "patch delete append",
    "patch delete patch widen append",
    "patch compact delete clean append",
    "upsert upsert upsert append append renew",
    "append index branch overwrite lose-version-3",
    "append index branch overwrite lose-refs",
    "orphan backdate append",
    "replace clean append compact",
    "append older-reader replace clean append compact",
    "append older-reader overwrite clean append compact",
    "append " + "append delete widen " * 3,
    "append older-reader widen append compact",
    "widen append compact",
    "tag overwrite append widen append",
    "describe index",
    "upsert upsert lose-tag",
    "upsert upsert lose-tag upsert upsert append",
    "upsert upsert lose-tag upsert tag-again",
    "upsert upsert lose-tag upsert undo-repair",
    "upsert upsert lose-tag upsert cut-record",
    "key append append",
    "key append upsert append",
    "key " + "append " * 10,
]


def rows(ds: lance.LanceDataset, first: int) -> pa.Table:
    return pa.table(dict.fromkeys(ds.schema.names, range(first, first + 20)), ds.schema)


def record(ds: lance.LanceDataset) -> Record:
    return Record(Table(ds.uri, {}).files, "repair")


def set_times(ds: lance.LanceDataset, modified: float) -> None:
    for path in Path(ds.uri).rglob("*"):
        os.utime(path, (modified, modified))


def write(table: Path, steps: list[str]) -> None:
    schema = pa.schema([pa.field("id", pa.int64(), nullable=False), pa.field("value", pa.int64())])
    lance.write_dataset(pa.table({"id": range(40), "value": range(40)}, schema), table, max_rows_per_file=20)
    for step in steps:
        (STEPS | EVENTS)[step](lance.dataset(table))


def clean(table: Path, reader: str = "") -> None:
    marked = (file.name for file in table.glob("_lancemaster/oldest-reader/*"))
    request = {
        "mutation_type": "CLEANUP",
        "dataset_uri": str(table),
        "job_uuid": str(uuid.uuid4()),
        "storage_options": {"local_fsync": "false"},
        "admitted_dataset_version": lance.dataset(table).version,
        "index_name": "",
        "older_than_ms": 0,
        "oldest_reader": next(marked, reader),
    }
    # Lance's own cleanup fails on such a tag, and keeps a version from such a clock.
    is_misread = "accented" in table.name or "clock-ahead" in table.name
    unasked: contextlib.AbstractContextManager[list[str]] = contextlib.nullcontext([])
    with unasked if is_misread else opinion.disputed(table) as disputed:
        result = operations.run(request, Supervisor())
    assert not disputed, (table, disputed)
    assert result["outcome"] in ("done", "nothing_to_do"), (table, result)


def main(command: str, folder: str, random_cases: str = "0") -> None:
    planner.install()
    writers.PATIENCE = writers.POLL = uncommitted.SILENCE = 0
    if command == "clean":
        for table in Path(folder).iterdir():
            clean(table)
        return
    older = ["append", "older-reader"]
    drawn = [older * (seed % 2) + random.Random(seed).choices(list(STEPS), k=8) for seed in range(int(random_cases))]
    for steps in [case.split() for case in CASES] + drawn:
        write(Path(folder, "_".join(steps)), steps)


main(*sys.argv[1:])
