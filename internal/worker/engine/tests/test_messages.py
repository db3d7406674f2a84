"""Advice and commands are fields of a message, never a part of its prose."""

import ast
import json
import re
from dataclasses import asdict
from pathlib import Path

import pytest

from engine.integrity.rebuild import obstacle_in
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Outcome, Refusal
from engine.protocol import failure_result

ENGINE = Path(__file__).parent.parent
VERBS = (
    "add|adjust|allow|ask|build|check|choose|confirm|create|delete|drop|fill|free|give|install|keep|leave|lower|make|"
    "mount|move|name|raise|read|rebuild|remove|repair|restore|run|see|set|submit|try|undo|upgrade|use|wait"
)
ADVICE = re.compile(rf"; (?:(?:if|to|for|with) [^,;]*, )?(?:--|(?:{VERBS})\b)")
COMMAND = re.compile(r"lancemaster (?:index|job|keep|reclaim|repair|run|table|undo|verify|worker)\b")


def texts(path: Path) -> list[str]:
    """Return the strings of a module, without its docstrings."""
    nodes = list(ast.walk(ast.parse(path.read_text())))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    constants = [node for node in nodes if isinstance(node, ast.Constant) and node not in docstrings]
    return [node.value for node in constants if isinstance(node.value, str)]


@pytest.mark.long
def test_no_text_has_advice_after_a_semicolon_or_a_command():
    modules = [path for path in ENGINE.rglob("*.py") if "tests" not in path.relative_to(ENGINE).parts]

    found = [text for path in modules for text in texts(path) if ADVICE.search(text) or COMMAND.search(text)]

    assert modules
    assert found == []


def test_a_failure_keeps_its_code_and_step_in_a_larger_one():
    cause = Refusal(Reason.FOREIGN_FILES, "a; b", "mend it with", lancemaster("repair", TABLE, "--from", "a b"))

    result = json.loads(json.dumps(failure_result(cause.within("c").after(["d"])), default=asdict))

    assert result["message"] == "d; c: a; b; mend it with: lancemaster repair TABLE --from 'a b'"
    assert result["reason"] == "FOREIGN_FILES"
    assert result["parts"]["detail"] == "d; c: a; b"
    assert result["parts"]["command"] == ["lancemaster", "repair", "TABLE", "--from", "a b"]


def test_a_repair_judges_the_failure_of_a_rebuild_by_its_code():
    permanent = Refusal(Reason.INVALID, "not enough disk space; really", "do this")
    passing = Failure(Outcome.REFUSED, Message(Reason.DISK_FULL, "nonsense"))

    assert obstacle_in(permanent) == "not enough disk space; really"
    with pytest.raises(Failure):
        obstacle_in(passing)
