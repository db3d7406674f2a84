"""Plans the repair that loses least. It writes nothing."""

from __future__ import annotations

import contextlib
import hashlib
from collections import defaultdict
from collections.abc import Collection
from dataclasses import replace

from engine.damage.refs import is_escaped
from engine.damage.structure import File, inspect, unchecked
from engine.damage.versions import History, Version
from engine.integrity import crash, rebuild, replacements, steps
from engine.integrity.late import LateDeletes
from engine.integrity.manifests import Manifests
from engine.integrity.orphans import SLACK
from engine.integrity.relatives import CLONE
from engine.integrity.rows import TAKE_BACK, Rows, Way
from engine.integrity.steps import Step, versions
from engine.integrity.strays import Strays
from engine.integrity.survey import Survey, of
from engine.lancelib.descriptions import is_filter
from engine.lancelib.files import DATA, LocalStore
from engine.lancelib.manifest import HINT
from engine.lancelib.transactions import is_clone
from engine.message import Message, Reason, Severity, lines, note
from engine.report import MOST, Loss, counted, some
from engine.safety import autocleanup, compatibility
from engine.safety.readers import foreign_indexes

CURRENT, HISTORY, RECORDED = "current", "history", "recorded"
KEEPS_REMOVED_ROWS = 3  # the Lance whose optimize leaves a removed fragment in a text index, so that searches fail

OBSTACLES = 2  # that a report lists


class Plan:
    """The steps, in the order of their stages: files, rows, indexes, late deletes, and the record of what stays lost.

    `accepted` are the losses of a repair that is under way. Its own changes must not make it prefer another strategy.
    """

    def __init__(self, survey: Survey, accepted: Collection[str] = ()) -> None:
        self.survey = survey
        self._accepted = accepted
        self.steps: list[Step] = []
        self.loss = Loss()
        self.others: list[Way] = []
        self.leftovers: list[str] = []
        self.obstacles: list[Message] = []
        self.replacements = replacements.find(survey)
        self.aside: list[str] = []  # paths, in the order in which they go
        self.ways: list[tuple[Version, Way]] = []
        self.indexes: list[rebuild.Damaged] = []
        self.lost: list[str] = []  # this and the next four are for the record
        self.dropped: list[str] = []
        self.crashed: list[str] = []
        self.abandoned: list[str] = []
        self.tags: dict[str, int] = {}
        self.foreign: list[str] = []  # folders of indexes that Lance does not know, whose files are set aside
        self.moves_folder = False
        self.filled: list[Manifests] = []  # with placeholders to write, or numbers to vacate
        self._past = survey.past

        self._require_evidence()
        self.late = LateDeletes(survey)
        self.strays = Strays(survey)
        if survey.options.late_deletes:  # a rule's job, which may do nothing else
            self.steps = self.late.steps
            self.obstacles = self.late.obstacles()
            self.replacements = {}
            return
        if origins := self._exposed_origins():  # no step at all, since the others would build on those versions
            self.obstacles.append(exposed_clone(origins))
            self.replacements = {}
            return
        for history in survey.histories:
            self._set_aside(history)
        self._set_strays_aside()
        with contextlib.ExitStack() as stack:  # the later stages can rely on no version that the first one removes
            for history, new in survey.manifests.items():
                stack.enter_context(history.without(new.vacated))
            for head in survey.heads.values():
                if indexed := self._mend_rows(head):
                    self._mend_indexes(indexed)
                    self._refresh_text_indexes(indexed)
        self.steps[:0] = self._restores()  # they come first, but depend on what becomes of the rows
        self.steps += self.late.steps
        if not self.obstacles:
            self._record()

    def scope(self, file: File) -> str:
        if self.survey.uses[file].current:
            return CURRENT
        return (
            RECORDED if self.survey.roots.name(file) in self._past.lost and file not in self.replacements else HISTORY
        )

    @property
    def needed(self) -> bool:
        return bool(self.late.open or self.strays.findings) or any(
            self.scope(file) != RECORDED for file in self.survey.damages
        )

    @property
    def risks(self) -> dict[str, str]:
        """Return the text of each step that loses something, by its goal."""
        return {step.goal or step.text: step.text for step in self.steps if step.risk}

    @property
    def id(self) -> str:
        return hashlib.sha256("\n".join(self.risks.values()).encode()).hexdigest()[:16]

    @property
    def automatic(self) -> bool:
        return bool(self.steps) and all(step.automatic for step in self.steps)

    def _unmended(self, history: History, *kinds: str) -> list[File]:
        found = [file for file in self.survey.damages if file.kind in kinds and file not in self.replacements]
        return [file for file in found if self.survey.uses[file].history is history]

    def _require_evidence(self) -> None:
        """Give up at a file that may be whole although it does not decode here. A backup that differs settles it."""
        for file, damage in self.survey.damages.items():
            newer = damage.decoded and self.survey.newer_writer and file.kind != "manifest"
            if (newer or not damage.proven) and file not in self.replacements and not self.survey.is_miscopied(file):
                raise unchecked(self.survey.roots.name(file), damage.detail)

    def _exposed_origins(self) -> list[int]:
        """Return the versions that clones need and that would get no manifest, if the table cleans itself.

        Lance's cleanup stops at a damaged manifest. Without that file, an ordinary write deletes the clone's files.
        """
        main = self.survey.histories[0]
        head = self.survey.heads.get(main)
        if not head:
            return []
        new = self.survey.manifests[main]
        origins = [number for number in new.vacated if CLONE in new.related.forks_at(main, number)]
        return origins if origins and autocleanup.interval(autocleanup.settings(head.ds)) else []

    def _restores(self) -> list[Step]:
        found = []
        copy = self.survey.backups.copy
        by_origin = defaultdict(list)
        for file, replacement in self.replacements.items():
            if replacement.step:
                found.append(Step("restore_file", replacement.step))
                continue
            by_origin[replacement.origin, "" if self._is_taken_back(file) else replacement.doubt].append(file.path)
        for (origin, doubt), paths in by_origin.items():
            text = f"restore {some(paths, 2)} from {origin}"
            if last := max((self._past.dropped.get(path, 0) for path in paths), default=0):
                text += f"; the rows that job {last} has dropped come back only when you then undo that job"
            text += f"; {doubt}" if doubt else ""
            found.append(Step("restore_file", text, risk=bool(doubt), automatic=not doubt, goal=doubt))
        if copy and self.survey.damages and all(origin != copy.uri for origin, _ in by_origin):
            why = "they are missing or damaged there too, or of another history of the table"
            self.survey.notes.append(
                note(Reason.COPY_USELESS, f"none of the damaged files can be taken from {copy.uri}: {why}")
            )
        return found

    def _is_taken_back(self, file: File) -> bool:
        """Say whether a rollback undoes all of a replayed manifest, so that no doubt about it matters."""
        use = self.survey.uses[file]
        if file.kind != "manifest" or not self.survey.roots.own.contains(file.path):
            return False
        for head, way in self.ways:
            if head.history is use.history and way.base and way.base.number < use.version:
                as_then = way.restores or way.base.manifest.schema_metadata == head.manifest.schema_metadata
                return bool(as_then) and self.survey.manifests[use.history].is_exact(way.base.number)
        return False

    def _set_aside(self, history: History) -> None:
        survey, head = self.survey, self.survey.heads.get(history)
        manifests = sorted(self._unmended(history, "manifest"), key=lambda file: -survey.uses[file].version)
        branch = self._unmended(history, "branch")
        if manifests and survey.job.table.address != survey.job.table.uri:
            self.obstacles.append(obstacle("DynamoDB names the damaged manifests too", "restore them with --from COPY"))
            return
        if history.branch in survey.closed and not branch:  # its file has a replacement
            return
        if not branch and is_escaped(history):
            return
        if branch and (self._has_rows(history) or is_escaped(history)):
            why = f"nothing says where the branch {history.branch} began"
            self.obstacles.append(obstacle(why, "restore it with --from COPY"))
            return
        if not head and self._has_rows(history):
            self.obstacles.append(without_manifest(history))
            return
        if not head:
            self._give_up_branch(history, manifests)
            return
        self._set_tags_aside(head)
        new = survey.manifests[history]
        if new.placeholders or new.vacated or new.rebased:
            self.filled.append(new)
        if new.lost:
            self.abandoned += [orphan.file.path for orphan in new.orphans]
        # Nothing is older than these, so they go as in a cleanup.
        numbers = [survey.uses[file].version for file in manifests]
        self.aside += [history.manifests[n].path for n in numbers if n not in new.rewritten and n not in new.vacated]
        newest = [number for number in new.lost if number > new.last_whole and number in new.rewritten]
        if others := [number for number in numbers if number not in newest and number not in new.vacated]:
            text = f"set aside {versions(others)}{of(history)}; such a version then repeats the one before it, if any"
            self.steps.append(Step("set_aside", text))
        if newest:
            self._set_foreign_indexes_aside(history)
            self._give_up_commits(new, newest)
        if new.forgone:
            self.steps.append(steps.forgoing(new))
            self.loss += Loss(unknown_commits=len(new.forgone))
        self.steps += [steps.vacating(new, number) for number in new.vacated]

    def _set_strays_aside(self) -> None:
        self.steps += self.strays.steps
        self.aside += self.strays.aside
        self.abandoned += self.strays.abandoned
        self.leftovers = sorted({*self.leftovers, *self.strays.leftovers})
        self.loss += self.strays.loss

    def _set_tags_aside(self, head: Version) -> None:
        history = head.history
        for file in self._unmended(history, "tag"):
            named = self.survey.uses[file].version
            cause = history.manifests.get(named) if named else file
            text = f"set aside {file.path}, so the tag is gone until you create it again"
            if not named:
                self.tags[file.path] = head.number
                text += "; meanwhile, our cleanups keep each version that it can have named"
            self.aside.append(file.path)
            crashed = cause is not None and crash.explains(self.survey, history, [cause])
            self.steps.append(Step("set_aside", text, automatic=crashed))

    def _set_foreign_indexes_aside(self, history: History) -> None:
        """A Tantivy index finds rows by their positions. Once those change, it would silently return other rows."""
        for name in foreign_indexes(history.table):
            folder = history.prefix + name
            if folder in self.foreign:
                continue
            self.foreign.append(folder)
            self.aside += sorted(self.survey.roots.own.under(folder))
            self.steps.append(steps.without_foreign_index(folder))

    def _give_up_branch(self, history: History, damaged: list[File]) -> None:
        """Remove a table or a branch of which no row has reached the disk."""
        survey = self.survey
        what = f"the branch {history.branch}" if history.branch else "the table"
        text = f"set aside all manifests{of(history)}: no row of it has reached the disk, so create {what} again"
        if not history.branch and isinstance(survey.roots.own, LocalStore):
            self.moves_folder = True
            text = "set the folder aside under a hidden name: it has no rows, and the application can create it again"
        else:
            self.aside += [file.path for file in self._unmended(history, "tag")]
            self.aside += [history.prefix + HINT, *(file.path for file in history.manifests.values())]
            self.aside += [
                ref.file.path for ref in survey.refs if (ref.file.kind, ref.name) == ("branch", history.branch)
            ]
        self.steps.append(Step("set_aside", text, risk=True, automatic=crash.explains(survey, history, damaged)))

    def _has_rows(self, history: History) -> bool:
        own = self.survey.roots.own
        for path in [] if history.branch else own.under("_transactions"):
            if not inspect(own, File(own.uri, path, "transaction")) and is_clone(own.content(path) or b""):
                return True  # in the files of its source
        paths = [path for path in own.under(f"{history.prefix}data") if path.endswith(".lance")]
        just_made = len(history.manifests) <= 1 if history.branch else min(history.manifests, default=1) == 1
        return not just_made or any(not inspect(own, File(own.uri, path, "data")) for path in paths)

    def _give_up_commits(self, new: Manifests, numbers: list[int]) -> None:
        survey = self.survey
        history = new.history
        base = next(history.before(numbers[0]))
        cleaned_up = sum(number not in history.manifests for number in range(base.number, numbers[-1]))
        commits = len(numbers) + cleaned_up
        text = (
            f"set aside {versions(numbers)}{of(history)}, and go on from version {base.number}; what "
            f"{counted(commits, 'commit')} changed cannot be counted: rows and columns that were written then are "
            "lost, and those that were deleted then come back; applications must open the table again"
        )
        files = [history.manifests[number] for number in numbers] + [orphan.file for orphan in new.orphans]
        destroyed = not cleaned_up and not any(orphan.content for orphan in new.orphans)
        if base.manifest.transaction_file and len(new.orphans) < len(numbers):  # a crash removes no file
            destroyed = False
        automatic = destroyed and crash.explains(survey, history, files)
        goal = f"let version {base.number}{of(history)} count"
        self.steps.append(Step("set_aside", text, risk=True, automatic=automatic, goal=goal))
        self.loss += Loss(unknown_commits=commits)
        whole = history.at(new.last_whole) or base
        for entry in history.table.files.listing(whole.ds, DATA):
            file = File(survey.roots.own.uri, history.prefix + entry.path, "data")
            unknown = file not in survey.uses and file.path not in self._past.abandoned
            is_later = history.table.files.completed(entry) >= whole.manifest.committed - SLACK
            if unknown and entry.path.endswith(".lance") and is_later:
                self.leftovers.append(file.path)
        self.leftovers.sort()

    def _mend_rows(self, head: Version) -> Version | None:
        """Plan the commit that makes a version readable. Return the version whose indexes it then has."""
        rows = Rows(self.survey, head, set(self.replacements))
        wanted = self.survey.options.strategy
        if not rows.damage and not rows.miscopies:
            return head
        if head.history.uncounted & rows.damage.keys():
            why = "this early Lance noted no row counts, so the loss is unknown"
            self.obstacles.append(obstacle(why, "use --from COPY"))
            return None
        if foreign := {file.root for files in rows.damage.values() for file in files} - {self.survey.roots.own.uri}:
            where = f"some damaged files are in {min(foreign)}"
            self.survey.notes.append(note(Reason.ROWS_RECOVERABLE, where, "restore them there to lose nothing"))
        ways = sorted(rows.ways(), key=lambda way: not all(text in self._accepted for text in way.losses))
        way = next((way for way in ways if not wanted or way.strategy in ("", wanted)), None)
        self.others += [other for other in ways if other is not way]
        if not way:
            why = "no older version is whole" if ways and wanted == "rollback" else "none of its data files is there"
            why = f"version {head.number}{of(head.history)} stays damaged: {why}"
            self.obstacles.append(obstacle(why, "restore the files with --from COPY"))
            return None
        harmless = not (way.loss.readable_rows_lost or way.settled_rows)
        automatic = not way.needs_consent and (not way.strategy or (harmless and rows.crashed))
        if way.strategy or way.needs_consent:
            self._set_foreign_indexes_aside(head.history)
        self.dropped += [file.path for file in rows.lost_files]
        self.crashed += [file.path for file in rows.lost_files if rows.crashed]
        self.steps += [Step(action, text, text in way.losses, automatic) for action, text in way.steps]
        self.ways.append((head, way))
        self.loss += way.loss
        return way.restores or head

    def _mend_indexes(self, head: Version) -> None:
        survey = self.survey
        damaged = [s for s in head.segments if set(survey.damaged(survey.files_in(s))) - self.replacements.keys()]
        if system := [s.name for s in damaged if s.is_system]:  # the others cannot be read without it
            self.obstacles.append(obstacle(f"only Lance can write {system[0]}", "restore its files with --from COPY"))
            return
        lost = sum(way.loss.rows_lost - way.loss.rows_returned for mended, way in self.ways if mended is head)
        for name in sorted({s.name for s in damaged}):
            index, what = rebuild.assess(survey.job, head, name, lost), f"the index {name}{of(head.history)}"
            index = replace(index, obstacle=index.obstacle or self._past.unbuildable.get(index.segments[0], ""))
            self.indexes.append(index)
            if not index.obstacle:
                self.steps.append(Step("rebuild_index", f"rebuild {what}"))
                continue
            # Without its index, a text search fails, and a vector search has another default metric.
            text = (
                f"drop {what}, which cannot be rebuilt as it was ({index.obstacle}), until the application creates "
                "it again"
            )
            self.steps.append(Step("drop_index", text, risk=True, automatic=is_filter(index.type), goal=f"drop {what}"))

    def _refresh_text_indexes(self, head: Version) -> None:
        """Rebuild the text indexes that have rows of a removed fragment, if the application's Lance needs that."""
        job = self.survey.job
        if compatibility.reader(job.request)[0] != KEEPS_REMOVED_ROWS or self.obstacles:
            return
        kept = set(head.fragments)
        for mended, way in self.ways:
            if mended is head:
                kept -= set(way.removed)
        stale = {s.name for s in head.segments if not s.is_system and s.fragments - kept}
        for name in sorted(stale - {index.name for index in self.indexes if index.head is head}):
            index = rebuild.assess(job, head, name)
            if index.type == "INVERTED" and not index.obstacle and index.segments[0] not in self._past.unbuildable:
                self.indexes.append(index)
                text = f"rebuild the index {name}{of(head.history)}, which has rows that the table no longer has"
                self.steps.append(Step("rebuild_index", text))

    def _record(self) -> None:
        files = [file for file in self.survey.damages if file not in self.replacements and self.scope(file) == HISTORY]
        self.lost = [self.survey.roots.name(file) for file in files]
        if self.lost:
            text = f"record that older versions lack {some(self.lost, 2)}; a cleanup removes those versions in time"
            self.steps.append(Step("record", text))

    def report(self) -> dict[str, object]:
        found = {
            "id": self.id,
            "automatic": self.automatic,
            "loss": self.loss.report(),
            "strategy": next((way.strategy for _, way in self.ways if way.strategy not in ("", TAKE_BACK)), ""),
            "steps": [{"action": step.action, "text": step.text} for step in self.steps[:MOST]],
            "alternatives": [
                {"strategy": way.strategy, "text": way.steps[-1][1], "loss": way.loss.report()}
                for way in self.others[:2]
            ],
            "leftovers": self.leftovers[:MOST],
            "more_leftovers": max(len(self.leftovers) - MOST, 0),
            "late_deletes": self.late.unattended,
            "obstacle": lines(self.obstacles[:OBSTACLES]),
        }
        return {key: value for key, value in found.items() if value or key == "automatic"}


def obstacle(detail: str, action: str) -> Message:
    return Message(Reason.TABLE_DAMAGED, detail, action, severity=Severity.FAILURE)


def exposed_clone(origins: list[int]) -> Message:
    return obstacle(
        f"{CLONE} needs {versions(origins)}, which cannot be made again; once that is set aside, any write can set off "
        "the table's own cleanup (lance.auto_cleanup), which deletes the clone's files",
        "give that clone to --from, whose first manifest restores the version. Otherwise copy its rows into a table of "
        f"their own and remove it, or {autocleanup.SWITCH_OFF}",
    )


def without_manifest(history: History) -> Message:
    """Say what is left to do. After a cleanup, a copy from before the last commit has none of the table's versions."""
    numbers = [str(number) for number in sorted(history.manifests, reverse=True)]
    needed = f"has version {' or '.join(numbers[:3])}" if numbers else "has all of the table's files"
    needed += " or another of its versions" if numbers[3:] else ""
    return obstacle(
        f"no manifest{of(history)} is whole, so nothing says which data files belong together",
        f"--from COPY needs a copy that {needed}. Without one, move the table away and use an older copy in its place, "
        "which lacks the later writes, or read the files in data/ with pylance's LanceFileReader, which shows deleted "
        "rows too",
    )
