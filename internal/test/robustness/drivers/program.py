"""The real program: commands against lancemaster up, whose tables are in a folder or on S3."""

import contextlib
import os
import time
from pathlib import Path

from robustness import Failed, require
from robustness.drivers.stages import Stages
from robustness.model import Result
from robustness.processes import PYTHON, ROOT, Master, lancemaster, s3, wait
from robustness.table import Table

STAGED = """#!/bin/sh
export PYTHONPATH='{root}/internal/test' STAGES_PORT={port}
case "$*" in *'-m engine'*) exec '{python}' -B -m robustness.drivers.staged "$@" ;; esac
exec '{python}' "$@"
"""
DAMAGED = 6
ANSWERED = (0, 1, 3, DAMAGED)  # done, refused, not committed


class Program:
    """The "stock" kinds have the engine as it is shipped. Others have staged.py, and follow a rule only in `run`."""

    def __init__(self, stack: contextlib.ExitStack, folder: Path, kind: str) -> None:
        self.folder = folder
        self.root = "s3://" if kind.endswith("s3") else f"{folder}/"
        self.stages = Stages()
        self.stock = kind.startswith("stock")
        self.data = f"--data={folder}/journal"
        (folder / "tables").mkdir()
        if kind.endswith("s3"):
            os.environ.update(stack.enter_context(s3(folder)))
        python = folder / "python"
        python.write_text(STAGED.format(root=ROOT, port=self.stages.server_address[1], python=PYTHON))
        python.chmod(0o700)
        up = (f"{self.root}tables", folder / "up.log", self.data)
        self.master = stack.enter_context(Master(*up) if self.stock else Master(*up, "--short-slots=1", python=python))
        self.master("settings", "set", "upkeep.interval=1s")

    def keep(self, table: Table, **flags: object) -> None:
        self.master("keep", table.name, *(f"--{name}={value}" for name, value in flags.items()))
        table.model.rule |= flags

    def show(self, table: Table) -> Result:
        return self.master("table", "show", table.name)

    def listed(self, table: Table, *flags: str) -> list[Result]:
        jobs = self.master("job", "list", "--table", table.name, *flags)["jobs"] or []
        return sorted(jobs, key=lambda job: job["job_id"])

    def unfinished(self, table: Table) -> list[Result]:
        return self.listed(table, "--state=pending,running")

    def results(self, table: Table) -> list[Result]:
        """Return those of the table's jobs that the history has not seen."""
        wait(lambda: self.unfinished(table), 0.1)
        results = []
        for job in self.listed(table):
            if job["job_id"] > table.last_job:
                table.last_job = job["job_id"]
                result = job["result"] | {"job_id": job["job_id"], "mutation": job["intent"]["mutation"]}
                result["parts"] = job.get("why")
                result.setdefault("outcome", "stopped")  # before it reached a worker
                result["figures"] = {figure["name"]: figure["value"] for figure in result.get("figures", [])}
                results.append(table.note(result))
        return results

    def jobs(self, table: Table, *words: object, statuses: tuple[int, ...] = ANSWERED) -> list[Result]:
        """Run a command. Its own answer stands in for a job that it has not started."""
        inside = {"LANCEMASTER_HOLD": table.hold_id} if table.hold else {}  # so that it does not wait for the hold
        answer = self.master(*words, statuses=statuses, **inside)
        held = self.cancel_held(table) if table.hold else {}
        results = self.results(table)
        for result in results:
            if why := held.get(result["job_id"]):
                result["parts"] = why
        if not results:
            outcome = "refused" if "error" in answer or "damaged" in answer else "nothing_to_do"
            results.append(table.note({"mutation": words[0], "outcome": outcome, "message": str(answer)}))
        results[-1]["answer"] = answer
        return results

    def cancel_held(self, table: Table) -> dict[int, Result]:
        """Cancel the jobs that wait for a hold, whose locks would stop the next steps. Return why each has waited."""
        held = {job["job_id"]: job["why"] for job in self.unfinished(table) if job.get("holds")}
        for job_id in held:
            self.master("job", "cancel", job_id)
        return held

    def build(self, table: Table, column: str, kind: str, options: dict[str, object]) -> Result:
        flags = [f"--set={name}={value}" for name, value in options.items()]
        flags += ["--replace"] if column in table.model.indexed else []
        return self.jobs(table, "index", "create", table.name, column, "--type", kind, *flags, "--wait")[-1]

    def drop(self, table: Table, column: str) -> Result:
        return self.jobs(table, "index", "drop", table.name, f"{column}_idx", "--wait")[-1]

    def maintain(self, table: Table, job: str, *flags: str) -> Result:
        return self.jobs(table, "table", job, table.name, *flags, "--wait")[-1]

    def clean_up(self, table: Table) -> Result:
        time.sleep(1)  # the shortest retention
        flags = ("--older-than=1s", "--fresh-handles")
        forecast = self.master("table", "cleanup", table.name, *flags, "--dry-run", statuses=ANSWERED)
        return self.maintain(table, "cleanup", *flags) | {"forecast": forecast.get("removes", {})}

    def reclaim(self, table: Table, *flags: str) -> list[Result]:
        return self.jobs(table, "reclaim", table.name, "--yes", "--ignore-rules", *flags)

    def erase(self, table: Table, **_: bool) -> list[Result]:
        time.sleep(1)
        results = self.reclaim(table, "--erase", "--orphan-age=1s")
        if len(results) > 1 and (results[-1]["mutation"], results[-1]["outcome"]) == ("COMPACT", "nothing_to_do"):
            results[-2]["answer"] = results[-1]["answer"]  # no cleanup follows that, so the one before it decides
            results.insert(0, results.pop())
        verdict = results[-1]["answer"]["tables"][0]["erasure"]
        right = verdict["erased"] != ("unerased_since_ms" in results[-1]["figures"])
        require(right or table.raced, "reclaim contradicts the last cleanup", verdict)
        for holder in verdict.get("holders", []):
            if holder["code"] != "NOT_ERASED":  # the master itself may have refused the rewrite
                results.insert(-1, {"mutation": "COMPACT", "outcome": "refused", "message": holder["detail"]})
        return results

    def erase_rows(self, table: Table, where: str) -> Result:
        time.sleep(1)
        answer = self.reclaim(table, "--erase", f"--where={where}", "--orphan-age=1s")[-1]["answer"]
        kept = [self.folder / "up.log", *(file for file in (self.folder / "journal").rglob("*") if file.is_file())]
        leaks = [file.name for file in kept if where.encode() in file.read_bytes()]
        require(not leaks and where not in str(answer), "the filter is kept or shown", leaks)
        verdict = answer["tables"][0]["erasure"] if "tables" in answer else {}
        rows = verdict.get("rows", {})
        losses = {loss["name"]: loss["rows"] for loss in rows.get("lost", [])}
        holders = [holder["detail"] for holder in verdict.get("holders", [])]
        return {"message": str(answer), "finished": rows.get("finished"), "losses": losses, "holders": holders}

    def verify(self, table: Table, **options: object) -> Result:
        words = ["repair", "--dry-run"] if "strategy" in options else ["verify"]
        is_whole = not table.model.incident and not table.model.undeleted
        statuses = (0,) if is_whole else (DAMAGED,) if self.stock else (0, DAMAGED)
        return self.jobs(table, *words, table.name, *integrity_flags(options), statuses=statuses)[-1]

    def repair(self, table: Table, **options: object) -> Result:
        if "accept" in options:
            results = self.jobs(table, "repair", table.name, "--yes", *integrity_flags(options), statuses=(0,))
        else:
            never = table.model.rule.get("never", "")
            self.keep(table, repair=True, never="optimize,replace,compact,cleanup,check")
            results = self.run(table)
            self.keep(table, repair=False, never=never)
        repairs = [result for result in results if result["mutation"] == "REPAIR"]
        return repairs[-1] if repairs else {"outcome": "refused", "message": "no repair has run"}

    def undo(self, table: Table, job: Result) -> Result:
        return self.jobs(table, "undo", job["job_id"], "--yes")[-1]

    def run(self, table: Table) -> list[Result]:
        tables = table.name.removeprefix("local/")
        command = ("run", f"{self.root}tables", self.data, "--tables", tables, "--hours=")
        master = self.master.process
        try:
            lancemaster(*command, statuses=(0, 3))
        except Failed:
            self.stages.settle()
            if self.master.process is master:
                raise
            lancemaster(*command, statuses=(0, 3))  # a run fails with its master, and the next one goes on
        self.suspend(table)
        return self.results(table)

    def suspend(self, table: Table) -> None:
        """Give the rule hours that lie half a day ahead. The harness's pylance hides who the application is."""
        hour = (time.gmtime().tm_hour + 12) % 24
        self.keep(table, hours=f"{hour:02}:00-{hour:02}:30", **{"oldest-reader": f"lance-{table.lance}"})

    def kill(self, victim: str) -> None:
        if victim == "engine":
            self.stages.kill()
        else:
            self.master.process.kill()
            self.master.__exit__()
            self.master.__enter__()


def integrity_flags(options: dict[str, object]) -> list[str]:
    forms = {"copy": "--from={}", "strategy": "--strategy={}", "read_share": "--read-data"}
    return [forms[name].format(value) for name, value in options.items() if name in forms]
