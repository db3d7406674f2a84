"""A series of power cuts, each on a new file system."""

from __future__ import annotations

import argparse
import os
import random
import shutil
import sys
import tempfile
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

from powercut import filesystem

PATIENCE = 600  # seconds


class Cuts:
    def __init__(self, name: str, parser: argparse.ArgumentParser, parallel: int) -> None:
        parser.add_argument("--cuts", type=int, default=200)
        parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
        parser.add_argument("--parallel", type=int, default=parallel)
        self.options = parser.parse_args()
        if os.geteuid():
            sys.exit("power cuts need root, to mount an image on a loop device")
        self.name = name
        self.top = Path(tempfile.mkdtemp(prefix=f"{name}-"))
        self.failed: list[int] = []
        print(f"{name}: seed {self.options.seed}, in {self.top}")

    def attempt(self, trial: Callable[[filesystem.FileSystem, int], Any], number: int) -> Any:
        """Return the result of a trial. If it fails, keep its folder and return None."""
        folder = self.top / str(number)
        folder.mkdir()
        try:
            with filesystem.mounted(folder) as system:
                result = trial(system, number)
        except Exception:
            print(f"{self.name} {number} FAILED; see {folder}\n{traceback.format_exc(limit=-2)}")
            self.failed.append(number)
            return None
        shutil.rmtree(folder)
        return result

    def finish(self, summary: str) -> None:
        print(f"{self.name}: {self.options.cuts - len(self.failed)} of {self.options.cuts} cuts passed; {summary}")
        if self.failed:
            sys.exit(1)
        self.top.rmdir()
