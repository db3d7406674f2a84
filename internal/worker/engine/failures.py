"""Says what an error means. Lance raises the same few exception types for everything, so its text has to tell."""

from __future__ import annotations

import re

from engine.damage import archive, diagnosis
from engine.lancelib import access, blanks, disk, errors, relative
from engine.lancelib.errors import DENIED, THROTTLED, UNREACHABLE, UNWRITABLE, brief
from engine.lancelib.table import Table
from engine.message import Message, Reason
from engine.outcome import Failure, Outcome
from engine.safety import formats

FILL = "fill it with vectors first"
PROVIDE_DICTIONARY = "copy the application's language models to each worker, and name them in LANCE_LANGUAGE_MODEL_HOME"


def classify(error: BaseException, table: Table, index: str | None, column: str = "") -> Failure:
    """Turn an error into a failure. For the index, see diagnosis.find. `column` is that of a build."""
    if isinstance(error, Failure):
        return error
    if failure := untrainable(error, table, index, column) or told(error, table) or relative.explain(error):
        return failure
    if errors.says(error, errors.NO_DICTIONARY):
        why = f"the worker lacks the dictionary of a full-text index: {brief(error)}"
        return Failure(Outcome.REFUSED, why).then(PROVIDE_DICTIONARY)
    if found := diagnosis.find(table, index, error):
        return Failure(Outcome.REFUSED if found.code == Reason.LANCE_TOO_NEW else Outcome.DAMAGED, found)
    if errors.says(error, errors.NEWER, UNWRITABLE):
        return formats.too_new(brief(error))
    return Failure(Outcome.FAILED, unexplained(error, table), retry=True)


def untrainable(error: BaseException, table: Table, index: str | None, column: str) -> Failure | None:
    """Say what a column has in the place of the vectors that Lance has missed."""
    if not index or not errors.says(error, errors.NO_VECTORS, errors.FEW_VECTORS):
        return None
    try:
        ds = table.open()
        column = column or next((d.field_names[0] for d in ds.describe_indices() if d.name == index), "")
    except (Failure, OSError, ValueError):
        return None
    found = blanks.of(ds, column) if column else None
    if not found:
        return None
    why = f"the column has {'no' if found.are_all else 'too few'} vectors to train on: {found}"
    if blanks.ZEROS in found.kinds:
        why += ", and a vector of zeros has no cosine distance"
    return Failure(Outcome.FAILED, Message(Reason.TOO_FEW_ROWS, why, FILL))


def is_fault_of_lance(error: BaseException, table: Table) -> bool:
    """Say whether neither the store, other writers, damage nor our own code explain an error."""
    if isinstance(error, Failure) or errors.is_conflict(error) or errors.is_our_mistake(error):
        return False
    is_suspect = errors.blames_index(error) and not errors.says(error, errors.NO_FILE)
    return is_suspect and classify(error, table, "").message.code == Reason.FAILED


def unexplained(error: BaseException, table: Table) -> Message:
    """Add the table's version to an error. The master does not retry a job that says the same twice."""
    try:
        return Message(Reason.FAILED, f"{brief(error)} (at version {table.open().version})")
    except BaseException:  # a panic in Lance is no Exception
        return Message(Reason.FAILED, brief(error))


def denied(error: BaseException, table: Table) -> Failure | None:
    text, cause = str(error), brief(error)
    if path := errors.archived_file(error):
        return Failure(Outcome.REFUSED, archive.in_the_way([path]))
    if access.is_vended(table.options) and re.search(errors.EXPIRED, text):
        why = f"the store says that the key which the REST catalog has vended has expired: {cause}"
        cure = "if that happens again, check the clocks of the catalog, the store and the workers"
        return Failure(Outcome.FAILED, Message(Reason.ACCESS_DENIED, why, cure), retry=True)  # with a new key
    return Failure(Outcome.DENIED, f"no permission for {table.uri}: {cause}") if re.search(DENIED, text) else None


def told(error: BaseException, table: Table) -> Failure | None:
    """Return the failure that the text of an error leaves no doubt about."""
    text, cause = str(error), brief(error)
    throttled = re.search(THROTTLED, text)
    if not throttled and (failure := denied(error, table)):
        return failure
    if errors.is_full(text) and not throttled:
        return disk.full(table.uri)
    if throttled or re.search(UNREACHABLE, text):
        state = "throttling requests" if throttled else "unreachable"
        return Failure(Outcome.UNREACHABLE, f"the store of {table.uri} is {state}: {cause}", retry=True)
    if errors.says(error, errors.NO_VECTORS):
        why = f"the column has too few usable vectors to train on: {cause}"
        return Failure(Outcome.FAILED, Message(Reason.TOO_FEW_ROWS, why, FILL))
    if errors.says(error, errors.NAME_TAKEN):
        return Failure(Outcome.FAILED, cause)
    return None


def refused_for_sure(error: BaseException, table: Table) -> bool:
    """Say whether a commit that ended with this error, and that the table does not show, can never land."""
    text = str(error)
    if errors.says(error, errors.RETRIED):  # an earlier request may still be on its way
        return False
    return bool(re.search(f"{DENIED}|{UNWRITABLE}", text) or (errors.is_full(text) and disk.local(table.uri)))
