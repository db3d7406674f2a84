"""Prints the public interface of the Python module in a folder, one fact a line. An addition changes no line."""

from __future__ import annotations

import dis
import importlib
import inspect
import sys
import typing
from collections.abc import Callable, Iterator
from inspect import Parameter
from typing import Any
from unittest import mock

import typing_extensions  # noqa: F401 - it must be loaded before TYPE_CHECKING is set


def function_facts(name: str, function: Callable[..., Any]) -> Iterator[str]:
    signature = inspect.signature(function)
    required = []
    for position, parameter in enumerate(signature.parameters.values()):
        if parameter.kind is Parameter.VAR_KEYWORD:
            (options,) = typing.get_args(typing.get_type_hints(function)[parameter.name])
            yield from (f"{name} takes {option}" for option in options.__annotations__)
        elif parameter.kind is not Parameter.VAR_POSITIONAL:
            yield f"{name} takes {parameter.name}"
            if parameter.kind is not Parameter.KEYWORD_ONLY:
                yield f"{name} takes {parameter.name} at position {position}"
            if parameter.default is Parameter.empty:
                required.append(parameter.name)
            else:
                yield f"{name} has the default {parameter.name}={parameter.default!r}"
    yield f"{name} requires {required}"
    yield f"{name} returns {signature.return_annotation}"


def class_facts(name: str, cls: type) -> Iterator[str]:
    yield from (f"{name} is a {base.__name__}" for base in cls.__mro__[1:-1])
    if typing.is_typeddict(cls):
        yield from (f"{name} has the key {key}" for key in cls.__annotations__)
        return
    for owner in (base for base in cls.__mro__ if base.__module__.startswith("lancemaster")):
        yield from (f"{name}.{field} is {kind}" for field, kind in inspect.get_annotations(owner).items())
        for member, value in vars(owner).items():
            if member == "__init__":
                stored = (step.argval for step in dis.get_instructions(value) if step.opname == "STORE_ATTR")
                yield from (f"{name}.{field} exists" for field in stored if not field.startswith("_"))
            elif not member.startswith("_") or member in ("__enter__", "__exit__"):
                yield f"{name}.{member} exists"
                if inspect.isfunction(value):
                    yield from function_facts(f"{name}.{member}", value)


def main() -> None:
    sys.path.insert(0, sys.argv[1])
    sys.modules["lance"] = mock.Mock(LanceDataset=object)  # pylance cannot be loaded while TYPE_CHECKING is set
    # The module is not installed, and declares its keyword arguments only for type checkers.
    with mock.patch("importlib.metadata.version"), mock.patch("typing.TYPE_CHECKING", True):
        module = importlib.import_module("lancemaster")
    for name in [*module.__all__, "__version__"]:
        value = getattr(module, name)
        facts = [f"{name} exists"]
        if inspect.isclass(value):
            facts += class_facts(name, value)
        elif inspect.isfunction(value):
            facts += function_facts(name, value)
        print(*(f"python {fact}" for fact in facts), sep="\n")


if __name__ == "__main__":
    main()
