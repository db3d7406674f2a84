"""The engine alone, for speed. It gets the requests that a master would send."""

import contextlib
import json
import os
import subprocess
from pathlib import Path

from engine.tests import planner
from robustness.checks import cleanups
from robustness.client import CallFailed, Client
from robustness.drivers import requests
from robustness.drivers.stages import Stages
from robustness.model import CLONE, Result
from robustness.processes import PYTHON, ROOT
from robustness.steps import Skip, only_if
from robustness.table import DAY, Table


class Engine:
    master = None

    def __init__(self, stack: contextlib.ExitStack, folder: Path, revision: str) -> None:
        """Run the engine of a git revision, or that of the working tree."""
        self.folder = folder
        self.root = f"{folder}/"
        self.stages = Stages()
        if revision:
            archive = subprocess.check_output(["git", "archive", revision, "internal/worker", "internal/job"], cwd=ROOT)
            subprocess.run(["tar", "-x"], input=archive, cwd=folder, check=True)
        planner.program()
        path = f"{folder if revision else ROOT}/internal/worker{os.pathsep}{ROOT}/internal/test"
        port = str(self.stages.server_address[1])
        client = Client(PYTHON, "-m", "robustness.drivers.staged", PYTHONPATH=path, STAGES_PORT=port)
        self.process = stack.enter_context(client)

    def job(self, table: Table, mutation: str, **fields: object) -> Result:
        request = requests.of(table.uri, mutation, table.newest(), table.lance, job_id=len(table.log), **fields)
        try:
            result = self.process.call("run", table.uri, **request)
        except CallFailed as failure:
            self.stages.settle()
            result = {"outcome": "killed" if "kill" in table.raced else "failed", "message": str(failure)}
        if result["outcome"] == "killed" and mutation == "REPAIR":  # other jobs leave their remains to the next steps
            result = self.process.call("run", table.uri, **request | {"attempt": 2})
        return table.note(request | result | {"mutation": mutation})

    def build(self, table: Table, column: str, kind: str, options: dict[str, object]) -> Result:
        fields = requests.building(column, kind, options, table.lance)
        return self.job(table, "REPLACE" if column in table.model.indexed else "CREATE", **fields)

    def drop(self, table: Table, column: str) -> Result:
        return self.job(table, "DROP", index_name=f"{column}_idx")

    def maintain(self, table: Table, job: str) -> Result:
        return self.job(table, job.upper())

    def clean_up(self, table: Table, **fields: object) -> Result:
        keep = cleanups.lent_versions(table)
        if keep is None:
            raise Skip
        fields |= {"keep_from_version": table.newest(), "admitted_dataset_version": min([table.newest(), *keep])}
        return self.job(table, "CLEANUP", older_than_ms=0, keep_versions=keep, **fields)

    def reclaim(self, table: Table) -> list[Result]:
        fields = {"reclaim": True, "orphan_age_ms": DAY * 1000}
        first = cleanups.checked(table, **fields)
        return [first, self.job(table, "COMPACT", reclaim=True), cleanups.checked(table, **fields)]

    def erase(self, table: Table, rewrite: bool = True) -> list[Result]:
        only_if(cleanups.lent_versions(table) is not None)
        clones = [fork.name for fork in table.model.forks_of(CLONE)]
        fields = {"reclaim": True, "by_name": True, "erasure_json": json.dumps({"clones": clones})}
        results = [self.job(table, "COMPACT", **fields)] if rewrite else []
        return [*results, self.clean_up(table, orphan_age_ms=0, **fields)]

    def erase_rows(self, table: Table, where: str) -> Result:
        """Do what reclaim --erase --where does, up to the first job that fails."""
        clones = [table.address(fork) for fork in table.model.forks_of(CLONE)]
        fields = {"where": where, "by_name": True, "erasure_json": json.dumps({"clones": clones})}
        fields |= {"keep_versions": cleanups.lent_versions(table), "admitted_dataset_version": 1}
        jobs = (
            lambda: self.job(table, "ERASE", older_than_ms=0, reclaim=True, keep_from_version=table.newest(), **fields),
            lambda: self.clean_up(table, orphan_age_ms=0, reclaim=True),
            lambda: self.job(table, "ERASE", **fields),
        )
        losses: dict[str, int] = {}
        for job in jobs:
            result = job()
            losses |= {loss["name"]: loss["rows"] for loss in result.get("losses", [])}
            if result["outcome"] not in ("done", "nothing_to_do"):
                break
        holders = [notice["detail"] for notice in result.get("notices", []) if notice["code"] == "NOT_ERASED"]
        return result | {"finished": "finished" in result["figures"], "losses": losses, "holders": holders}

    def verify(self, table: Table, **options: object) -> Result:
        return self.job(table, "VERIFY", integrity_json=json.dumps(options), keep_versions=table.model.origins(CLONE))

    def repair(self, table: Table, **options: object) -> Result:
        return self.job(table, "REPAIR", integrity_json=json.dumps(options), keep_versions=table.model.origins(CLONE))

    def undo(self, table: Table, job: Result) -> Result:
        return self.job(table, "UNDO", **requests.undoing(job))

    def kill(self, _: str) -> None:
        self.stages.kill()
