"""Keeps our commits from setting off a table's own cleanup (lance.auto_cleanup) where that would do harm.

Lance runs it within every n-th commit, whoever makes it, and pylance has no way to skip it.
"""

from __future__ import annotations

import json
import re
from datetime import datetime, timedelta
from typing import cast

import lance
from lance import LanceDataset, LanceOperation

from engine.job import Job
from engine.lancelib import history
from engine.outcome import Reason, Refusal
from engine.safety.branches import spares_branches

PREFIX = "lance.auto_cleanup."
SECONDS = {"s": 1, "sec": 1, "second": 1, "m": 60, "min": 60, "minute": 60, "h": 3600, "hour": 3600}
SECONDS |= {"d": 86_400, "day": 86_400, "w": 604_800, "week": 604_800, "month": 2_630_016, "year": 31_557_600}
# The writes of an application that is not idle remove a version soon after it has expired, at most this much later.
OVERDUE = timedelta(days=1)
THINNING = "2days"  # the age from which keep_one applies by default


def settings(ds: LanceDataset) -> dict[str, str]:
    return {key.removeprefix(PREFIX): value for key, value in ds.config().items() if key.startswith(PREFIX)}


def interval(found: dict[str, str]) -> int | None:
    """Return how many commits lie between two cleanups, or None if Lance makes none."""
    text = found.get("policy_interval", found.get("interval"))
    if text is None:  # disable_auto_cleanup leaves other settings behind
        return None
    return max(number(text), 1)


def number(text: str) -> int:
    return int(text) if text.isdecimal() else 0


def least_age(found: dict[str, str]) -> timedelta:
    """Return the age below which no version is removed."""
    ages = [found["older_than"]] if "older_than" in found else []
    if "keep_one.per_interval" in found:
        ages.append(found.get("keep_one.older_than", THINNING))
    if "policy" in found:
        ages += [rule.get("older_than", "") for rule in json.loads(found["policy"]).get("rules", [])]
    return min(map(duration, ages), default=timedelta(0))


def check_branches(ds: LanceDataset, commits: int) -> None:
    """Refuse any commit if this pylance's cleanup could take the files of a branch."""
    if not commits or not interval(settings(ds)) or not ds.branches.list():
        return
    if not spares_branches(lambda ds: ds.cleanup_old_versions(timedelta(0))):
        raise Refusal(
            Reason.WORKER_OUTDATED,
            f"the table has branches and cleans up within commits (lance.auto_cleanup), and pylance "
            f"{lance.__version__} deleted the files of one in the self-test; install pylance 15.0.0 on this worker",
        )


def check(job: Job, ds: LanceDataset, commits: int, operation: LanceOperation.BaseOperation | None) -> None:
    """Refuse the next commits if one of them could remove versions that the table's rule keeps."""
    found = settings(ds)
    if isinstance(operation, LanceOperation.Restore):  # it brings back the settings, too
        found = settings(ds.checkout_version(operation.version))
    every = interval(found)
    if not every or "keep_since_ms" not in job.request:
        return
    ahead = commits - (ds.version + commits) % every  # the commits up to the last one that cleans up
    if ahead <= 0:
        return
    age = least_age(found)
    since = job.request["keep_since_ms"] / 1000
    expired = (datetime.now().astimezone() - age).timestamp()
    idle = history.written(ds, history.last_version(ds, but=history.OURS)) < expired
    until = expired if idle else expired - min(age, OVERDUE).total_seconds()
    versions = ds.versions()
    kept = {tag["version"] for tag in ds.tags.list().values()}
    kept.update(branch["parent_version"] for branch in ds.branches.list().values() if not branch["parent_branch"])
    if (retained := number(found.get("retain_versions", "")) - ahead) > 0:
        kept.update(v["version"] for v in versions[-retained:])
    if ahead == 1:  # Lance spares the version that a commit is based on
        kept.add(ds.version)
    written = [cast(datetime, v["timestamp"]).timestamp() for v in versions if v["version"] not in kept]
    if count := sum(since <= at < until for at in written):
        raise Refusal(
            Reason.AUTO_CLEANUP,
            f"the next commit would set off the table's own cleanup (lance.auto_cleanup), which removes {count:,} "
            "versions that its rule or an open handle still needs; give it a rule with a shorter --keep-versions and "
            "--fresh-handles, or switch its own cleanup off with pylance: dataset.optimize.disable_auto_cleanup()",
        )


def duration(text: str) -> timedelta:
    """Read a duration such as "2months 29days". An unknown term counts as none, which is the safe side."""
    terms = re.findall(r"(?<![\d.])(\d+)\s*([a-zA-Z]{3,}?(?=s\b)|[a-zA-Z]+)", text)
    return timedelta(seconds=sum(int(count) * SECONDS.get(unit, 0) for count, unit in terms))
