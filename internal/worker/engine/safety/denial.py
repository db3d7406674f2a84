"""Finds out why a store has denied something to a vended key."""

from __future__ import annotations

from collections.abc import Callable

from engine.lancelib import access, errors
from engine.lancelib.table import Table
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome
from engine.safety.store import FOLDER

TRIAL = f"{FOLDER}/key"
LET_WRITE = "let the identity with which the masters sign in to the REST catalog write this table"


def explain(failure: Failure, table: Table, *, writes: bool) -> Failure:
    """Add the cause to a denial, as far as trials with the key show it. Only a job that writes tries to."""
    if failure.outcome != Outcome.DENIED or not access.is_vended(table.options):
        return failure
    detail = failure.message.detail
    if is_denied(lambda: table.files.under("_versions")):
        why = f"the store no longer takes the key that the REST catalog has vended, so it may be revoked: {detail}"
        cure = "check the masters' key for the REST catalog, and that the store takes vended keys from this worker"
        return Failure(Outcome.FAILED, Message(Reason.ACCESS_DENIED, why, cure), retry=True)  # with a new key
    if writes and is_denied(lambda: table.files.write(TRIAL, b"key")):
        return Failure(Outcome.DENIED, f"the REST catalog vends a read-only key for {table.uri}").then(LET_WRITE)
    if writes and is_denied(lambda: table.files.remove(TRIAL)):
        why = f"the REST catalog vends a key that may not delete in {table.uri}"
        return Failure(Outcome.DENIED, why).then("let the role with which it vends keys delete")
    why = f"a vended key reaches only the table's own folder: {detail}"
    return Failure(Outcome.DENIED, why).then("for a clone or a backup, give the catalog a key that reaches both places")


def is_denied(trial: Callable[[], object]) -> bool:
    try:
        trial()
    except (OSError, RuntimeError, ValueError) as error:
        return errors.says(error, errors.DENIED, errors.EXPIRED)
    return False
