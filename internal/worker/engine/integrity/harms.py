"""Finds what an optimize has done to an index whose files are whole."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from engine.damage.structure import CorruptError, Damage, decoding
from engine.damage.versions import Version
from engine.job import Job
from engine.lancelib.descriptions import type_of
from engine.message import TABLE, Message, Reason, lancemaster
from engine.quality.vectors import DEFAULT_TARGET, is_vector
from engine.readback import recall, text
from engine.report import counted

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription


def described(version: Version) -> list[IndexDescription]:
    try:
        with decoding():
            return [index for index in version.ds.describe_indices() if index.fields]
    except CorruptError:  # other checks name the file
        return []


def stale_words(head: Version, index: IndexDescription) -> Damage | None:
    if type_of(index) != "INVERTED" or not (rows := text.stale_rows(head.history.table, head.ds, index)):
        return None
    detail = f"searches find {counted(rows, 'row')} twice, or by words that they no longer have"
    return Damage("corrupt", detail, decoded=True)


def lost_recall(job: Job, head: Version, index: IndexDescription) -> Iterator[Message]:
    """Compare a vector index with the oldest version that has its training. It is no damage: the rows are right."""
    if not is_vector(index):
        return
    trained = min(segment.dataset_version_at_last_update for segment in index.segments)
    then = head.history.at(next((number for number in head.history.whole if number > trained), head.number))
    old = next((one for one in described(then) if one.name == index.name), None) if then else None
    if not then or not old or old.num_rows_indexed >= index.num_rows_indexed:
        return
    before, now = (recall.on_covered_rows(job, version.ds, one) for version, one in ((then, old), (head, index)))
    if short := recall.judged(before, now, target=0, trained=before.value if before else 0):
        what = (
            f"with the rows that were added since version {then.number}, {index.name} has a recall of {short.figures}"
        )
        rebuild = lancemaster("index", "create", TABLE, index.field_names[0], "--name", index.name, "--replace")
        yield Message(Reason.RECALL_LOW, what, "rebuild it with", (*rebuild, "--recall", f"{DEFAULT_TARGET:g}"))
