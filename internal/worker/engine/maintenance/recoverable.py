"""Finds the files whose rows a repair has dropped, and that somebody has restored. The plan then keeps them."""

from __future__ import annotations

import time
from dataclasses import dataclass, field

from engine.damage import sandbox
from engine.damage.reading import check_file
from engine.damage.structure import File, inspect, stands_alone
from engine.damage.versions import Roots
from engine.message import Message, Reason, lancemaster
from engine.report import some
from engine.safety.plan import Plan


@dataclass
class Recoverable:
    notices: list[Message] = field(default_factory=list)
    versions: dict[int, Message] = field(default_factory=dict)  # that stay, each with its notice
    files: dict[str, Message] = field(default_factory=dict)  # likewise


def keep(plan: Plan) -> Recoverable:
    """Keep each such file and the version before its repair, and name them."""
    found = Recoverable()
    if not plan.dropped:
        return found
    with sandbox.used():
        whole = [path for path, repaired in plan.dropped.items() if may_be_whole(plan, path, repaired)]
    for one in plan.ask("returned", paths=whole).get("recoveries", ()):
        why = notice(one["files"], one["job"], one["before"], one["undoable"])
        found.notices.append(why)
        found.files |= dict.fromkeys(one["files"], why)
        found.versions |= dict.fromkeys(one["versions"], why)
    return found


def may_be_whole(plan: Plan, path: str, repaired: float) -> bool:
    """A blob and a data file of the first format cannot be decoded alone, so they count if they have changed."""
    store = plan.table.files
    file = File(store.uri, path, "deletion" if path.startswith("_deletions/") else "data")
    if inspect(store, file):
        return False
    if stands_alone(store, path):
        damage = check_file(Roots(plan.table), file)
        return not damage or not damage.proven
    return file.kind == "deletion" or arrived(plan, path) > repaired + 1  # that time is rounded down


def arrived(plan: Plan, path: str) -> float:
    return plan.files[path].arrived if path in plan.files else time.time()


def notice(files: list[str], job: int, version: int, undoable: bool) -> Message:
    what = f"kept the rows that job {job} has dropped, which are back in {some(files, 2)}"
    if undoable:
        cure = "delete the file to give them up, or return them to the table with"
        return Message(Reason.ROWS_RECOVERABLE, what, cure, lancemaster("undo", str(job)))
    source = f"from version {version}" if version else "with lance.file.LanceFileReader"
    return Message(Reason.ROWS_RECOVERABLE, what, f"read those that you need {source}, and then delete the file")
