"""Finds the environment variables and error texts that our source names, and the installed pylance lacks.

It runs in the root of the repository: texts.py PYTHON, where that Python has the pinned pylance. No test can provoke
every error, and Lance ignores a variable that it does not know, so this looks for the words in the library's files.
"""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ERRORS = Path("internal/worker/engine/lancelib/errors.py")
VARIABLE = re.compile(r"\b(?:LANCE|RAYON|TOKIO)_[A-Z_]*[A-Z]\b")
PHRASE = re.compile(r"[A-Za-z][A-Za-z ]{5,}[a-z]")  # shorter ones occur in any library
TESTS = re.compile(r"/(test|tests|testdata)/|_test\.go$")
Use = tuple[str, str]  # a word, and its file and line


def library(python: str) -> bytes:
    """Return the code of a Python's pylance."""
    script = "import importlib.util; print(importlib.util.find_spec('lance').origin)"
    folder = Path(subprocess.check_output([python, "-c", script], text=True).strip()).parent
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.suffix in (".py", ".so"))


def variables() -> Iterator[Use]:
    for path in sorted(Path("internal").rglob("*")):
        if path.suffix in (".go", ".py") and not TESTS.search(str(path)):
            for number, line in enumerate(path.read_text().splitlines(), 1):
                for name in VARIABLE.findall(line):
                    yield name, f"{path}:{number}"


def phrases() -> Iterator[Use]:
    """Yield the plain parts of the patterns of errors."""
    nodes = list(ast.walk(ast.parse(ERRORS.read_text())))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
            for phrase in PHRASE.findall(re.sub(r"\\\w", "|", node.value)):
                yield phrase, f"{ERRORS}:{node.lineno}"


def main() -> None:
    pinned = library(sys.argv[1])
    candidate = library(sys.executable)
    # What the pinned one lacks too is not Lance's: a reason code of ours, or an error of the system or a store.
    names = [use for use in variables() if use[0].encode() in pinned]
    texts = [use for use in phrases() if use[0].encode() in pinned]
    if not names or not texts:
        sys.exit("FAIL found no variables or no texts, so this would check nothing")
    faults = [f"{place}: it reads no {name}" for name, place in names if name.encode() not in candidate]
    faults += [f'{place}: no error says "{text}"' for text, place in texts if text.encode() not in candidate]
    for fault in faults:
        print("FAIL", fault)
    print(f"{len(faults)} of {len(names)} variables and {len(texts)} error texts are missing")
    sys.exit(bool(faults))


if __name__ == "__main__":
    main()
