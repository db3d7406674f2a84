"""Each command pays for what the engine imports."""

import subprocess
import sys
from pathlib import Path


def test_the_engine_starts_without_the_namespace_client():
    """It takes longer to load than all else."""
    script = (
        "import sys, engine.selftest; from engine.operations import OPERATIONS, load;"
        "[load(operation.function) for operation in OPERATIONS.values()]; sys.exit('lance_namespace' in sys.modules)"
    )
    assert (
        subprocess.run([sys.executable, "-B", "-c", script], cwd=Path(__file__).parents[2], check=False).returncode == 0
    )
