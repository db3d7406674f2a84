"""Keeps the files whose rows a repair has dropped, once somebody has restored them.

internal/lance/recoverable.go predicts the same, without decoding.
"""

from __future__ import annotations

import time
from datetime import datetime

from engine.damage import sandbox
from engine.damage.reading import check_file
from engine.damage.structure import File, inspect, stands_alone
from engine.damage.versions import Roots
from engine.integrity.record import FOLDER, NAME, Record
from engine.message import Message, Reason, lancemaster
from engine.report import some
from engine.safety.liveness import Liveness, stored_units, unit

UNDOABLE = 31 * 86_400  # seconds after a file's return for which the later versions stay too, as an undo reads them


def keep(live: Liveness) -> list[Message]:
    """Keep each such file and the version before its repair, and name them."""
    notices = []
    for path in sorted(path for path in live.files if path.startswith(f"{FOLDER}/") and path.endswith(f"/{NAME}")):
        record = Record(live.table.files, path.split("/")[-2])
        if not (files := returned(live, record)):
            continue
        live.keep_files(files)
        before = min((entry["after"] for entry in record.get("commits") if not entry["branch"]), default=0)
        whole = live.manifests.keys() - live.retired_earlier
        undoable = before in whole and max(arrived(live, file) for file in files) > time.time() - UNDOABLE
        live.keep(version for version in whole if version == before or (undoable and version > before))
        notices.append(notice(files, dict(record.get("dropped"))[files[0]], before if before in whole else 0, undoable))
    return notices


def returned(live: Liveness, record: Record) -> list[str]:
    if record.get("undone") or not record.get("dropped"):
        return []
    current = stored_units(live.table, live.manifests[live.ds.version])
    dropped = [path for path, _ in record.get("dropped") if unit(path) not in current and not path.startswith("tree/")]
    repaired = datetime.fromisoformat(record.content["time"]).timestamp() + 1  # that is rounded down
    with sandbox.used():
        return [path for path in dropped if may_be_whole(live, path, repaired)]


def may_be_whole(live: Liveness, path: str, repaired: float) -> bool:
    """A blob and a data file of the first format cannot be decoded alone, so they count if they have changed."""
    store = live.table.files
    file = File(store.uri, path, "deletion" if path.startswith("_deletions/") else "data")
    if inspect(store, file):
        return False
    if stands_alone(store, path):
        damage = check_file(Roots(live.table), file)
        return not damage or not damage.proven
    return file.kind == "deletion" or arrived(live, path) > repaired


def arrived(live: Liveness, path: str) -> float:
    return live.files[path].arrived if path in live.files else time.time()


def notice(files: list[str], job: int, version: int, undoable: bool) -> Message:
    what = f"kept {some(files, 2)}, whole again, with rows that job {job} has dropped"
    if undoable:
        cure = "delete that to free the versions since, or bring the rows back with"
        return Message(Reason.ROWS_RECOVERABLE, what, cure, lancemaster("undo", str(job)))
    source = f"from version {version}" if version else "with lance.file.LanceFileReader"
    return Message(Reason.ROWS_RECOVERABLE, what, f"read those that you need {source}, and then delete that")
