"""Measures LanceDB releases, and generates the table of findings; see docs/reference/older-applications.md."""

from __future__ import annotations

import argparse
import os
import re
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

os.environ |= {"LANCE_LOG": "error", "LANCEDB_LOG": "error", "RUST_BACKTRACE": "0", "AWS_EC2_METADATA_DISABLED": "true"}
os.environ["OPENBLAS_NUM_THREADS"] = "1"  # its idle threads spin
sys.path.insert(0, str(Path(__file__).parents[2] / "worker"))

import lance

import findings
import repairs
from cases import CASES, Case
from client import Client
from engine.lancelib import manifest
from findings import Measured, Results
from release import Release, Wrong


def measure(environment: Path, cases: list[Case], verbose: bool) -> None:
    """Measure some cases again, and keep what is known of the others."""
    name = findings.version(environment.name)
    known = {n: m for n, m in findings.measured().items() if m["pylance"] == lance.__version__}
    results = known[name]["cases"] if name in known else {}
    newer = [m["cases"] for n, m in known.items() if findings.order(n) > findings.order(name)]
    for case in cases:
        results.pop(str(case), None)

    def open_jobs(case: Case) -> list[str]:
        """A finding refuses its case for all older releases, so there only the plain build is still tried."""
        jobs = [job for job in case.jobs if not findings.covered([results, *newer], case, job)]
        if not case.features and case.type and "build" not in jobs:
            return ["build", *jobs]
        return [] if case.minor and "build" not in jobs else jobs

    with tempfile.TemporaryDirectory(prefix="compatibility-") as folder, closing(Client(environment)) as client:
        release = Release(client, Path(folder))
        for case in cases:
            started = time.monotonic()
            pack = [c for c in cases if c.pack == case.pack and str(c) not in results and is_open(c, [results, *newer])]
            features = tuple(dict.fromkeys(feature for member in pack for feature in member.features))
            if len(pack) > 1 and pack[0] == case and release.harmless(Case(case.type, features)):
                results |= {str(member): {} for member in pack}
            if str(case) not in results:
                wanted = open_jobs(case)
                found = release.measure(case, wanted) if wanted else {}
                results[str(case)] = {job: [] for job in case.jobs if job not in wanted} | symptoms(found)
                for job, wrong in found.items() if verbose else ():
                    print(*(f"    {job}: {probe} {error}\n" for probe, error in wrong.items()), sep="", end="")
            outcome = {job: seen for job, seen in results[str(case)].items() if seen}
            print(
                f"{environment.name} {case}: {outcome or 'no finding'} ({time.monotonic() - started:.1f} s)", flush=True
            )
        measured: Measured = {
            "pylance": lance.__version__,
            "lance": release.lance,
            "reader_flags": release.known_flags(manifest.READER_FLAGS),
            "writer_flags": release.known_flags(manifest.WRITER_FLAGS),
            "cases": {str(case): results[str(case)] for case in CASES if str(case) in results},
        }
    findings.write(findings.MEASURED / f"{environment.name}.json", measured)


def is_open(case: Case, known: list[Results]) -> bool:
    return not any(findings.covered(known, case, job) for job in case.jobs)


def symptoms(found: dict[str, Wrong]) -> dict[str, list[str]]:
    return {job: sorted({probe.partition(":")[0] for probe in wrong}) for job, wrong in found.items() if wrong}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("environments", type=Path, nargs="*", help="virtual environments named lancedb-VERSION")
    parser.add_argument("--only", default="", help="a regular expression for names like 'lancedb-0.36.0 BTREE nulls'")
    parser.add_argument("--verbose", action="store_true", help="print each probe that gets worse")
    args = parser.parse_args()
    newest_first = sorted(args.environments, key=lambda e: findings.order(findings.version(e.name)), reverse=True)
    work = {e: [case for case in CASES if re.search(args.only, f"{e.name} {case}")] for e in newest_first}
    scenarios = {(e, case): repairs.selected(e, case, args.only) for e in newest_first for case in repairs.TABLES}
    if work and not any(work.values()) and not any(scenarios.values()):
        parser.error("nothing to run; check --only")
    for environment, cases in work.items():
        if cases:
            measure(environment, cases, args.verbose)
    findings.write(findings.TABLE, findings.table())
    harmful = 0
    for (environment, case), names in scenarios.items():
        if names:
            harmful += repairs.check(environment, case, names)
    if harmful:
        sys.exit(f"{harmful} repairs or undos have failed or done harm")


if __name__ == "__main__":
    main()
