"""Takes back a build, a rebuild, a drop or a repair, and keeps the rows that were written since."""

from __future__ import annotations

from engine.damage.versions import History, Roots
from engine.integrity import undo_index, undo_repair
from engine.job import ROUNDS, Job
from engine.outcome import Failure, Outcome
from engine.protocol import Result
from engine.request import UndoRequest
from engine.safety.writers import Postponed


def undo(job: Job[UndoRequest]) -> Result:
    undone = job.request.undoes
    number, done = undone.job_id, ""
    for _ in range(ROUNDS):
        try:
            if undone.mutation == "REPAIR":
                done = undo_repair.take_back(job, undone.uuid)
            else:
                done = undo_index.take_back(job, History(Roots(job.table)), undone)
        except Failure as failure:
            if failure.outcome == Outcome.CONFLICT and not isinstance(failure, Postponed):
                continue
            if failure.outcome == Outcome.REFUSED:
                raise failure.within(f"job {number} cannot be undone") from failure
            raise
        if done or job.request.attempt > 1:  # an earlier attempt may have died after its commit
            return {"outcome": Outcome.DONE, "message": f"undid job {number}{': ' if done else ''}{done}"}
        return {"outcome": Outcome.NOTHING_TO_DO, "message": f"job {number} is undone already"}
    raise Failure(Outcome.CONFLICT, f"others changed the table during each of {ROUNDS} tries", retry=True)
