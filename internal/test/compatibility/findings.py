"""Derives the product's table from what was measured of each release."""

from __future__ import annotations

import functools
import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, TypedDict

from compatibility.cases import CASES, RANGE, SEARCHED, Case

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
Shared = dict[str, list[str]]  # by case, the jobs whose symptoms the application's own call has, too


class Search(TypedDict, total=False):
    """Each figure is a pair: what the release gets, and what the worker's Lance gets from the same index."""

    recall: list[float]
    distance_error: list[float]
    symptoms: list[str]
    shared: bool  # the application's own index has them, too


class Measured(TypedDict):
    pylance: str
    lance: str
    reader_flags: list[int]
    writer_flags: list[int]
    checks_metric: bool  # a query for another metric does not use the index
    cases: Results
    shared: Shared
    fails_after_compaction: list[str]  # the writes that do not retry if one commits first
    searches: dict[str, Search]  # by case


def numbers(version: str) -> list[int]:
    return list(map(int, version.split(".")))


def version(release: str) -> str:
    """A release is called lancedb-VERSION for Python, and node-VERSION or vectordb-VERSION for Node."""
    return release.partition("-")[2]


def is_python(release: str) -> bool:
    return release.startswith("lancedb-")


def rank(release: str, lance: str) -> tuple[list[int], bool]:
    """Order releases by their Lance. Of two with the same, Python's counts as newer, and covers the other."""
    return numbers(lance)[:2], is_python(release)


def measured() -> dict[str, Measured]:
    """Return what is known of each release, the oldest first."""
    found = {path.stem: json.loads(path.read_text()) for path in MEASURED.glob("*.json")}
    return {release: found[release] for release in sorted(found, key=lambda name: rank(name, found[name]["lance"]))}


@functools.cache
def wider(case: Case) -> list[str]:
    return [str(other) for other in CASES if other.includes(case)]


def covered(known: list[Results], case: Case, job: str) -> bool:
    """Say whether this case or a more general one has a finding that holds for every application."""
    return any(results.get(name, {}).get(job, []) not in ([], [RANGE]) for results in known for name in wider(case))


def has_sibling(releases: dict[str, Measured], release: str, lance: str) -> bool:
    """Say whether a release for Node has the Lance of one for Python."""
    siblings = (m for name, m in releases.items() if is_python(name))
    return not is_python(release) and any(numbers(m["lance"])[:2] == numbers(lance)[:2] for m in siblings)


def gaps(releases: dict[str, Measured]) -> Iterator[tuple[str, Case]]:
    """Yield the cases that were not tried, although no finding of this or a newer release refuses them."""
    known = [m["cases"] for m in releases.values()]
    for i, release in enumerate(releases):
        for case in () if has_sibling(releases, release, releases[release]["lance"]) else CASES:
            found = known[i].get(str(case))
            untried = [job for job in case.jobs if found is None or found.get(job) == []]
            if case.minor and covered(known[i:], case, "build"):
                continue
            if not all(covered(known[i:], case, job) for job in untried):
                yield release, case


def table() -> dict[str, Any]:
    releases = measured()
    pylance = {m["pylance"] for m in releases.values()}
    if len(pylance) != 1:
        raise SystemExit(f"the table is not written: measure all releases with one pylance, not {sorted(pylance)}")
    if missing := list(gaps(releases)):
        release, case = missing[0]
        raise SystemExit(f"the table is not written: measure {len(missing)} more cases, such as {release} {case}")
    probed = [found for case in CASES for job in case.jobs for found in findings(releases, case, job)]
    return {
        "pylance": pylance.pop(),
        "releases": [summary(lance, releases) for lance in dict.fromkeys(map(lance_of, releases.values()))],
        "findings": probed + [found for case in SEARCHED for found in search_findings(releases, case)],
    }


def summary(lance: str, releases: dict[str, Measured]) -> dict[str, Any]:
    """Describe one version of Lance by the releases that have it."""
    same = {name: m for name, m in releases.items() if lance_of(m) == lance}
    names = {"lancedb" if is_python(name) else "node": version(name) for name in reversed(same)}
    reader = set.intersection(*(set(m["reader_flags"]) for m in same.values()))
    writer = set.intersection(*(set(m["writer_flags"]) for m in same.values()))
    flags = {"reader": mask(reader), "writer": mask(writer)}
    return names | {
        "lance": lance,
        "flags": flags,
        "checks_metric": all(m["checks_metric"] for m in same.values()),
        "fails_after_compaction": sorted({write for m in same.values() for write in m["fails_after_compaction"]}),
    }


def findings(releases: dict[str, Measured], case: Case, job: str) -> Iterator[dict[str, Any]]:
    """The newest affected release decides what is refused: an application may be on any from its oldest reader on.

    Newer ones in which only distance ranges fail get a finding of their own.
    """
    since = shared_from(releases, case, job)
    only_ranges = False
    for m in reversed(releases.values()):
        symptoms = m["cases"].get(str(case), {}).get(job)
        if not symptoms or (only_ranges and symptoms == [RANGE]):
            continue
        only_ranges = symptoms == [RANGE]
        found = {"job": job, "type": case.type, "features": [*case.features, *["distance_ranges"] * only_ranges]}
        found |= {"up_to": lance_of(m), "symptoms": [WORDS.get(symptom, symptom) for symptom in symptoms]}
        if since and numbers(version(since)) <= numbers(version(lance_of(m))):
            found["shared_from"] = since
        yield found
        if not only_ranges:
            return


def search_findings(releases: dict[str, Measured], case: Case) -> Iterator[dict[str, Any]]:
    """Yield the finding of a build after which some releases get less than a worker would report."""
    tried = [(lance_of(m), m["searches"][str(case)]) for m in releases.values() if str(case) in m.get("searches", {})]
    affected = [(lance, search) for lance, search in reversed(tried) if "symptoms" in search]
    if not affected:
        return
    symptoms = sorted({symptom for _, search in affected for symptom in search["symptoms"]})
    found = {"job": "build", "type": case.type, "features": list(case.features)}
    found |= {"up_to": affected[0][0], "symptoms": symptoms}
    for lance, search in affected:
        if not search.get("shared"):
            break
        found["shared_from"] = lance
    yield found


def shared_from(releases: dict[str, Measured], case: Case, job: str) -> str:
    """Return the oldest Lance from which on the job has only faults that the application's own call has, too."""
    since = ""
    for lance in reversed(dict.fromkeys(map(lance_of, releases.values()))):
        same = [m for m in releases.values() if lance_of(m) == lance]
        tried = [m for m in same if m["cases"].get(str(case), {job: []}).get(job) != []]
        if not tried or any(job in m["cases"][str(case)] and job not in m["shared"].get(str(case), []) for m in tried):
            break
        since = lance
    return since


def lance_of(measured: Measured) -> str:
    return "lance-" + ".".join(measured["lance"].split(".")[:2])


def mask(bits: set[int]) -> int:
    return sum(1 << bit for bit in bits)


def write(path: Path, content: Mapping[str, Any]) -> None:
    """Write one entry a line, so that a diff shows what has changed."""

    def block(value: Any) -> str:
        if isinstance(value, dict) and value:
            return "{\n" + ",\n".join(f"    {json.dumps(k)}: {json.dumps(v)}" for k, v in value.items()) + "\n  }"
        if isinstance(value, list) and value and isinstance(value[0], dict):
            return "[\n" + ",\n".join(f"    {json.dumps(entry)}" for entry in value) + "\n  ]"
        return json.dumps(value)

    path.parent.mkdir(exist_ok=True)
    path.write_text("{\n" + ",\n".join(f'  "{key}": {block(value)}' for key, value in content.items()) + "\n}\n")
