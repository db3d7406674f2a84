"""Plans the repair that loses least. It writes nothing."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from dataclasses import dataclass, replace

from engine.damage.structure import File, inspect
from engine.damage.versions import History, Version
from engine.integrity import rebuild, spares, tail
from engine.integrity.record import Past
from engine.integrity.rows import Rows, Way
from engine.integrity.survey import Survey, of
from engine.lancelib.descriptions import is_filter
from engine.lancelib.manifest import HINT
from engine.report import MOST, Loss, counted, some

CURRENT, HISTORY, RECORDED = "current", "history", "recorded"


@dataclass(frozen=True)
class Step:
    action: str
    text: str
    risk: bool = False  # it loses something, so it is a part of what a person accepts
    automatic: bool = True
    goal: str = ""  # what is accepted, if the text changes while the step is carried out


class Plan:
    """The steps, in the order of their stages: files, rows, indexes, and the record of what stays lost."""

    def __init__(self, survey: Survey) -> None:
        self.survey = survey
        self.steps: list[Step] = []
        self.loss = Loss()
        self.others: list[Way] = []
        self.leftovers: list[str] = []
        self.obstacles: list[str] = []
        self.spares = spares.find(survey)
        self.aside: list[str] = []  # paths, in the order in which they go
        self.ways: list[tuple[Version, Way]] = []
        self.indexes: list[rebuild.Damaged] = []
        self.lost: list[str] = []  # this and the next three are for the record
        self.dropped: list[str] = []
        self.crashed: list[str] = []
        self.abandoned: list[str] = []
        self._past = Past.of(survey.roots.own) if survey.damages else Past()

        self._restore()
        for history in survey.histories:
            self._set_aside(history)
        for head in survey.heads.values():
            if self._mend_rows(head):
                self._mend_indexes(head)
        if not self.obstacles:
            self._record()

    def scope(self, file: File) -> str:
        if self.survey.uses[file].current:
            return CURRENT
        return RECORDED if self.survey.roots.name(file) in self._past.lost and file not in self.spares else HISTORY

    @property
    def needed(self) -> bool:
        return any(self.scope(file) != RECORDED for file in self.survey.damages)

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
        found = [file for file in self.survey.damages if file.kind in kinds and file not in self.spares]
        return [file for file in found if self.survey.uses[file].history is history]

    def _restore(self) -> None:
        by_origin = defaultdict(list)
        for file, spare in self.spares.items():
            by_origin[spare.origin].append(file.path)
        for origin, paths in by_origin.items():
            text = f"restore {some(paths, 2)} from {origin}"
            if last := max((self._past.dropped.get(path, 0) for path in paths), default=0):
                text += f"; the rows that job {last} has dropped come back only when you then undo that job"
            self.steps.append(Step("restore_file", text))
        if self.survey.copy and self.survey.damages and self.survey.copy.uri not in by_origin:
            self.survey.notes.append(f"{self.survey.copy.uri} has none of the damaged files in a whole state")

    def _set_aside(self, history: History) -> None:
        survey, head = self.survey, self.survey.heads.get(history)
        manifests = sorted(self._unmended(history, "manifest"), key=lambda file: -survey.uses[file].version)
        branch = self._unmended(history, "branch")
        if manifests and survey.job.table.address != survey.job.table.uri:
            self.obstacles.append("DynamoDB names the damaged manifests too; restore them with --from COPY")
            return
        if history.branch in survey.closed and not branch:  # its file has a spare
            return
        if branch and self._has_rows(history):
            self.obstacles.append(f"nothing says where the branch {history.branch} began; restore it with --from COPY")
            return
        if not head and self._has_rows(history):
            self.obstacles.append(
                f"no manifest{of(history)} is whole, so nothing says which data files belong together; "
                "restore one with --from COPY, or read the files in data/ with pylance's LanceFileReader"
            )
            return
        if tags := [file.path for file in self._unmended(history, "tag")]:
            self.aside += tags
            self.steps.append(Step("set_aside", f"set aside {some(tags)}; create such a tag again if you need it"))
        numbers = [survey.uses[file].version for file in manifests]
        if history.hint in numbers and history.hint > (head.number if head else 0):
            self.aside.append(history.prefix + HINT)
        self.aside += [file.path for file in (manifests if head else history.manifests.values())]
        if not head:
            self.aside += [
                ref.file.path for ref in survey.refs if (ref.file.kind, ref.name) == ("branch", history.branch)
            ]
            what = f"the branch {history.branch}" if history.branch else "the table"
            text = f"set aside all manifests{of(history)}: no row of it has reached the disk, so create {what} again"
            self.steps.append(Step("set_aside", text, risk=True))
            return
        if older := [number for number in numbers if number < head.number]:
            self.steps.append(Step("set_aside", f"set aside {versions(older)}{of(history)}; later versions stay whole"))
        if newer := [number for number in numbers if number > head.number]:
            self._set_aside_newest(head, newer)

    def _has_rows(self, history: History) -> bool:
        own = self.survey.roots.own
        paths = [path for path in own.under(f"{history.prefix}data") if path.endswith(".lance")]
        just_made = len(history.manifests) <= 1 if history.branch else min(history.manifests) == 1
        return not just_made or any(not inspect(own, File(own.uri, path, "data")) for path in paths)

    def _set_aside_newest(self, head: Version, numbers: list[int]) -> None:
        commits = max(numbers) - head.number
        found = tail.after(self.survey, head, commits, self._past.abandoned)
        text = f"set aside {versions(numbers)}{of(head.history)}, so that version {head.number} counts"
        unknown = found.loss.unknown_commits
        if not unknown or found.loss.rows_lost or found.loss.rows_returned:
            text += f", which {'at least ' if unknown and found.loss.rows_lost else ''}{found.loss}"
        if unknown:
            text += (
                f"; what {counted(unknown, 'commit')} changed cannot be counted: "
                "rows and columns that were written then are lost, and those that were deleted then come back"
            )
        # A cleanup may have left only a far older version. And Lance may still read a manifest that has its footer.
        footer = any(self.survey.damages[head.history.manifests[number]].decoded for number in numbers)
        automatic = commits == len(numbers) and not footer
        text += "; applications must open the table again"
        goal = f"let version {head.number}{of(head.history)} count"
        self.steps.append(Step("set_aside", text, risk=True, automatic=automatic, goal=goal))
        self.abandoned += found.transactions + found.leftovers
        self.loss += found.loss
        self.leftovers += found.leftovers

    def _mend_rows(self, head: Version) -> bool:
        """Plan the commit that makes a version readable. Say whether it will be."""
        rows, wanted = Rows(self.survey, head, set(self.spares), self._past), self.survey.options.get("strategy")
        if not rows.damage:
            return True
        if foreign := {file.root for files in rows.damage.values() for file in files} - {self.survey.roots.own.uri}:
            self.survey.notes.append(f"some damaged files are in {min(foreign)}; restore them there to lose nothing")
        ways = rows.ways()
        way = next((way for way in ways if not wanted or way.strategy in ("", wanted)), None)
        self.others += [other for other in ways if other is not way]
        if not way:
            why = "no older version is whole" if wanted == "rollback" else "none of its data files is there"
            self.obstacles.append(
                f"version {head.number}{of(head.history)} stays damaged: {why}; restore the files with --from COPY"
            )
            return False
        harmless = not (way.loss.readable_rows_lost or way.settled_rows or way.changes_values)
        automatic = not way.strategy or (harmless and rows.crashed)
        self.dropped += [file.path for file in rows.lost_files]
        self.crashed += [file.path for file in rows.lost_files if rows.crashed]
        self.steps += [Step(action, text, action != "recover_rows", automatic) for action, text in way.steps]
        self.ways.append((head, way))
        self.loss += way.loss
        return True

    def _mend_indexes(self, head: Version) -> None:
        survey = self.survey
        damaged = [s for s in head.segments if set(survey.damaged(survey.files_in(s))) - self.spares.keys()]
        if system := [s.name for s in damaged if s.is_system]:  # the others cannot be read without it
            self.obstacles.append(f"only Lance can write {system[0]}; restore its files with --from COPY")
            return
        for name in sorted({s.name for s in damaged}):
            index, what = rebuild.assess(survey.job, head, name), f"the index {name}{of(head.history)}"
            index = replace(index, obstacle=index.obstacle or self._past.unbuildable.get(index.segments[0], ""))
            self.indexes.append(index)
            if not index.obstacle:
                self.steps.append(Step("rebuild_index", f"rebuild {what}"))
                continue
            # Without its index, a text search fails, and a vector search has another default metric.
            text = (
                f"drop {what}, which cannot be rebuilt as it was ({index.obstacle}); create it again in the application"
            )
            self.steps.append(Step("drop_index", text, risk=True, automatic=is_filter(index.type), goal=f"drop {what}"))

    def _record(self) -> None:
        files = [file for file in self.survey.damages if file not in self.spares and self.scope(file) == HISTORY]
        self.lost = [self.survey.roots.name(file) for file in files]
        if self.lost:
            text = f"record that older versions lack {some(self.lost, 2)}; a cleanup removes those versions in time"
            self.steps.append(Step("record", text))

    def report(self) -> dict[str, object]:
        found = {
            "id": self.id,
            "automatic": self.automatic,
            "loss": self.loss.report(),
            "strategy": next((way.strategy for _, way in self.ways if way.strategy), ""),
            "steps": [{"action": step.action, "text": step.text} for step in self.steps[:MOST]],
            "alternatives": [
                {"strategy": way.strategy, "text": way.steps[-1][1], "loss": way.loss.report()}
                for way in self.others[:2]
            ],
            "leftovers": self.leftovers[:MOST],
            "more_leftovers": max(len(self.leftovers) - MOST, 0),
            "obstacle": "; ".join(self.obstacles[:2]),
        }
        return {key: value for key, value in found.items() if value or key == "automatic"}


def versions(numbers: list[int]) -> str:
    listed = some([str(number) for number in sorted(numbers)], 8)
    return f"the manifest of version {listed}" if len(numbers) == 1 else f"the manifests of versions {listed}"
