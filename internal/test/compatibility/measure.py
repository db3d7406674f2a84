"""Measures LanceDB releases, and generates the table of findings; see docs/reference/older-applications.md."""

from __future__ import annotations

import argparse
import os
import re
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path

import lance

from compatibility import findings, guards, handles, plans, races, repairs, searches
from compatibility.cases import CASES, VECTOR_SEARCH, Case
from compatibility.findings import Measured, Results, Shared
from compatibility.release import Release, Wrong, is_shared
from engine.lancelib import manifest

UNSUPPORTED = {"no such table", "cannot build it itself"}
PROCESSES = min((os.cpu_count() or 1) + 1, 8)  # one more, since some wait for a release that hangs


class Measurement:
    """Measures some cases of a release again, and keeps what is known of the others."""

    def __init__(self, release: Release, verbose: bool) -> None:
        name = release.name
        self.release = release
        self.verbose = verbose
        known = {n: m for n, m in findings.measured().items() if m["pylance"] == lance.__version__}
        before = known.get(name)
        self.results: Results = dict(before["cases"]) if before else {}
        self.shared = dict(before["shared"]) if before else {}
        self.searches = before.get("searches", {}) if before else {}
        rank = findings.rank(name, release.lance)
        self.newer = [m for n, m in known.items() if findings.rank(n, m["lance"]) > rank]
        self.has_sibling = findings.has_sibling(known, name, release.lance)

    def forget(self, cases: list[Case]) -> None:
        for case in cases:
            self.results.pop(str(case), None)
            self.shared.pop(str(case), None)

    def run(self, cases: list[Case]) -> None:
        for case in cases:
            started = time.monotonic()
            self.try_pack(case, cases)
            if str(case) not in self.results:
                self.try_case(case)
            outcome = {job: seen for job, seen in self.results[str(case)].items() if seen}
            shared = f", shared: {self.shared[str(case)]}" if str(case) in self.shared else ""
            took = time.monotonic() - started
            print(f"{self.release.name} {case}: {outcome or 'no finding'}{shared} ({took:.1f} s)", flush=True)

    def summary(self) -> Measured:
        return {
            "pylance": lance.__version__,
            "lance": self.release.lance,
            "reader_flags": self.release.known_flags(manifest.READER_FLAGS),
            "writer_flags": self.release.known_flags(manifest.WRITER_FLAGS),
            "checks_metric": self.release.checks_metric(),
            "cases": {str(case): self.results[str(case)] for case in CASES if str(case) in self.results},
            "shared": {str(case): self.shared[str(case)] for case in CASES if str(case) in self.shared},
            "fails_after_compaction": races.failing_writes(self.release),
            "searches": self.searches,
        }

    def known(self) -> list[Results]:
        return [self.results, *(m["cases"] for m in self.newer)]

    def try_pack(self, case: Case, cases: list[Case]) -> None:
        pack = [c for c in cases if c.pack == case.pack and str(c) not in self.results and is_open(c, self.known())]
        features = tuple(dict.fromkeys(feature for member in pack for feature in member.features))
        if len(pack) > 1 and pack[0] == case and self.release.harmless(Case(case.type, features)):
            self.results |= {str(member): {} for member in pack}

    def try_case(self, case: Case) -> None:
        wanted = self.open_jobs(case)
        found = self.release.measure(case, wanted) if wanted else {}
        seen = symptoms(found)
        if self.has_sibling:  # what only its API lacks says nothing of its Lance
            seen = {job: [] if UNSUPPORTED.intersection(names) else names for job, names in seen.items()}
        self.results[str(case)] = {job: [] for job in case.jobs if job not in wanted} | seen
        if shared := [job for job, wrong in found.items() if is_shared(wrong)]:
            self.shared[str(case)] = shared
        for job, wrong in found.items() if self.verbose else ():
            print(*(f"    {job}: {probe} {error}\n" for probe, error in wrong.items()), sep="", end="")

    def open_jobs(self, case: Case) -> list[str]:
        """A finding refuses its case for all older releases, so there only the plain build is still tried.

        One that the application's own call shares does not refuse everything, so it is followed further.
        """
        jobs = [job for job in case.jobs if not findings.covered(self.known(), case, job) or self.is_shared(case, job)]
        if not case.features and case.type and "build" not in jobs:
            return ["build", *jobs]
        return [] if case.minor and "build" not in jobs else jobs

    def is_shared(self, case: Case, job: str) -> bool:
        affected = [m for m in self.newer if m["cases"].get(str(case), {}).get(job)]
        return bool(affected) and all(job in m["shared"].get(str(case), []) for m in affected)


def measure(environment: Path, cases: list[Case], verbose: bool) -> None:
    """The findings of a table without indexes hold for every type. The types are independent, and run in parallel."""
    types = list(dict.fromkeys(case.type for case in cases if case.type))
    shares = [[case for case in cases if case.type in types[n::PROCESSES]] for n in range(min(PROCESSES, len(types)))]
    with Release.of(environment) as release, ProcessPoolExecutor(PROCESSES, get_context("spawn")) as pool:
        whole = Measurement(release, verbose)
        earlier = dict(whole.results)
        whole.forget(cases)
        whole.run([case for case in cases if not case.type])
        parts = [pool.submit(measure_share, environment, share, dict(whole.results), verbose) for share in shares]
        for part in parts:
            results, shared = part.result()
            whole.results |= results
            whole.shared |= shared
        keep_missed_rows(earlier, whole.results)
        findings.write(findings.MEASURED / f"{environment.name}.json", whole.summary())


def measure_share(environment: Path, cases: list[Case], known: Results, verbose: bool) -> tuple[Results, Shared]:
    with Release.of(environment) as release:
        part = Measurement(release, verbose)
        part.results = known
        part.shared = {}
        part.run(cases)
        return part.results, part.shared


def keep_missed_rows(earlier: Results, results: Results) -> None:
    """Keep the findings of missed rows: they depend on the training, so one run without them proves nothing."""
    for case, jobs in earlier.items():
        for job, seen in jobs.items():
            if VECTOR_SEARCH in seen:
                results[case].setdefault(job, seen)


def age(environment: Path) -> tuple[bool, list[int]]:
    return findings.is_python(environment.name), findings.numbers(findings.version(environment.name))


def is_open(case: Case, known: list[Results]) -> bool:
    return not any(findings.covered(known, case, job) for job in case.jobs)


def symptoms(found: dict[str, Wrong]) -> dict[str, list[str]]:
    return {job: sorted({probe.partition(":")[0] for probe in wrong}) for job, wrong in found.items() if wrong}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("environments", type=Path, nargs="*", help="folders named like lancedb-0.30.0 or node-0.15.0")
    parser.add_argument("--identify", type=Path, nargs="*", default=[], help="releases for which no case is run")
    parser.add_argument("--only", default="", help="a regular expression for names like 'lancedb-0.36.0 BTREE nulls'")
    parser.add_argument("--verbose", action="store_true", help="print each probe that gets worse")
    args = parser.parse_args()
    newest_first = sorted(args.environments, key=age, reverse=True)
    work = {e: [case for case in CASES if re.search(args.only, f"{e.name} {case}")] for e in newest_first}
    pythons = [e for e in newest_first if findings.is_python(e.name)]
    scenarios = {(e, case): repairs.selected(e, case, args.only) for e in pythons for case in repairs.TABLES}
    identified = [e for e in args.identify if re.search(args.only, e.name)]
    guarded = {e: cases for e in newest_first if (cases := guards.selected(e, args.only))}
    searched = {e: cases for e in newest_first if (cases := searches.selected(e, args.only))}
    held = [e for e in newest_first if handles.is_selected(e, args.only)]
    logging = [e for e in [*newest_first, *args.identify] if plans.is_selected(e, args.only)]
    raced = [e for e in [*newest_first, *args.identify] if races.is_selected(e, args.only)]
    if work and not any([*work.values(), *scenarios.values(), identified, guarded, searched, held, logging, raced]):
        parser.error("nothing to run; check --only")
    for environment, cases in work.items():
        if cases:
            measure(environment, cases, args.verbose)
        # A finding that is gone uncovers cases which it had ruled out.
        if uncovered := [case for name, case in findings.gaps(findings.measured()) if name == environment.name]:
            measure(environment, uncovered, args.verbose)
    for environment in dict.fromkeys([*identified, *(e for e in raced if not work.get(e))]):
        measure(environment, [], args.verbose)
    for environment, cases in searched.items():
        searches.measure(environment, cases)
    findings.write(findings.TABLE, findings.table())
    with ProcessPoolExecutor(PROCESSES, get_context("spawn")) as pool:
        checks = [pool.submit(guards.check, environment, cases) for environment, cases in guarded.items()]
        checks += [pool.submit(repairs.check, *table, names) for table, names in scenarios.items() if names]
        checks += [pool.submit(handles.check, environment) for environment in held]
        checks += [pool.submit(races.check, environment) for environment in raced]
        harmful = sum(check.result() for check in checks)
    if wrong := plans.measure(logging):
        sys.exit(f"the plan reader has {wrong} faults")
    if harmful:
        sys.exit(f"{harmful} guarded jobs have failed or done harm")


if __name__ == "__main__":
    main()
