"""conda_install.py LIST PREFIX installs the packages in the file LIST from conda-forge, without needing conda."""

import asyncio
import sys
from pathlib import Path

import rattler

TIMEOUT = 900  # seconds


async def install(packages: list[str], prefix: str) -> None:
    records = await rattler.solve(["conda-forge"], packages, virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, prefix, show_progress=False)


if __name__ == "__main__":
    wanted = Path(sys.argv[1]).read_text().split()
    asyncio.run(asyncio.wait_for(install(wanted, sys.argv[2]), TIMEOUT))
