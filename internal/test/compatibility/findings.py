"""Derives the product's table from what was measured of each release."""

from __future__ import annotations

import functools
import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, TypedDict

from cases import CASES, Case

MEASURED = Path(__file__).with_name("measured")
TABLE = Path(__file__).parents[2] / "job/readers/compatibility.json"

# For users, where a case could not be tried to its end.
WORDS = {
    "no such table": "it does not support such a table",
    "cannot build it itself": "it does not support such an index",
    "the job fails": "the job fails on its files",
}

# By case and job, the symptoms. A job that did no harm is missing, and one that was not tried has an empty list.
Results = dict[str, dict[str, list[str]]]


class Measured(TypedDict):
    pylance: str
    lance: str
    reader_flags: list[int]
    writer_flags: list[int]
    cases: Results


def version(name: str) -> str:
    return name.removeprefix("lancedb-")


def order(release: str) -> list[int]:
    return list(map(int, release.split(".")))


def measured() -> dict[str, Measured]:
    """Return what is known of each release, the oldest first."""
    found = {version(path.stem): json.loads(path.read_text()) for path in MEASURED.glob("lancedb-*.json")}
    return {release: found[release] for release in sorted(found, key=order)}


@functools.cache
def wider(case: Case) -> list[str]:
    return [str(other) for other in CASES if other.includes(case)]


def covered(known: list[Results], case: Case, job: str) -> bool:
    """Say whether this case or a more general one has a finding."""
    return any(results.get(name, {}).get(job) for results in known for name in wider(case))


def gaps(releases: dict[str, Measured]) -> Iterator[str]:
    """Yield the cases that were not tried, although no finding of this or a newer release refuses them."""
    known = [m["cases"] for m in releases.values()]
    for i, release in enumerate(releases):
        for case in CASES:
            found = known[i].get(str(case))
            untried = [job for job in case.jobs if found is None or found.get(job) == []]
            if case.minor and covered(known[i:], case, "build"):
                continue
            if not all(covered(known[i:], case, job) for job in untried):
                yield f"lancedb-{release} {case}"


def table() -> dict[str, Any]:
    releases = measured()
    pylance = {m["pylance"] for m in releases.values()}
    if len(pylance) != 1:
        raise SystemExit(f"the table is not written: measure all releases with one pylance, not {sorted(pylance)}")
    if missing := list(gaps(releases)):
        raise SystemExit(f"the table is not written: measure {len(missing)} more cases, such as {missing[0]}")
    return {
        "pylance": pylance.pop(),
        "releases": [summary(name, m) for name, m in releases.items()],
        "findings": [found for case in CASES for job in case.jobs if (found := finding(releases, case, job))],
    }


def summary(name: str, m: Measured) -> dict[str, Any]:
    flags = {"reader": mask(m["reader_flags"]), "writer": mask(m["writer_flags"])}
    return {"lancedb": name, "lance": lance_of(m), "flags": flags}


def finding(releases: dict[str, Measured], case: Case, job: str) -> dict[str, Any] | None:
    """The newest affected release decides what is refused: an application may be on any from its oldest reader on."""
    affected = [m for m in releases.values() if m["cases"].get(str(case), {}).get(job)]
    if not affected:
        return None
    symptoms = affected[-1]["cases"][str(case)][job]
    seen = {"up_to": lance_of(affected[-1]), "symptoms": [WORDS.get(symptom, symptom) for symptom in symptoms]}
    return {"job": job, "type": case.type, "features": case.features} | seen


def lance_of(measured: Measured) -> str:
    return "lance-" + ".".join(measured["lance"].split(".")[:2])


def mask(bits: list[int]) -> int:
    return sum(1 << bit for bit in bits)


def write(path: Path, content: Mapping[str, Any]) -> None:
    """Write one entry a line, so that a diff shows what has changed."""

    def block(value: Any) -> str:
        if isinstance(value, dict):
            return "{\n" + ",\n".join(f"    {json.dumps(k)}: {json.dumps(v)}" for k, v in value.items()) + "\n  }"
        if isinstance(value, list) and value and isinstance(value[0], dict):
            return "[\n" + ",\n".join(f"    {json.dumps(entry)}" for entry in value) + "\n  ]"
        return json.dumps(value)

    path.parent.mkdir(exist_ok=True)
    path.write_text("{\n" + ",\n".join(f'  "{key}": {block(value)}' for key, value in content.items()) + "\n}\n")
