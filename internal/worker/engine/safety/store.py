"""Makes sure that a commit of ours cannot overwrite one of the application.

Lance commits by creating the next manifest only if it does not exist, or else through DynamoDB. A store that ignores
the condition lets both writers win, and the rows of one are lost without an error.
"""

from __future__ import annotations

import contextlib
import re
import time
import uuid

import pyarrow as pa
from lance import LanceOperation, Transaction

from engine.job import Job
from engine.lancelib import access, errors
from engine.lancelib.errors import brief
from engine.lancelib.files import Store, open_store
from engine.lancelib.table import DYNAMODB
from engine.message import Reason
from engine.outcome import Failure, Refusal

FOLDER = "_lancemaster_probe"  # inside the table, since credentials may reach no further
ABANDONED = 3600  # seconds after which a scratch table is that of a killed job


def check(job: Job) -> None:
    """Probe the store before the first write, unless the supervisor knows that it has passed."""
    if needs_probe(job.table.address) and not (job.request.probed or job.probed):
        probe(job.table.uri, job.table.options)
        job.probed = True


def needs_probe(address: str) -> bool:
    return "://" in address and not address.startswith(("file://", DYNAMODB))


def probe(uri: str, options: dict[str, str] | None) -> None:
    """Refuse a store that lets one version of a scratch table be committed twice.

    Lance itself commits, so options, variables and proxies count just as they do for the real table.
    """
    options = (options or {}) | {"client_max_retries": "3"}  # a 501 would be retried for minutes
    files = open_store(f"{uri}/{FOLDER}", options)
    name = f"{int(time.time())}-{uuid.uuid4()}" if may_delete(files) else "kept"
    try:
        if overwrites(f"{uri}/{FOLDER}/{name}", options):
            raise refusal("ignores conditional put (If-None-Match), so a commit could erase one of the application")
    except (OSError, ValueError) as error:
        if not errors.says(error, errors.NO_CONDITIONAL_PUT):
            raise
        why = "does not implement conditional put (If-None-Match), or a storage option turns it off"
        raise refusal(why, f" ({brief(error)})") from error
    finally:
        sweep(files, name)


def refusal(why: str, detail: str = "") -> Failure:
    advice = "use a store that supports it, or commit through DynamoDB with the catalog option ddbTableName"
    return Refusal(Reason.STORE_UNSAFE, f"the table was left alone: its store {why}{detail}", advice)


def overwrites(uri: str, options: dict[str, str]) -> bool:
    """Commit version 2 although it exists, and say whether the store took it."""

    def commit(version: int, role: str, column: str = "first") -> None:
        # Without retries Lance does not look for newer versions before an overwrite, so the store alone decides.
        # With fixed ids, a scratch table that cannot be deleted does not grow.
        empty = LanceOperation.Overwrite(pa.schema({column: pa.int8()}), [])
        tx = Transaction(version - 1, empty, uuid=str(uuid.uuid5(uuid.NAMESPACE_OID, role)))
        access.commit(uri, options, tx, max_retries=0)

    there = open_store(uri, options).under("_versions")
    for version in range(sum(file.endswith(".manifest") for file in there), 2):
        commit(version + 1, f"version-{version}")
    mark = uuid.uuid4().hex
    try:
        commit(2, "late", mark)
    except OSError as error:
        if not errors.says(error, errors.VERSION_TAKEN):
            raise
    return mark in access.dataset(uri, options, 2).schema.names


def may_delete(files: Store) -> bool:
    try:
        files.remove("nothing")
    except (OSError, ValueError) as error:
        return errors.says(error, errors.NO_FILE)
    return True


def sweep(files: Store, own: str) -> None:
    """Remove this scratch table and abandoned ones. What cannot be removed does no harm."""
    with contextlib.suppress(OSError, ValueError):
        for file in files.under(""):
            began = re.match(r"\d+", file)
            if file.startswith(own) or (began and int(began[0]) < time.time() - ABANDONED):
                files.remove(file)
