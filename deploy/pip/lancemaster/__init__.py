"""Keeps searches on Lance tables fast and right.

    lancemaster.run("~/tables", index="vector")      # once, as from cron

    with lancemaster.up("~/tables") as master:       # beside an application
        master.keep("local/**", index="vector")

Each call runs the program lancemaster, so values are written as on its command line.
"""

from importlib import metadata

from lancemaster._client import Client, connect
from lancemaster._hold import hold
from lancemaster._integrity import Verified, repair, undo, verify
from lancemaster._local import Master, run, up
from lancemaster._pin import Pin, create_pin, extend_pin, list_pins, pin, release_pin
from lancemaster._program import Error, Failed, Rule, TimedOut, UsageError
from lancemaster._results import Gains, IndexGain, Job, Measurement, Plan, Run, Status

__version__ = metadata.version("lancemaster")
__all__ = [
    "Client",
    "Error",
    "Failed",
    "Gains",
    "IndexGain",
    "Job",
    "Master",
    "Measurement",
    "Pin",
    "Plan",
    "Rule",
    "Run",
    "Status",
    "TimedOut",
    "UsageError",
    "Verified",
    "connect",
    "create_pin",
    "extend_pin",
    "hold",
    "list_pins",
    "pin",
    "release_pin",
    "repair",
    "run",
    "undo",
    "up",
    "verify",
]
