"""Runs applications on maintained tables, beside untouched ones and a cron job; see docs/contributing/testing.md."""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from applications.cases import CASES, LIBRARIES, RETENTION, Case
from applications.learning import Learning
from applications.lessons import LESSONS
from applications.story import Story
from robustness import Failed
from robustness.client import Client
from robustness.processes import PATIENCE, PROGRAM, PYTHON, run

AT_ONCE = 3  # runs of lancemaster
QUIET = {
    "AGNO_TELEMETRY": "false",
    "ANONYMIZED_TELEMETRY": "false",
    "CREWAI_DISABLE_TELEMETRY": "true",
    "CREWAI_DISABLE_TRACKING": "true",
    "CREWAI_DISABLE_VERSION_CHECK": "true",
    "CREWAI_TRACING_ENABLED": "false",
    "LANGSMITH_TRACING": "false",
    "LITELLM_LOCAL_MODEL_COST_MAP": "true",
    "OTEL_SDK_DISABLED": "true",
    "OPENBLAS_NUM_THREADS": "1",  # its idle threads spin
}


def maintain(folder: Path, case: Case, stories: list[Story]) -> None:
    """Run the README's line. Where versions are to go, run it again once those that it replaced have expired."""
    for pause in [0, RETENTION + 1] if case.cleans else [0]:
        time.sleep(pause)
        command = [PROGRAM, "run", folder, *case.flags(), "--python", PYTHON]
        command += stories[0].flags if case.cron else ["-o", "json"]
        ran = run(*command, statuses=range(256) if case.cron else (0,), patience=4 * PATIENCE)
        with folder.with_suffix(".log").open("a") as log:
            print(ran.stderr, ran.stdout, file=log)
        if case.cron:
            stories[0].status = ran.returncode
            stories[0].output = (ran.stderr + ran.stdout).replace(str(folder), "FOLDER")
            return
        for job in json.loads(ran.stdout)["jobs"]:
            for story in stories:
                if job["state"] == "COMMITTED" and job["target"]["locator"].endswith(str(story.kept)):
                    story.jobs[job["intent"]["mutation"]] += 1


def advance(story: Story, steps: Iterator[None]) -> str:
    """Play a story up to the next run. Return how it has ended, or nothing if it goes on."""
    try:
        next(steps)
    except StopIteration:
        print(f"ok   {story.name}: {story.summary()}", flush=True)
        return "passed"
    except Failed as failure:
        print(f"FAIL {story.name}, after run {story.runs}: {failure}{story.complaints()}", flush=True)
        return "failed"
    return ""


def play(case: Case, stories: list[Story]) -> int:
    """Play stories in step, so that one run maintains all their tables. Return how many have passed."""
    folder = stories[0].kept.parents[0 if case.cron else 1]
    playing = [(story, story.play()) for story in stories]
    passed = 0
    with ThreadPoolExecutor() as pool:
        while playing:
            ends = list(pool.map(lambda pair: advance(*pair), playing))
            passed += ends.count("passed")
            playing = [pair for pair, end in zip(playing, ends, strict=True) if not end]
            try:
                if playing:
                    maintain(folder, case, stories)
            except Failed as failure:
                print(f"FAIL {stories[0].name if case.cron else case.name}: {failure}", flush=True)
                break
    return passed


def learn(learning: Learning) -> bool:
    """Play a lesson. Return whether it has passed."""
    try:
        print(f"ok   {learning.lesson.name}: {learning.play()}", flush=True)
    except Failed as failure:
        print(f"FAIL {learning.lesson.name}: {failure}", flush=True)
        return False
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("environments", type=Path, help="a folder with an environment for each library")
    parser.add_argument("--only", default="", help="a regular expression for the names of the stories")
    args = parser.parse_args()
    chosen = [
        (c, lib) for c in CASES for lib in LIBRARIES if c.fits(lib) and re.search(args.only, f"{c.name}-{lib.name}")
    ]
    lessons = [lesson for lesson in LESSONS if re.search(args.only, lesson.name)]
    total = len(chosen) + len(lessons)
    if not total:
        parser.error("nothing to run; check --only")
    root = Path(tempfile.mkdtemp(prefix="applications-")).resolve()
    os.environ.update(QUIET, XDG_DATA_HOME=str(root))
    with ThreadPoolExecutor(AT_ONCE) as pool:
        learnings = [Learning(lesson, args.environments, root / lesson.name) for lesson in lessons]
        passed = sum(pool.map(learn, learnings))
    with ExitStack() as stack:
        apps = {
            lib: stack.enter_context(Client(*lib.command(args.environments), log=root / f"{lib.name}.log"))
            for lib in dict.fromkeys(lib for _, lib in chosen)
        }
        for case in CASES:
            stories = [
                Story(lib, case, root / case.name, apps[lib], args.environments) for c, lib in chosen if c == case
            ]
            groups = [[story] for story in stories] if case.cron else [stories] * bool(stories)
            with ThreadPoolExecutor(AT_ONCE) as pool:
                passed += sum(pool.map(partial(play, case), groups))
    print(f"applications: {passed} passed, {total - passed} failed")
    if passed < total:
        sys.exit(f"tables and logs are in {root}")
    shutil.rmtree(root)


if __name__ == "__main__":
    main()
