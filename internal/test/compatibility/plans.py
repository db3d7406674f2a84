"""Checks the plan reader on each release's log. A wrong fact or a leaked value fails; a missing table is recorded."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from compatibility import findings
from compatibility.queries import FAILED, FOLDER, send
from robustness.client import Client

HERE = Path(__file__).parent
RESULTS = HERE / "plans.json"
SAMPLES = HERE.parents[1] / "lance/planlog/testdata"
Query = dict[str, Any]


def shape(kind: str, limit: int, *conditions: str, **others: object) -> Query:
    return {"kind": kind, "limit": limit, "conditions": list(conditions), "postfilter": False, "range": False} | others


SEARCH = shape("search", 5)
UPSERT = shape("upsert", 0)
EXPECTED = {
    "search": [SEARCH],
    "prefilter": [shape("search", 5, "n range", "tenant equals")],
    "indexed prefilter": [shape("search", 5, "tenant equals")],
    "postfilter": [shape("search", 5, "value equals", postfilter=True)],
    "refine": [SEARCH],
    "range": [shape("search", 5, range=True)],
    "batch": [SEARCH],
    "multivector": [SEARCH],
    "lookup": [shape("lookup", 2, "id equals")],
    "pattern": [shape("lookup", 2, "n other", "tenant other", "value prefix")],
    "count": [shape("count", 0, "tenant equals")],
    "delete": [shape("delete", 0, "id equals")],
    "update": [shape("lookup", 0, "id equals")],
    "text": [shape("text", 3, "tenant equals")],
    "hybrid": [SEARCH, shape("text", 5)],
}


def is_selected(environment: Path, only: str) -> bool:
    return re.search(only, f"{environment.name} plans") is not None


def read(*arguments: str, logs: dict[str, str] | None = None) -> Any:
    """Call the reader, which is written in Go."""
    command = [os.environ.get("GO", "go"), "run", "./readplans", *arguments]
    return json.loads(
        subprocess.run(command, cwd=HERE, input=json.dumps(logs), stdout=subprocess.PIPE, text=True, check=True).stdout
    )


def logged(environment: Path) -> str:
    """Run the application, and return its log as if its folder were /srv."""
    with tempfile.TemporaryDirectory(prefix="compatibility-") as temporary:
        folder = Path(temporary).resolve()
        with Client.of(environment, log=folder / "log", **read("environment")) as client:
            send(client, folder)
        return client.log.read_text().replace(str(folder).lstrip("/"), "srv")


def faults(stage: str, call: str, queries: list[Query]) -> list[str]:
    found = []
    expected = EXPECTED.get(call, [UPSERT] if call == "upsert" else [])  # not each release logs that
    for query in queries:
        conditions = [f"{c['column']} {c['operator']}" for c in query.get("conditions", [])]
        seen = shape(query["kind"], query["max_limit"], *conditions) | {
            key: query[key] for key in ("postfilter", "range") if key in query
        }
        table = f"srv/{FOLDER}/{'pages' if call == 'multivector' else 'items'}.lance"
        is_search = query["kind"] == "search"
        has_index = stage != "no index"
        indexed = [name for name in ("id", "tenant") if has_index and f"{name} equals" in conditions]
        checks = {
            "shape": seen in expected,
            "table": query["table"] in ("", table),
            "metric": not is_search or query.get("metric", "cosine" if has_index else "") == "cosine",
            "vector column": not is_search or "vector" in query.get("read", ["vector"] if has_index else []),
            "vector index": bool(query.get("index")) == (is_search and has_index),
            "upsert": query["kind"] != "upsert" or (query["key"], query.get("partial")) == (["id"], None),
            "scalar indexes": query.get("indexed", []) == indexed,
        }
        found += [f"{stage}, {call}: wrong {name} in {query}" for name, is_right in checks.items() if not is_right]
    return found


def check(environment: Path) -> tuple[dict[str, Any], list[str]]:
    """Return what the log lacks, and the reader's faults."""
    parts = re.split(r"(?m)^call: (.*)\n", logged(environment))
    logs = {name: log for name, log in zip(parts[1::2], parts[2::2], strict=True)}
    results = read(logs=logs)
    if not any("Executing plan" in log for log in logs.values()):
        return {"logs": False}, []
    wrong = []
    without_table = set()
    for name, result in results.items():
        stage, call = name.split(", ")
        queries = result["queries"]
        tableless = sum(query["count"] for query in queries if not query["table"])
        if re.search("secret|Exec|DEBUG", result["rest"] + json.dumps(queries)):
            wrong.append(f"{name}: a plan has leaked: {result}")
        if FAILED in logs[name]:
            wrong += [f"{name}: it fails"] if call in ("search", "lookup") else []
            continue
        wrong += faults(stage, call, queries)
        if result["stats"]["unreadable"] > tableless:
            wrong.append(f"{name}: unreadable")
        elif len({query["kind"] for query in queries}) < len(EXPECTED.get(call, [])):
            wrong.append(f"{name}: ignored")
        if tableless:
            without_table.add(call)
    return {"logs": True, "tableless": sorted(without_table)}, wrong


def measure(environments: list[Path]) -> int:
    """Check some releases, keep what is known of the others, and return the number of faults."""
    known = json.loads(RESULTS.read_text())
    count = 0
    for environment in environments:
        known[environment.name], wrong = check(environment)
        print(
            f"{environment.name} plans: {'WRONG' if wrong else known[environment.name]}",
            *wrong,
            sep="\n    ",
            flush=True,
        )
        count += len(wrong)
    names = sorted(known, key=lambda name: (name.partition("-")[0], findings.numbers(findings.version(name))))
    RESULTS.write_text("{\n" + ",\n".join(f'  "{name}": {json.dumps(known[name])}' for name in names) + "\n}\n")
    return count


if __name__ == "__main__":
    # Writes the samples of the reader's own tests: python -m compatibility.plans bin/twins/lancedb-0.42.1
    for argument in map(Path, sys.argv[1:]):
        lines = re.findall(r"(?m)^(?:call: .*|    .*|.* Executing plan:)\n", logged(argument))
        (SAMPLES / f"{argument.name}.log").write_text("".join(lines))
