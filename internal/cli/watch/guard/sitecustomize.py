"""Keeps Lance's plans, which contain filter values, out of any stderr that `lancemaster learn` does not read.

Python loads this file at its start, through PYTHONPATH. Lance reads its log settings once, when its library is
loaded, so they are put back just before that if stderr has been redirected. guard.cjs does the same for Node.js.
"""

import os
import sys

LIBRARIES = ("lance.lance", "lancedb._lancedb")


class Guard:
    """An import hook that finds no module, and only notices when a library of Lance is about to be loaded."""

    logs_plans = False  # a library was loaded with the plan log, which cannot be turned off again

    def find_spec(self, name: str, *_: object, **__: object) -> None:
        if name in LIBRARIES and "PLAN_LOG_GUARD" in os.environ:
            try:  # noqa: SIM105 - to import contextlib would slow down the start of every Python
                self.check()
            except Exception:  # no fault of ours may fail the application's import
                pass

    def check(self) -> None:
        import json  # noqa: PLC0415 - most processes never get here

        orders = json.loads(os.environ["PLAN_LOG_GUARD"])
        if stderr_identity() == orders["stream"]:
            self.logs_plans = True
            return
        for variable in orders["variables"]:
            if os.environ.get(variable["name"]) != variable["ours"]:
                continue
            del os.environ[variable["name"]]
            if "before" in variable:
                os.environ[variable["name"]] = variable["before"]
        if not self.logs_plans:
            # The file stays open, which tells learn that this process and its forks log no plans.
            os.write(os.open(orders["report"], os.O_WRONLY | os.O_NOFOLLOW), b"!")


def stderr_identity() -> str:
    try:
        status = os.fstat(2)
    except OSError:  # it is closed
        return ""
    return f"{status.st_dev}:{status.st_ino}"


def load_hidden_module() -> None:
    """Run the sitecustomize that Python would have found without this one."""
    folder = os.path.dirname(__file__)  # noqa: PTH120 - pathlib is slow to import, too
    sys.path[:] = [entry for entry in sys.path if entry != folder]
    this = sys.modules.pop(__name__)
    try:
        __import__(__name__)
    except ImportError as error:
        if error.name != __name__:
            raise
    finally:
        sys.modules.setdefault(__name__, this)


sys.meta_path.insert(0, Guard())
load_hidden_module()
