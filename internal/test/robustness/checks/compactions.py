"""A compaction does not lose to writes that only delete and add rows, and one that loses leaves nothing behind."""

import re

from robustness import require
from robustness.model import Result
from robustness.table import RETRIES_DELETES, Table

DELETIONS = re.compile(r"(held )?(append|delete|delete-keys|update|upsert) ")
CARRIED = "carried deletes"
ROWS_OF = b"lancemaster.rows_of"  # the property of a transaction that has done so
POSTPONED = "somebody is preparing a commit"


def checked(table: Table) -> Result:
    """Compact, and check the files that the job has added."""
    before = set(table.files())
    newest = table.newest()
    result = table.driver.maintain(table, "compact")
    if table.model.incident:
        return result
    numbers = [number for number in table.manifests() if number > newest]
    transactions = table.transactions_of(numbers)
    if any(ROWS_OF in (table.path / file).read_bytes() for file in transactions):
        table.outcomes.append(CARRIED)
    if "kill" not in table.raced:
        named = {*table.manifests().values(), *transactions}.union(*map(table.files_of, numbers))
        added = set(table.files()).difference(before, *(race.files for race in table.races))
        left = sorted(file for file in added if owner(file) not in named)
        require(not left, "a compaction leaves files that no version has", left)
        require(not result.get("figures", {}).get("bytes_wasted"), "deleted files count against the space budget")
    return result


def owner(file: str) -> str:
    """Return the data file of a blob, or else the file itself."""
    return re.sub(r"/[^/]*\.blob$", ".lance", file)


def landed(table: Table, result: Result) -> None:
    codes = {notice["code"] for notice in result.get("notices") or []}
    if table.model.incident or not table.raced or (result["outcome"] != "conflict" and "TABLE_BUSY" not in codes):
        return
    table.outcomes.append("compaction gave way")
    only_deletions = all(DELETIONS.match(race.line) for race in table.races if race.count <= 0)
    postponed = POSTPONED in result["message"] and may_have_leftovers(table)
    excused = not only_deletions or postponed or table.release < RETRIES_DELETES
    require(excused, "a compaction loses to deletions", result["message"])


def may_have_leftovers(table: Table) -> bool:
    """Say whether the history can have left data files that look like those of a commit in preparation."""
    return bool(table.model.originals or {"held write failed", "kill during a job"}.intersection(table.outcomes))
