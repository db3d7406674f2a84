"""Says what an error means. Lance raises the same few exception types for everything, so its text has to tell."""

from __future__ import annotations

import re

from engine import damage
from engine.outcome import DENIED, THROTTLED, UNREACHABLE, Failure, Outcome, brief
from engine.safety import disk
from engine.table import Table

UNWRITABLE = "cannot be written by this version of Lance"


def classify(error: BaseException, table: Table, index: str | None) -> Failure:
    """Turn an error into a failure. For the index, see damage.find."""
    if isinstance(error, Failure):
        return error
    if failure := told(error, table):
        return failure
    if found := damage.find(table, index, error):
        return Failure(Outcome.DAMAGED, found)
    return Failure(Outcome.FAILED, brief(error), retry=True)


def told(error: BaseException, table: Table) -> Failure | None:
    """Return the failure that the text of an error leaves no doubt about."""
    text, cause = str(error), brief(error)
    throttled = re.search(THROTTLED, text)
    if re.search(DENIED, text) and not throttled:
        return Failure(Outcome.DENIED, f"no permission for {table.uri}: {cause}")
    if disk.is_full(text) and not throttled:
        return disk.full(table.uri)
    if throttled or re.search(UNREACHABLE, text):
        state = "throttling requests" if throttled else "unreachable"
        return Failure(Outcome.UNREACHABLE, f"the store of {table.uri} is {state}: {cause}", retry=True)
    if "KMeans cannot train" in text:
        return Failure(Outcome.FAILED, "the column has no vectors to train on: all are null or NaN; fill it first")
    if re.search(f"already exists with different fields|{UNWRITABLE}", text):
        return Failure(Outcome.FAILED, cause)
    return None


def refused_for_sure(error: BaseException, table: Table) -> bool:
    """Say whether a commit that ended with this error, and that the table does not show, can never land."""
    text = str(error)
    if re.search(r"after \d+ retries", text):  # an earlier request may still be on its way
        return False
    return bool(re.search(f"{DENIED}|{UNWRITABLE}", text) or (disk.is_full(text) and disk.local(table.uri)))


def about_storage(error: BaseException) -> bool:
    """Say whether an error comes from files or their store, and not from the arguments of a call."""
    return re.search(rf"{DENIED}|{UNREACHABLE}|{damage.SIGNS}|LanceError\(IO\)", str(error)) is not None
