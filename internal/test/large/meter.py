"""Measures what all descendants of this process use together. It reads Linux's /proc."""

from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

LIMIT = 6 * 3600  # seconds for one command


@dataclass
class Usage:
    seconds: float
    cpu: float
    memory: int  # at the peak
    written: int  # with temporary files
    output: str


def descendants(process: Path) -> Iterator[Path]:
    with contextlib.suppress(OSError):  # it has ended
        for file in process.glob("task/*/children"):
            for child in file.read_text().split():
                yield Path("/proc", child)
                yield from descendants(Path("/proc", child))


def words(file: str) -> Iterator[list[str]]:
    for process in descendants(Path("/proc/self")):
        with contextlib.suppress(OSError):
            yield (process / file).read_text().rpartition(")")[2].split()


def resident() -> int:
    return sum(int(fields[1]) for fields in words("statm")) * os.sysconf("SC_PAGE_SIZE")


def cpu() -> float:
    """A process counts its children too, once they have ended."""
    running = sum(sum(map(int, fields[11:15])) for fields in words("stat")) / os.sysconf("SC_CLK_TCK")
    return running + os.times().children_user + os.times().children_system


def written() -> int:
    counters = [Path("/proc/self/io").read_text().split(), *words("io")]
    return sum(int(fields[fields.index("write_bytes:") + 1]) for fields in counters)


def measure(*command: object, check: bool = True) -> Usage:
    os.sync()  # or it would wait for what was written before
    began, used, wrote = time.monotonic(), cpu(), written()
    peak = 0
    with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
        with subprocess.Popen(list(map(str, command)), stdout=output, stderr=errors) as process:
            while process.poll() is None and time.monotonic() < began + LIMIT:
                peak = max(peak, resident())
                time.sleep(0.1)
            process.kill()
        output.seek(0)
        errors.seek(0)
        if check and process.returncode:
            raise SystemExit(f"{command} ended with status {process.returncode}\n{output.read()}{errors.read()}")
        return Usage(time.monotonic() - began, cpu() - used, peak, written() - wrote, output.read())
