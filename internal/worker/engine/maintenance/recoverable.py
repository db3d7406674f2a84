"""Keeps the files whose rows a repair has dropped, once somebody has restored them.

internal/lance/liveness/recoverable.go predicts the same, without decoding.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field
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


@dataclass
class Recoverable:
    notices: list[Message] = field(default_factory=list)
    versions: dict[int, Message] = field(default_factory=dict)  # that stay, each with its notice


def keep(live: Liveness) -> Recoverable:
    """Keep each such file and the version before its repair, and name them."""
    found = Recoverable()
    for path in sorted(path for path in live.files if path.startswith(f"{FOLDER}/") and path.endswith(f"/{NAME}")):
        record = Record(live.table.files, path.split("/")[-2])
        if not (files := returned(live, record)):
            continue
        live.keep_files(files)
        before = min((entry["after"] for entry in record.get("commits") if not entry["branch"]), default=0)
        whole = live.manifests.keys() - live.retired_earlier
        undoable = before in whole and max(arrived(live, file) for file in files) > time.time() - UNDOABLE
        versions = [version for version in whole if version == before or (undoable and version > before)]
        live.keep(versions)
        why = notice(files, dict(record.get("dropped"))[files[0]], before if versions else 0, undoable)
        found.notices.append(why)
        found.versions |= dict.fromkeys(versions, why)
    return found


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
    what = f"kept the rows that job {job} has dropped, which are back in {some(files, 2)}"
    if undoable:
        cure = "delete the file to give them up, or return them to the table with"
        return Message(Reason.ROWS_RECOVERABLE, what, cure, lancemaster("undo", str(job)))
    source = f"from version {version}" if version else "with lance.file.LanceFileReader"
    return Message(Reason.ROWS_RECOVERABLE, what, f"read those that you need {source}, and then delete the file")
