"""Plans what becomes of the files that other programs have left in a table; see damage/strays.py.

Each is set aside. A conflict copy may hold another machine's commit, so the files that only it names are kept with it.
"""

from __future__ import annotations

from collections.abc import Iterator

from engine.damage import strays
from engine.damage.strays import Stray
from engine.damage.structure import File
from engine.damage.versions import History
from engine.integrity.steps import Step
from engine.integrity.survey import Survey, of
from engine.report import Finding, Loss, some
from engine.safety import compatibility


class Strays:
    def __init__(self, survey: Survey) -> None:
        self._survey = survey
        self.findings: list[Finding] = []
        self.steps: list[Step] = []
        self.aside: list[str] = []
        self.leftovers: list[str] = []
        self.abandoned: list[str] = []  # transactions
        self.loss = Loss()
        without_commit = []
        for history, stray in self._find():
            is_foreign = self._has_foreign_commit(history, stray)
            self.findings.append(finding(history, stray, is_foreign))
            if history not in survey.heads:  # the copy may be all that is left of its manifests
                continue
            self.aside.append(stray.file.path)
            if is_foreign:
                self._give_up_commit(history, stray)
            else:
                without_commit.append(stray.file.path)
        if without_commit:
            self.steps.append(Step("set_aside", f"set aside {some(without_commit, 2)}, which loses nothing"))

    def _find(self) -> Iterator[tuple[History, Stray]]:
        survey = self._survey
        for history in survey.histories:
            for stray in strays.among_manifests(survey.roots.own, history.prefix, self._has_strict_reader(history)):
                yield history, stray
        for stray in strays.among_refs(survey.roots.own):
            yield survey.histories[0], stray

    def _has_strict_reader(self, history: History) -> bool:
        head = self._survey.heads.get(history)
        is_old = head is not None and head.manifest.writer_major < strays.SKIPS_OTHER_NAMES[0]
        return is_old or compatibility.reader(self._survey.job.request) < strays.SKIPS_OTHER_NAMES

    def _has_foreign_commit(self, history: History, stray: Stray) -> bool:
        if not stray.commit:
            return False
        own = history.at(stray.commit.version)
        return not own or own.manifest.content != stray.commit.content

    def _give_up_commit(self, history: History, stray: Stray) -> None:
        survey, commit = self._survey, stray.commit
        assert commit
        for path in strays.files_of(commit):
            file = File(survey.roots.own.uri, history.prefix + path, "data")
            if file not in survey.uses and survey.roots.own.contains(file.path):
                self.leftovers.append(file.path)
        transaction = File(survey.roots.own.uri, f"{history.prefix}_transactions/{commit.transaction_file}", "")
        if commit.transaction_file and transaction not in survey.uses:
            self.abandoned.append(transaction.path)
        text = (
            f"set aside {stray.file.path} with the data files that only it names: what its commit of version "
            f"{commit.version}{of(history)} wrote is not in the table, so repeat that write if you need it"
        )
        self.steps.append(Step("set_aside", text, risk=True, automatic=False))
        self.loss += Loss(unknown_commits=1)


def finding(history: History, stray: Stray, is_foreign: bool) -> Finding:
    detail = f"it is {stray.what}"
    if stray.commit and is_foreign:
        version = stray.commit.version
        detail += f", with a commit of version {version} that the table lacks"
        if version > max(set(history.whole) - history.staged.keys(), default=0):
            detail += ", and from which the table would go on if the file had its original name"
    return {
        "file": stray.file.path,
        "kind": stray.file.kind,
        "problem": "stray",
        "scope": "current",
        "detail": detail,
        "branch": history.branch,
    }
