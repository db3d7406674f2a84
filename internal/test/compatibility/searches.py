"""Compares the recall and the scores that a release gets from an index with those that a worker would report.

The vectors of the other probes lie in tight groups, which any search finds. These have none, so that a release which
searches in another way than the worker's Lance gets other rows.
"""

from __future__ import annotations

import re
import statistics
from pathlib import Path
from typing import Any

import lance
import numpy as np
import pyarrow as pa

from compatibility import findings, jobs
from compatibility.cases import DISTANCE, SEARCHED, VECTOR_SEARCH, Case
from compatibility.findings import Search
from compatibility.release import Release
from engine.quality import scores, vectors
from engine.quality.query import K, Query
from engine.request import decode
from engine.safety.compatibility import RECALL
from robustness import Failed
from robustness.client import Handle

ROWS, DIMENSION, QUERIES = 400, 16, 6
ROW_TOKENS, QUERY_TOKENS = 8, 4  # vectors in a multivector
BEAM = 200  # the engine knows what the default of each release costs
# By so much a release may be worse than the worker's Lance on the same index.
RECALL_MARGIN, ERROR_MARGIN = 0.15, 0.25

Hits = dict[int, float]  # distances by key


def drawn(column: str, count: int, tokens: int) -> np.ndarray:
    random = np.random.default_rng(count)
    if column == "uint8":
        return random.integers(256, size=(count, DIMENSION), dtype="uint8")
    if column == "multivector":
        return random.normal(size=(count, tokens, DIMENSION)).astype("float32")
    return random.normal(size=(count, DIMENSION)).astype(column)


def rows(column: str) -> pa.Table:
    values = pa.FixedSizeListArray.from_arrays(pa.array(drawn(column, ROWS, ROW_TOKENS).ravel()), DIMENSION)
    if column == "multivector":
        values = pa.ListArray.from_arrays(range(0, len(values) + 1, ROW_TOKENS), values)
    return pa.table({"id": range(ROWS), "vector": values})


def graded(answers: list[Hits], scans: list[Hits]) -> tuple[float, float]:
    """Return the recall, with ties as hits, and the mean error of a distance as a share of the tenth exact one."""
    found = 0
    errors = []
    for hits, exact in zip(answers, scans, strict=True):
        radius = sorted(exact.values())[K - 1]
        found += sum(exact[key] <= radius for key in hits)
        errors += [abs((distance - exact[key]) / radius) for key, distance in hits.items()]
    return round(found / (K * len(scans)), 2), round(statistics.fmean(errors or [0]), 2)


class Column:
    """A table with one kind of vectors, and the exact distances of all rows as each side computes them."""

    def __init__(self, release: Release, case: Case) -> None:
        self.release = release
        self.metric = case.parameters["metric"]
        self.queries = drawn(case.column, QUERIES, QUERY_TOKENS).tolist()
        self.plain = release.place()
        release.client.call("create", self.plain, rows=rows(case.column))
        self.scans = self.ask(self.plain, case, ROWS)
        self.own_scans = [self.scan(vector) for vector in self.queries]

    def scan(self, vector: list[Any]) -> Hits:
        nearest = {"column": "vector", "q": vector, "k": ROWS, "metric": self.metric}
        return hits_of(lance.dataset(self.plain).to_table(["id", "_distance"], nearest=nearest))

    def ask(self, table: Path, case: Case, limit: int = K) -> list[Hits]:
        def search(handle: Handle, _: Case) -> list[Hits]:
            options = {"column": "vector", "select": ["id"], "distance_type": self.metric, "ef": BEAM}
            return [hits_of(handle.search(near=vector, limit=limit, **options)) for vector in self.queries]

        return self.release.use(search, table, case)

    def reported(self, table: Path) -> tuple[float, float]:
        """Search as the engine does for this release. In one fragment, a row's id is its key."""
        ds = lance.dataset(table)
        (index,) = ds.describe_indices()
        request = decode(jobs.request(table, "CHECK", self.release.lance))
        space = vectors.space_of(request, ds, index)
        factor = scores.correction(request, space, index)
        answers = [space.search(Query(vector), {"ef": BEAM}).hits for vector in self.queries]
        return graded([{row: factor * distance for row, distance in hits} for hits in answers], self.own_scans)

    def measure(self, case: Case) -> Search:
        ours = self.release.copy(self.plain)
        jobs.index(ours, tuned(case.type, case))
        reported = self.reported(ours)
        try:
            got = graded(self.ask(ours, case), self.scans)
        except Failed:
            return {"symptoms": [VECTOR_SEARCH]}
        found: Search = {"recall": [got[0], reported[0]], "distance_error": [got[1], reported[1]]}
        if seen := symptoms(got, reported):
            found |= {"symptoms": seen, "shared": set(seen) <= set(self.own_symptoms(case, reported))}
        return found

    def own_symptoms(self, case: Case, reported: tuple[float, float]) -> list[str]:
        """Return those of the application's own index: of this type, or else of the one that every release has."""
        for kind in (case.type, "IVF_PQ"):
            if own := self.release.own_index(tuned(kind, case), self.plain):
                return symptoms(graded(self.ask(own, case), self.scans), reported)
        return []


def tuned(kind: str, case: Case) -> Case:
    """Choose codes that are fine enough to show a loss, and a graph that is fast to build."""
    more = ["num_sub_vectors=8"] * kind.endswith("PQ") + ["ef_construction=40"] * ("HNSW" in kind)
    return Case(kind, (*case.features, *more))


def hits_of(found: pa.Table) -> Hits:
    return dict(zip(found["id"].to_pylist(), found["_distance"].to_pylist(), strict=True))


def symptoms(got: tuple[float, float], reported: tuple[float, float]) -> list[str]:
    worse = {DISTANCE: got[1] > reported[1] + ERROR_MARGIN, RECALL: got[0] < reported[0] - RECALL_MARGIN}
    return [symptom for symptom, shows in worse.items() if shows]


def selected(environment: Path, only: str) -> list[Case]:
    return [case for case in SEARCHED if re.search(only, f"{environment.name} searches {case}")]


def measure(environment: Path, cases: list[Case]) -> None:
    """Measure those whose build no other finding refuses, and keep what is known of the rest."""
    releases = findings.measured()
    names = list(releases)
    known = [releases[name]["cases"] for name in names[names.index(environment.name) :]]
    measured = releases[environment.name]
    results = measured.get("searches", {})
    columns: dict[str, Column] = {}
    with Release.of(environment) as release:
        for case in cases:
            results.pop(str(case), None)
            if findings.covered(known, case, "build"):
                continue
            try:
                columns[case.column] = columns.get(case.column) or Column(release, case)
            except Failed as failure:  # no index can make that worse
                print(f"{release.name} searches {case}: not even without an index: {str(failure)[:200]}", flush=True)
                continue
            results[str(case)] = columns[case.column].measure(case)
            print(f"{release.name} searches {case}: {results[str(case)]}", flush=True)
    measured["searches"] = {str(case): results[str(case)] for case in SEARCHED if str(case) in results}
    findings.write(findings.MEASURED / f"{environment.name}.json", measured)
