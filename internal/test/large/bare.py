"""Builds with bare pylance the indexes that lancemaster has chosen."""

import json
from pathlib import Path
from typing import Any

from robustness.processes import PYTHON, run

BUILD = """
import json, sys, lance
ds = lance.dataset(sys.argv[1])
for column, kind, settings in json.loads(sys.argv[2]):
    (ds.create_index if kind.startswith("IVF") else ds.create_scalar_index)(column, kind, **settings)
"""


def build(table: Path, indexes: dict[str, Any], patience: int) -> None:
    """Build an index on each column, as the measurement of a job describes it."""
    builds = [(column, index["type"], settings_of(index)) for column, index in indexes.items()]
    run(PYTHON, "-c", BUILD, table, json.dumps(builds), patience=patience)


def settings_of(index: dict[str, Any]) -> dict[str, int]:
    """Return the parameters of a chosen index that are not Lance's defaults."""
    pairs = (setting.split("=") for setting in index.get("set", []))
    return {name: int(value) for name, value in pairs if name.startswith("num_")}
