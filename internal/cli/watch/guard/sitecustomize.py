"""Switches Lance's plan log on, and keeps its filter values out of any stderr that `lancemaster learn` does not read.

Python loads this file at its start, through PYTHONPATH. Lance reads its log settings once, when its library is
loaded, so they are set only for that moment, and no child inherits them. The log cannot be switched off again, so a
stderr that is redirected later gets a filter in front of it. guard.cjs does the same for Node.js.
"""

import os
import sys

TYPE_CHECKING = False  # to import typing would slow down the start of every Python
if TYPE_CHECKING:
    from collections.abc import Callable
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

LIBRARIES = {"lance.lance": "LANCE_LOG", "lancedb._lancedb": "LANCEDB_LOG"}
STDERR = 2
FILTER_SECONDS = 30  # for its start
dup2 = os.dup2


class Guard:
    """Keeps descriptor 2 at a place where plans may go: the stream of learn, a filter, or nowhere."""

    def __init__(self, orders: "dict[str, Any]") -> None:
        self.orders = orders
        self.safe = {orders["stream"]}
        self.is_armed = False

    def load(self, name: str, step: "Callable[[Any], Any]", argument: object) -> "Any":
        """Take a step of loading a library, with plans if this process can keep them to itself."""
        variable = self.orders["variables"].get(name)
        before = os.environ.get(name)
        is_own = not variable or before != variable.get("before")  # the application's setting wins
        if is_own or (name == "LANCE_LOG" and "LANCE_LOG_FILE" in os.environ):
            return step(argument)
        if identity(STDERR) != self.orders["stream"]:
            self.report()
            return step(argument)
        self.arm()
        os.environ[name] = variable["ours"]
        try:
            return step(argument)
        finally:
            del os.environ[name]
            if before is not None:
                os.environ[name] = before

    def arm(self) -> None:
        """Take over os.dup2, so that not even a query that is under way in another thread meets the new stderr."""
        if not self.is_armed:
            self.is_armed = True
            self.safe.add(identity(os.devnull))
            os.dup2 = self.dup2

    def dup2(self, fd: int, fd2: int, inheritable: bool = True) -> int:
        target = identity(fd) if fd2 == STDERR else ""
        if not target or target in self.safe:
            return dup2(fd, fd2, inheritable)
        self.redirect(fd)
        return fd2

    def watch(self, library: "ModuleType") -> None:
        """Check stderr before each call into a library. That finds a redirection by any other means, as by C code."""
        for kind in list(vars(library).values()):
            for name, method in list(vars(kind).items()) if isinstance(kind, type) else ():
                if isinstance(method, type(str.join)) and not name.startswith("__"):
                    setattr(kind, name, self.checked(method))

    def checked(self, method: "Callable[..., Any]") -> "Callable[..., Any]":
        import functools  # noqa: PLC0415 - most processes never get here

        @functools.wraps(method)
        def call(*args: object, **options: object) -> object:
            if identity(STDERR) not in self.safe:
                self.redirect(STDERR)
            return method(*args, **options)

        return call

    def redirect(self, target: int) -> None:
        """Point stderr at a filter that passes all but plans on to a target. Without one, stderr goes nowhere."""
        self.report()
        try:
            entry = self.start_filter(target)
        except Exception:  # the target is closed, or this user may not run the program
            entry = os.open(os.devnull, os.O_WRONLY)
        self.safe.add(identity(entry))
        if entry != STDERR:
            dup2(entry, STDERR)
            os.close(entry)

    def start_filter(self, target: int) -> int:
        """Return the descriptor of its input. It detaches itself, and ends with that input."""
        import subprocess  # noqa: PLC0415

        os.fstat(target)  # a pipe would take the number of a closed one
        output, entry = map(above_stderr, os.pipe())
        try:
            subprocess.run(
                ["plan-log-filter"],  # only the name by which the program knows its task
                executable=self.orders["program"],
                stdin=output,
                stdout=subprocess.DEVNULL,
                stderr=target,
                cwd="/",
                env={},
                start_new_session=True,
                timeout=FILTER_SECONDS,
                check=True,
            )
        except BaseException:
            os.close(entry)
            raise
        finally:
            os.close(output)
        return entry

    def report(self) -> None:
        """Tell learn that it misses queries."""
        try:
            file = os.open(self.orders["report"], os.O_WRONLY | os.O_NOFOLLOW)
            os.write(file, b"!")
            os.close(file)
        except OSError:  # learn has ended
            pass


def above_stderr(fd: int) -> int:
    """Move a descriptor away from the standard ones, which a daemon may have closed."""
    import fcntl  # noqa: PLC0415

    moved = fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, STDERR + 1)
    os.close(fd)
    return moved


def identity(file: "int | str") -> str:
    try:
        status = os.stat(file)  # noqa: PTH116 - pathlib is slow to import
    except OSError:  # it is closed
        return ""
    return f"{status.st_dev}:{status.st_ino}"


class Finder:
    """An import hook that puts the guard around the loading of Lance's libraries."""

    guard: "Guard | None" = None

    def find_spec(self, name: str, path: "Any" = None, *_: object, **__: object) -> "ModuleSpec | None":
        if name not in LIBRARIES or "PLAN_LOG_GUARD" not in os.environ:
            return None
        try:
            return self.guarded(name, path)
        except Exception:  # no fault of ours may fail the application's import, which then logs no plans
            return None

    def guarded(self, name: str, path: "Any") -> "ModuleSpec":
        import json  # noqa: PLC0415
        from importlib.machinery import PathFinder  # noqa: PLC0415

        guard = self.guard = self.guard or Guard(json.loads(os.environ["PLAN_LOG_GUARD"]))
        spec: Any = PathFinder.find_spec(name, path)
        create, execute = spec.loader.create_module, spec.loader.exec_module

        def exec_module(library: "ModuleType") -> None:
            guard.load(LIBRARIES[name], execute, library)
            if guard.is_armed:
                try:  # noqa: SIM105 - contextlib is slow to import, too
                    guard.watch(library)
                except TypeError:  # a release whose classes are immutable has only the guard of os.dup2
                    pass

        spec.loader.create_module = lambda spec: guard.load(LIBRARIES[name], create, spec)
        spec.loader.exec_module = exec_module
        return spec


def load_hidden_module() -> None:
    """Run the sitecustomize that Python would have found without this one."""
    folder = os.path.dirname(__file__)  # noqa: PTH120
    sys.path[:] = [entry for entry in sys.path if entry != folder]
    this = sys.modules.pop(__name__)
    try:
        __import__(__name__)
    except ImportError as error:
        if error.name != __name__:
            raise
    finally:
        sys.modules.setdefault(__name__, this)


sys.meta_path.insert(0, Finder())
load_hidden_module()
