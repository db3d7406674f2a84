"""Tables with a history, ways to damage them, and the jobs that deal with that."""

from __future__ import annotations

import hashlib
import json
import os
import random
import uuid
from dataclasses import asdict
from pathlib import Path

import lance
import pyarrow as pa

from engine import operations
from engine.lancelib.manifest import ManifestFile
from engine.outcome import Outcome
from engine.protocol import Supervisor

WAYS = {
    "missing": None,
    "empty": lambda _: b"",
    "truncated": lambda old: old[: len(old) // 2],
    "zeroed": lambda old: bytes(len(old)),
    "garbage": lambda old: random.Random(1).randbytes(len(old)),
}


def harm(file: Path, way: str = "zeroed") -> None:
    """Damage a file and keep its time, as a crash does."""
    if change := WAYS[way]:
        written = file.stat().st_mtime_ns
        file.write_bytes(change(file.read_bytes()))
        os.utime(file, ns=(written, written))
    else:
        file.unlink()


def lose(manifest: Path, way: str = "empty") -> None:
    """Damage a manifest, and the transaction from which it could be made again."""
    harm(manifest.parents[1] / "_transactions" / ManifestFile(manifest.read_bytes()).transaction_file, "empty")
    harm(manifest, way)


def rows(start: int, count: int, mark: str = "") -> pa.Table:
    numbers = range(start, start + count)
    vectors = pa.array([[i % 7, i % 11, i % 13, i] for i in numbers], pa.list_(pa.float32(), 4))
    return pa.table({"id": pa.array(numbers, pa.int64()), "text": [f"w{i} {mark}" for i in numbers], "vector": vectors})


def append(uri: str, start: int, count: int = 10) -> lance.LanceDataset:
    return lance.write_dataset(rows(start, count), uri, mode="append")


def plain(uri: str, **options) -> lance.LanceDataset:
    """Write three fragments of 100 rows."""
    return lance.write_dataset(rows(0, 300), uri, max_rows_per_file=100, **options)


def content(uri: str, version: int | None = None) -> list[tuple[int, str]]:
    found = lance.dataset(uri, version).to_table(columns=["id", "text"])
    return sorted(zip(found["id"].to_pylist(), found["text"].to_pylist(), strict=True))


def data_file(uri: str, position: int = -1) -> Path:
    return Path(uri, "data", lance.dataset(uri).get_fragments()[position].data_files()[0].path)


def deletion_file(uri: str, position: int = 0) -> Path:
    return Path(uri, lance.dataset(uri).get_fragments()[position].deletion_file())


def manifests(uri: str) -> list[Path]:
    """List them, the newest first."""
    return sorted(Path(uri, "_versions").glob("*.manifest"))


def index_files(uri: str, name: str) -> list[Path]:
    (index,) = (d for d in lance.dataset(uri).describe_indices() if d.name == name)
    return sorted(Path(uri, "_indices", index.segments[0].uuid).iterdir())


def digests(uri: str) -> dict[str, str]:
    files = (file for file in Path(uri).rglob("*") if file.is_file())
    return {str(file.relative_to(uri)): hashlib.sha256(file.read_bytes()).hexdigest() for file in files}


def job(uri: str, mutation: str, **more) -> dict:
    asked = {"mutation_type": mutation, "dataset_uri": uri, "index_name": "", "admitted_dataset_version": 1}
    return asked | {"job_id": 7, "job_uuid": str(uuid.uuid4()), "invocation_id": "i", "attempt": 1} | more


def run(asked: dict) -> dict:
    return json.loads(json.dumps(operations.run(asked, Supervisor()), default=asdict)) | {"request": asked}


def verify(uri: str, **options) -> dict:
    ended = run(job(uri, "VERIFY", integrity_json=json.dumps(options)))
    assert ended["outcome"] == Outcome.DONE, ended
    return ended["integrity"]


def found(report: dict, *scopes: str) -> list[str]:
    return [finding["file"] for finding in report["findings"] if finding["scope"] in (scopes or ("current", "history"))]


def actions(report: dict) -> list[str]:
    return [step["action"] for step in report["plan"].get("steps", []) if step["action"] != "record"]


def accepted(uri: str, **options) -> dict:
    """Return the repair that a person has confirmed."""
    report = verify(uri, **options)
    options |= {"accept": report["plan"]["id"], "suspects": found(report), "read_share": 0}
    return job(uri, "REPAIR", integrity_json=json.dumps(options))


def repair(uri: str, **options) -> dict:
    """Repair a table, and see that nothing was deleted and no damage is left."""
    before = digests(uri)
    ended = run(accepted(uri, **options))
    assert ended["outcome"] == Outcome.DONE, ended
    assert {digest for path, digest in before.items() if "hint" not in path} <= set(digests(uri).values())
    assert not found(verify(uri, read_share=1))
    return ended


def undo(ended: dict, **more) -> dict:
    asked = ended["request"]
    undone = {"job_id": 7, "mutation": asked["mutation_type"], "uuid": asked["job_uuid"]}
    undone |= {
        "index_name": asked["index_name"],
        "version": ended.get("version"),
        "transaction": ended.get("transaction"),
    }
    return run(job(asked["dataset_uri"], "UNDO", undoes_json=json.dumps(undone), **more))
