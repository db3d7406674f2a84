"""A step is a line of words, such as "upsert 50 10". It calls the function of that name, with the table first."""

import enum
import json
import re
from collections.abc import Callable

from robustness import T
from robustness.table import Table


class Trait(enum.Flag):
    EVENT = 0
    WRITE = enum.auto()  # of the application, which syncs nothing, so a crash can destroy it
    FORK = enum.auto()  # of the application, on another root than main
    OURS = enum.auto()
    LOCAL = enum.auto()  # an object store has nothing like it
    WHILE_DAMAGED = enum.auto()
    WHILE_SYNCING = enum.auto()


class Skip(Exception):
    """The step does not apply to the table as it is."""


STEPS: dict[str, tuple[Callable[..., None], Trait]] = {}


def step(traits: Trait) -> Callable:
    def register(function: Callable[..., None]) -> Callable[..., None]:
        STEPS[function.__name__.replace("_", "-")] = (function, traits)
        return function

    return register


def only_if(applies: object) -> None:
    if not applies:
        raise Skip


def only_with(value: T | None) -> T:
    if not value:
        raise Skip
    return value


def traits_of(line: str) -> Trait:
    return STEPS[line.split(maxsplit=1)[0]][1]


def perform(table: Table, name: str, *words: object) -> None:
    """Call a step. A word like key=value is a keyword argument."""
    arguments = []
    options = {}
    for word in map(str, words):
        key, _, text = word.rpartition("=")
        value = json.loads(text) if re.fullmatch(r"-?\d+|true|false", text) else text
        if key:
            options[key] = value
        else:
            arguments.append(value)
    STEPS[name][0](table, *arguments, **options)
