"""The engine alone, for speed. It gets the requests that a master would send."""

import contextlib
import json
import os
import subprocess
import uuid
from pathlib import Path

from robustness.checks import cleanups
from robustness.client import CallFailed, Client
from robustness.drivers.stages import Stages
from robustness.model import CLONE, Result
from robustness.processes import PYTHON, ROOT
from robustness.steps import only_if
from robustness.table import DAY, Table

NEW_TEXT_FORMAT = 4  # the first Lance that reads it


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
        path = f"{folder if revision else ROOT}/internal/worker{os.pathsep}{ROOT}/internal/test"
        variables = {"PYTHONPATH": path, "STAGES_PORT": str(self.stages.server_address[1])}
        self.process = stack.enter_context(Client(PYTHON, "-m", "robustness.drivers.staged", **variables))

    def job(self, table: Table, mutation: str, **fields: object) -> Result:
        request = {
            "mutation_type": mutation,
            "admitted_dataset_version": table.newest(),
            "index_name": "",
            "job_id": len(table.outcomes) + 1,
            "job_uuid": str(uuid.uuid4()),
            "invocation_id": str(uuid.uuid4()),
            "attempt": 1,
            "oldest_reader": table.lance,
        } | fields
        try:
            result = self.process.call("run", table.uri, **request)
        except CallFailed as failure:
            result = {"outcome": "killed" if "kill" in table.raced else "failed", "message": str(failure)}
        if result["outcome"] == "killed" and mutation == "REPAIR":  # other jobs leave their remains to the next steps
            result = self.process.call("run", table.uri, **request | {"attempt": 2})
        return table.note(request | result | {"mutation": mutation, "uuid": request["job_uuid"]})

    def build(self, table: Table, column: str, kind: str, options: dict[str, object]) -> Result:
        fields = {"index_name": f"{column}_idx", "column_name": column, "properties_json": json.dumps(options)}
        if kind == "INVERTED" and int(table.lance.split(".")[0]) < NEW_TEXT_FORMAT:
            fields["text_format_version"] = 1
        return self.job(table, "REPLACE" if column in table.model.indexed else "CREATE", index_type=kind, **fields)

    def drop(self, table: Table, column: str) -> Result:
        return self.job(table, "DROP", index_name=f"{column}_idx")

    def maintain(self, table: Table, job: str) -> Result:
        return self.job(table, job.upper())

    def clean_up(self, table: Table, **fields: object) -> Result:
        keep = cleanups.lent_versions(table)
        only_if(keep is not None)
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

    def verify(self, table: Table, **options: object) -> Result:
        return self.job(table, "VERIFY", integrity_json=json.dumps(options), keep_versions=table.model.origins(CLONE))

    def repair(self, table: Table, **options: object) -> Result:
        return self.job(table, "REPAIR", integrity_json=json.dumps(options), keep_versions=table.model.origins(CLONE))

    def undo(self, table: Table, job: Result) -> Result:
        keys = ("job_id", "mutation", "uuid", "index_name", "version", "transaction")
        return self.job(table, "UNDO", undoes_json=json.dumps({key: job.get(key) for key in keys}))

    def kill(self, _: str) -> None:
        self.stages.kill()
