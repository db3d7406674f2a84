"""Reports and applies the deletes that a compaction has overtaken; see lancelib/late.py and trail.py.

Rows that are deleted need nothing, so no delete is applied twice. A mark tells a cleanup that the evidence may go.
"""

from __future__ import annotations

import contextlib
import tempfile
import uuid
from pathlib import Path

import numpy as np
from lance.commit import CommitConflictError

from engine import commit
from engine.commit import Change, Race
from engine.damage.reading import blob_columns
from engine.damage.structure import File
from engine.damage.versions import History, Version
from engine.integrity import takeback, tested, trail, twins
from engine.integrity.record import Record
from engine.integrity.steps import Step
from engine.integrity.survey import Survey
from engine.integrity.swap import Swap
from engine.integrity.trail import Places, Trail
from engine.integrity.undo_index import refused
from engine.lancelib import deletions, errors, late, manifest, protobuf, recommit, successors
from engine.lancelib.derived import ObstacleError
from engine.lancelib.late import APPLIED, GIVEN_UP, Delete
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.private import encoded_bitmap
from engine.lancelib.protobuf import delimited
from engine.lancelib.sources import rows_in
from engine.lancelib.successors import Successor
from engine.lancelib.transactions import Operation, derive
from engine.message import TABLE, Message, Reason, Severity, lancemaster, note
from engine.outcome import Failure, Outcome
from engine.report import Finding, counted, some
from engine.safety.discard import discard

OWN, ALL = "own", "all"  # whose compactions a rule's job answers for
PREDICATE = b"false"  # the rows are known by their places


class LateDeletes:
    """The part of a plan that is about them."""

    def __init__(self, survey: Survey) -> None:
        self._survey = survey
        self._history = survey.histories[0]
        self._only = survey.options.late_deletes
        self.open: list[Trail] = []  # that need a step
        self.notes: list[Message] = []
        self._settled: list[Delete] = []  # none of their rows is left
        if given_up := [str(one.version) for one in survey.late if self._has_mark(one, GIVEN_UP)]:
            what = f"the late delete of version {some(given_up)} was given up, so its rows may still be in the table"
            self.notes.append(note(Reason.NOT_CHECKED, what))
        deletes = [one for one in survey.late if not self._has_mark(one, GIVEN_UP)]
        if deletes and any(survey.uses[file].current and file.kind != "tag" for file in survey.damages):
            what = f"a late delete in version {deletes[0].version} can be checked once the files are repaired"
            self.notes.append(note(Reason.NOT_CHECKED, what))
            deletes = []
        for delete in deletes:
            survey.job.supervisor.progress("following a late delete")
            found = Trail(self._history, delete).follow(max(self._history.whole))
            found.last_copies = twins.may_be_last_copies(self._history, found)
            if found.rows or self._doubts(found):
                self.open.append(found)
            else:
                self._settled.append(delete)
        self._applying = [one for one in self.open if one.rows and (not self._only or may_apply(one, self._only))]
        self._giving_up = [] if self._only else [one for one in self.open if self._doubts(one)]
        self.steps = [*map(deleting, self._applying), *map(giving_up, self._giving_up)]

    def _has_mark(self, delete: Delete, state: str) -> bool:
        return delete.mark(state) in self._survey.late_marks

    def _doubts(self, found: Trail) -> list[str]:
        """Once a delete is applied, its evidence may go. Only a row that is proven to be back counts then."""
        return [] if self._has_mark(found.delete, APPLIED) else found.doubts

    @property
    def unattended(self) -> str:
        """Return the narrowest job of a rule that would delete some rows, or nothing."""
        return next((scope for scope in (OWN, ALL) if any(may_apply(one, scope) for one in self.open)), "")

    def findings(self) -> list[Finding]:
        return [
            {
                "file": self._survey.roots.name(File(self._survey.roots.own.uri, path_of(one.delete), "transaction")),
                "kind": "transaction",
                "problem": "unapplied",
                "scope": "current",
                "detail": described(one, bool(self._doubts(one))),
                "rows": one.rows + (one.doubtful if self._doubts(one) else 0),
                "first_version": one.delete.version,
                "last_version": max(self._history.whole),
            }
            for one in self.open
        ]

    def obstacles(self) -> list[Message]:
        """Name what a rule's job leaves to a person."""
        left = [one for one in self.open if one not in self._applying or self._doubts(one)]
        texts = [described(one, bool(self._doubts(one))) for one in left]
        cure = lancemaster("repair", TABLE)
        return [
            Message(Reason.TABLE_DAMAGED, text, "see what can be done with", cure, Severity.FAILURE) for text in texts
        ]

    def carry_out(self, record: Record) -> None:
        """Make the commit, or give up what is left after it."""
        if self._applying:
            record.add(late=[one.delete.mark(GIVEN_UP) for one in self._applying])
            Application(self._survey, self._applying, record).commit()
            return
        marks = [one.delete.mark(GIVEN_UP) for one in self._giving_up]
        with commit.replacing_files(self._survey.job):
            record.add(given_up=marks)
            for mark in marks:
                self._survey.roots.own.write(mark, b"")

    def note_applied(self) -> None:
        for delete in self._settled:
            if not self._has_mark(delete, APPLIED):
                with self._survey.job.table.synced():
                    self._survey.roots.own.write(delete.mark(APPLIED), b"")


def may_apply(found: Trail, scope: str) -> bool:
    return bool(found.rows) and not found.restored and not found.last_copies and (found.ours or scope == ALL)


def path_of(delete: Delete) -> str:
    return f"_transactions/{delete.transaction}"


def described(found: Trail, doubted: bool) -> str:
    version = found.delete.version
    text = f"version {version} has deleted or replaced rows of fragments that were gone"
    if found.compaction:
        whose = "our compaction" if found.ours else "the compaction"
        text = f"version {version} has deleted or replaced rows that {whose} of version {found.compaction} had moved"
    parts = [f"{found.rows:,} of them {'is' if found.rows == 1 else 'are'} still in the table"] if found.rows else []
    if doubted:
        parts.append(f"{in_doubt(found)} cannot be followed, since {some(found.doubts, 2, ', and ')}")
    return f"{text}: {', and '.join(parts)}"


def in_doubt(found: Trail) -> str:
    return f"up to {counted(found.doubtful, 'row')}" if found.doubtful and not found.uncounted else "some rows"


def deleting(found: Trail) -> Step:
    version = found.delete.version
    text = f"delete the {counted(found.rows, 'row')} that version {version} was meant to delete or replace"
    if found.restored:
        text += ", although a restore has come since"
    if found.last_copies:
        text += ", although the new copies of some were deleted since, so that those keys would have no row left"
    automatic = not found.restored and not found.last_copies
    return Step("delete_rows", text, risk=True, automatic=automatic, goal=f"apply version {version}")


def giving_up(found: Trail) -> Step:
    version = found.delete.version
    text = (
        f"give up the delete of version {version} for {in_doubt(found)} that cannot be followed; they may be in the "
        "table, also twice, so repeat that DELETE, or remove the duplicates of that UPDATE or MERGE by their key"
    )
    return Step("record", text, risk=True, automatic=False, goal=f"give up version {version}")


class Application:
    """One commit that deletes the rows of some late deletes, wherever they are in the version before it."""

    def __init__(self, survey: Survey, trails: list[Trail], record: Record) -> None:
        self._job = survey.job
        self._history: History = survey.histories[0]
        self._trails = trails
        self._record = record
        self._uid = derive(str(uuid.uuid4()), "repair")
        self._rows = 0

    def commit(self) -> None:
        job = self._job
        self._record.commit("", max(self._history.whole), self._uid)
        change = Change(commits=0, foreign_harm=commit.MOVES_ROWS)
        with contextlib.suppress(ObstacleError):
            if not job.table.through_dynamodb:
                if not Race(job, lambda ds: commit.check(job, ds, change)).run(self._by_ourselves):
                    raise Failure(Outcome.CONFLICT, commit.NO_GAP, retry=True)
                job.count(rows_deleted=self._rows)
                return
        self._through_lance()
        job.count(rows_deleted=self._rows)

    def _by_ourselves(self, head: ManifestFile) -> Successor:
        made = self._on(head)
        if made.stored.fragment_ids() != head.fragment_ids():
            raise ObstacleError("Lance adapts the indexes to a fragment that goes")
        return made

    def _through_lance(self) -> None:
        """Lance refuses the commit if another one has touched its fragments since."""
        table = self._job.table
        ds = table.open()
        made = self._on(manifest.stored(table, ds.version)[1])
        with tempfile.TemporaryDirectory() as folder:
            tx = recommit.decoded(Path(folder), made.transaction)
        send = commit.prepare(self._job, ds, tx, indexes_of=ds)
        with table.synced():
            for path, content in made.deletions.items():
                table.files.write(path, content)
        try:
            send()
        except (CommitConflictError, OSError) as error:
            if not (errors.is_conflict(error) or errors.says(error, errors.INCOMPATIBLE)):
                raise
            discard(table, list(made.deletions), ds.version)
            raise tested.conflict() from error

    def _on(self, head: ManifestFile) -> Successor:
        """Return the version after `head`, in which the rows are deleted."""
        places = self._places(head)
        step = trail.Step(self._history.open(head.version))
        fragments = dict(step.fragments)
        files: dict[str, bytes] = {}
        updated = removed = b""
        for number, offsets in sorted(places.items()):
            deleted = np.union1d(step.deleted(number), offsets)
            if len(deleted) == rows_in(fragments[number]):
                removed += protobuf.encoded(number)
                del fragments[number]
                continue
            fragments[number], path = deletions.with_new_file(fragments[number], head.version, len(deleted))
            files[path] = encoded_bitmap(deleted.tolist())
            updated += delimited(late.FIELDS[Operation.DELETE][0], fragments[number])
        operation = updated + protobuf.replaced(b"", {late.FIELDS[Operation.DELETE][1]: removed or None, 3: PREDICATE})
        changed = head.with_fragments(fragments).with_flags(head.flags | manifest.DELETION_FILES)
        made = successors.of(changed, delimited(Operation.DELETE, operation), self._uid)
        self._job.own.update(files)
        self._rows = sum(map(len, places.values()))
        return Successor(made.stored, made.transaction, files)

    def _places(self, head: ManifestFile) -> Places:
        """Follow the rows to the newest version. What needs another decision ends this try."""
        history = self._history
        like = history.manifests[max(history.manifests)]
        for number in range(max(history.manifests) + 1, head.version + 1):
            history.manifests[number] = File(like.root, manifest.path_like(like.path, number), "manifest")
            history.whole.append(number)
        places: Places = {}
        for found in self._trails:
            was_restored = found.restored
            if found.follow(head.version).restored != was_restored:
                raise tested.conflict()
            for number, offsets in found.alive.items():
                places[number] = np.union1d(places.get(number, offsets), offsets)
        if not places:
            raise tested.conflict()
        return places


def copies(before: Version, after: Version, head: Version) -> Swap | None:
    """Return the change that adds the deleted rows again, unless their fragments are as the repair has left them."""
    changed = [number for number, fragment in before.fragments.items() if after.fragments.get(number) != fragment]
    if all(head.fragments.get(number) == after.fragments.get(number) for number in changed):
        return None
    if blob_columns(head):
        why = "its rows were compacted since, and have blobs"
        raise refused(why, f"read those that you need from version {before.number}")
    old, new = trail.Step(before), trail.Step(after)
    offsets = {}
    for number in changed:
        gone = new.deleted(number) if number in after.fragments else np.arange(rows_in(old.fragments[number]))
        offsets[number] = set(old.alive(number, gone).tolist())
    return Swap(written=takeback.Write(after.number, before, offsets=offsets).copy(head))


def keep_rows(record: Record) -> None:
    """Give up the deletes that an undo is about to take back, so that nothing applies them again."""
    for mark in record.get("late"):
        record.table.write(mark, b"")


def reopen(record: Record) -> None:
    """Take back the decision to give some up."""
    for mark in set(record.get("given_up")) - set(record.get("late")):
        if record.table.contains(mark):
            record.table.remove(mark)


def undone(record: Record) -> str:
    if record.get("late"):
        return "the rows that it deleted are back and stay, since their late delete is now given up"
    return "the late delete that it gave up is open again"
