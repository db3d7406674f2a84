"""A plugin of pytest that groups the engine's failed tests by the line at which the engine met an error.

The engine turns each error into the outcome of its job, so a test shows only that the outcome is wrong.
"""

from __future__ import annotations

import os
import traceback
from collections import defaultdict

import pytest

CAUSE = "cause"  # a property of a test's report, which also travels from the processes of pytest-xdist
WIDTH = 100  # characters of an error's text


def located(error: BaseException) -> str:
    """Describe an error, with the last line of ours that it came through."""
    frames = [frame for frame in traceback.extract_tb(error.__traceback__) if "/worker/engine/" in frame.filename]
    place = f"{os.path.relpath(frames[-1].filename)}:{frames[-1].lineno}" if frames else "outside the engine"
    first_line = str(error).partition("\n")[0]
    return f"{place}: {type(error).__name__}: {first_line[:WIDTH]}"


@pytest.fixture(autouse=True)
def note_errors(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    from engine import failures  # noqa: PLC0415  # pytest finds the engine only after it has loaded its plugins

    told = failures.told

    def noting(error, table):
        request.node.user_properties.append((CAUSE, located(error)))
        return told(error, table)

    monkeypatch.setattr(failures, "told", noting)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo) -> None:
    if call.excinfo:  # last, since it counts only if the engine met no error
        item.user_properties.append((CAUSE, located(call.excinfo.value)))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    by_place = defaultdict(list)
    for report in terminalreporter.getreports("failed") + terminalreporter.getreports("error"):
        properties = getattr(report, "user_properties", [])  # a module that does not load has none
        cause = next((value for name, value in properties if name == CAUSE), report.longreprtext.splitlines()[-1])
        by_place[cause.partition(": ")[0]].append((report.nodeid.partition("[")[0].rpartition("/")[2], cause))
    for failed in sorted(by_place.values(), key=len, reverse=True):
        test, cause = failed[0]
        more = f" and {len(failed) - 1} more" if len(failed) > 1 else ""
        terminalreporter.write_line(f"FAIL {cause} ({test}{more})")
