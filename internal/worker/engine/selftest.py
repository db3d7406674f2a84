"""Tries this pylance before the worker takes jobs."""

from __future__ import annotations

import tempfile

import lance

from engine import pin
from engine.job import Cluster
from engine.lancelib.errors import brief
from engine.lancelib.kinds import KINDS
from engine.operations import OPERATIONS, offered
from engine.outcome import Outcome
from engine.protocol import Result
from engine.request import SelfTest
from engine.safety import compatibility


def run(request: SelfTest, cluster: Cluster | None = None) -> Result:
    """Say what this worker can do. One that only reads or cleans up has nothing to try."""
    try:
        if request.read_only or not compatibility.may_write():
            does = [name for name in offered() if OPERATIONS[name].read_only]
            return {"outcome": Outcome.DONE, "pylance": lance.__version__, "types": [], "does": does}
        if request.only_cleanup:
            return {"outcome": Outcome.DONE, "pylance": lance.__version__, "types": [], "does": ["CLEANUP"]}
        if cluster:
            cluster.connect()
        types = buildable_types(request)
    except BaseException as error:  # a panic in Lance is no Exception
        return {"outcome": Outcome.FAILED, "message": brief(error)}
    return {"outcome": Outcome.DONE, "pylance": lance.__version__, "types": types, "does": offered()}


def buildable_types(request: SelfTest) -> list[str]:
    """A brief worker tries no index. With the very release that the engine is tested with, it tries nothing at all."""
    if request.brief and lance.__version__ == pin.PYLANCE:
        return list(KINDS)
    from engine.pylance_trials import check_seal, works  # noqa: PLC0415 - it loads all that a build needs

    with tempfile.TemporaryDirectory() as folder:
        types = [name for name in KINDS if request.brief or works(f"{folder}/{name}", name)]
        check_seal(f"{folder}/sealed")
    return types
