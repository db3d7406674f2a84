"""Finds the engine's calls that the installed pylance does not take. It runs in the root of the repository.

mypy knows the type of each object that the engine uses. But the stubs of Lance's compiled classes omit some of what
they have, so a complaint counts only if the loaded module bears it out.
"""

from __future__ import annotations

import contextlib
import importlib
import inspect
import pkgutil
import re
import sys
from collections.abc import Iterator

import lance
from mypy import api

ENGINE = "internal/worker/engine"
NO_ATTRIBUTE = re.compile(r'"(?:type\[)?(?P<owner>[\w.]+)\]?" has no attribute "(?P<name>\w+)"')
NO_KEYWORD = re.compile(r'Unexpected keyword argument "(?P<name>\w+)" for "(?P<call>\w+)"(?: of "(?P<owner>\w+)")?')
BREAKS = ("[attr-defined]", "[call-arg]")  # other complaints are about declared types, which no call checks


def named(name: str) -> Iterator[object]:
    """Yield the modules, classes and functions of pylance that have a name."""
    for path, module in list(sys.modules.items()):
        if path.partition(".")[0] == "lance":
            if path == name:
                yield module
            if name in vars(module):
                yield vars(module)[name]


def takes(function: object, keyword: str) -> bool:
    try:
        return callable(function) and keyword in inspect.signature(function).parameters
    except ValueError:  # compiled without a signature
        return False


def works(complaint: str) -> bool:
    if found := NO_ATTRIBUTE.search(complaint):
        return any(hasattr(owner, found["name"]) for owner in named(found["owner"]))
    if found := NO_KEYWORD.search(complaint):
        methods = [getattr(owner, found["call"], None) for owner in named(found["owner"] or "")]
        return any(takes(function, found["name"]) for function in methods or named(found["call"]))
    return not complaint.endswith(BREAKS)


def main() -> None:
    for module in pkgutil.iter_modules(lance.__path__, "lance."):
        with contextlib.suppress(ImportError):  # some are for PyTorch or TensorFlow
            importlib.import_module(module.name)
    output, errors, status = api.run([ENGINE])
    if status > 1:
        sys.exit(f"FAIL mypy: {output}{errors}")
    broken = 0
    for complaint in output.splitlines():
        if ": error: " not in complaint:
            continue
        if works(complaint):
            print(f"only its declarations differ, which `make lint` will report: {complaint}")
        else:
            print("FAIL", complaint.replace(" error: ", " "))
            broken += 1
    print(f"{broken} calls are broken")
    sys.exit(bool(broken))


if __name__ == "__main__":
    main()
