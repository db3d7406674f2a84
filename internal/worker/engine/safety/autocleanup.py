"""Keeps our commits from setting off a table's own cleanup (lance.auto_cleanup) where that would do harm.

Lance runs it within every n-th commit, whoever makes it, and pylance has no way to skip it.
"""

from __future__ import annotations

import json
import re
import time
from datetime import datetime, timedelta
from typing import cast

from lance import LanceDataset, LanceOperation

from engine.job import Job
from engine.lancelib import errors, history, manifest, refs
from engine.lancelib.files import Entry
from engine.lancelib.references import MANIFEST
from engine.lancelib.refs import Ref
from engine.message import Reason
from engine.outcome import Refusal
from engine.request import RepairRequest
from engine.safety import links, orphans, units
from engine.safety.plan import Plan, dates

PREFIX = "lance.auto_cleanup."
SECONDS = {"s": 1, "sec": 1, "second": 1, "m": 60, "min": 60, "minute": 60, "h": 3600, "hour": 3600}
SECONDS |= {"d": 86_400, "day": 86_400, "w": 604_800, "week": 604_800, "month": 2_630_016, "year": 31_557_600}
SECONDS |= {"hr": 3600, "wk": 604_800, "M": 2_630_016, "y": 31_557_600, "yr": 31_557_600}
# The writes of an application that is not idle remove a version soon after it has expired, at most this much later.
OVERDUE = timedelta(days=1)
KEEP_ALL = 1  # as keep_since_ms
THINNING = "2days"  # the age from which keep_one applies by default
SWITCH_OFF = "switch its own cleanup off with pylance: dataset.optimize.disable_auto_cleanup()"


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


def due(found: dict[str, str], version: int, commits: int) -> int:
    """Count the next commits up to the last one that cleans up, or return 0 if none of them does."""
    every = interval(found)
    return max(commits - (version + commits) % every, 0) if every else 0


def is_next(ds: LanceDataset) -> bool:
    return bool(due(settings(ds), ds.version, 1))


def settings_after(ds: LanceDataset, operation: LanceOperation.BaseOperation | None) -> dict[str, str]:
    """A restore brings back the settings, too."""
    return settings(ds.checkout_version(operation.version) if isinstance(operation, LanceOperation.Restore) else ds)


def check_files(job: Job, ds: LanceDataset, commits: int, operation: LanceOperation.BaseOperation | None) -> None:
    """Refuse the next commits if one of them would have Lance delete a file that is not proven dead."""
    found = settings_after(ds, operation)
    if not due(found, ds.version, commits):
        return
    tags = [ref for ref in refs.read_all(job.table.files) if ref.kind == "tag"]
    try:
        doomed = candidates(job, ds, least_age(found))
    except (OSError, ValueError) as error:
        misses_tag = errors.says(error, errors.NO_FILE) and not all(tag.name.isascii() for tag in tags)
        if misses_tag or errors.says(error, errors.UNDECODABLE):  # Lance's cleanup stops there as well
            return
        raise
    check_tags(ds, tags, least_age(found))
    if not doomed:
        return
    manifests = {file.path for file in doomed if MANIFEST.fullmatch(file.path)}
    plan = Plan(job, job.table.open(), by_lance=True, only=list(map(manifest.version_of, manifests)))
    links.check(job, plan, doomed)
    dead = plan.dead()
    may_go = manifests.union(file.path for file in (*dead.released, *orphans.expired(plan, dead.unnamed)))
    for file in doomed:
        if file.path not in may_go and job.table.files.contains(file.path):
            raise Refusal(
                Reason.AUTO_CLEANUP,
                f"the next commit would set off the table's own cleanup (lance.auto_cleanup), which deletes "
                f"{file.path}, although a branch, a write or another program may need it",
                SWITCH_OFF,
            )


def candidates(job: Job, ds: LanceDataset, age: timedelta) -> list[Entry]:
    """Ask Lance which files its own cleanup would delete."""
    files = job.table.files.inventory(ds)
    explained = ds.explain_cleanup_old_versions(
        age, error_if_tagged_old_versions=False, include_files=True, max_files=2**31
    )
    found = []
    for candidate in explained.candidate_files:
        parts = candidate.path.split("/")  # from the root of the store
        ends = ("/".join(parts[start:]) for start in range(len(parts)))
        if path := next((end for end in ends if end in files), None):
            found.append(files[path])
    return found


def check_tags(ds: LanceDataset, tags: list[Ref], age: timedelta) -> None:
    """Lance takes "main" in the file of a tag for another branch, and removes that version."""
    expired = time.time() - age.total_seconds()
    for tag in tags:
        if tag.content.get("branch") == refs.MAIN and 0 < history.written(ds, tag.on_main) < expired:
            raise Refusal(
                Reason.AUTO_CLEANUP,
                "the next commit would set off the table's own cleanup (lance.auto_cleanup), which overlooks the tag "
                f"{tag.name} of an older Java client, and removes version {tag.on_main}",
                f'write the tag again with pylance: dataset.tags.update("{tag.name}", {tag.on_main})',
            )


def check(job: Job, ds: LanceDataset, commits: int, operation: LanceOperation.BaseOperation | None) -> None:
    """Refuse the next commits if one of them could remove versions that the table's rule keeps."""
    found = settings_after(ds, operation)
    ahead = due(found, ds.version, commits)
    if not ahead or job.request.keep_since_ms is None:
        return
    age = least_age(found)
    since = job.request.keep_since_ms / 1000
    expired = (datetime.now().astimezone() - age).timestamp()
    idle = history.written(ds, history.last_version(ds, but=history.OURS)) < expired
    # A repair may run beside an untagged clone, and no write would have removed that version from a damaged table.
    repairs = isinstance(job.request, RepairRequest) or job.damaged  # its rebuilds are jobs of their own
    keeps_all = repairs and job.request.keep_since_ms == KEEP_ALL
    until = expired if idle or keeps_all else expired - min(age, OVERDUE).total_seconds()
    versions = ds.versions()
    kept = {ref.on_main for ref in units.roots(job.table)}
    if (retained := number(found.get("retain_versions", "")) - ahead) > 0:
        kept.update(v["version"] for v in versions[-retained:])
    if ahead == 1:  # Lance spares the version that a commit is based on
        kept.add(ds.version)
    stamps = {v["version"]: cast(datetime, v["timestamp"]).timestamp() for v in versions}  # Lance goes by these
    going = [version for version in stamps.keys() - kept if stamps[version] < until]
    committed = dates(job) if going else {}
    if count := sum(since <= committed[version] for version in going if version in committed):
        raise Refusal(
            Reason.AUTO_CLEANUP,
            f"the next commit would set off the table's own cleanup (lance.auto_cleanup), which removes {count:,} "
            "versions that its rule or an open handle still needs",
            SWITCH_OFF,
        )


def duration(text: str) -> timedelta:
    """Read a duration such as "2months 29days". Parts of a second, and what is no duration, count as none."""
    terms = re.findall(r"(\d+(?:\.\d+)?)\s*([a-zA-Z]{2,}?(?=s(?![a-zA-Z]))|[a-zA-Z]+)", text)
    return timedelta(seconds=sum(float(count) * SECONDS.get(unit, 0) for count, unit in terms))
