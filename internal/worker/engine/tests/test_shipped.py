"""What Ray sends to its nodes must work there without the engine. This reads the source, so it needs no Ray."""

import ast
import symtable
from pathlib import Path

SPREAD = Path(__file__).parents[1] / "indexes" / "spread.py"
SENT = {"build_part", "Access", "Pulse", "Sweeper"}


def globals_of(scope):
    own = {symbol.get_name() for symbol in scope.get_symbols() if symbol.is_global()}
    return own.union(*map(globals_of, scope.get_children()))


def test_tasks_and_actors_use_no_other_module_of_the_engine():
    source = SPREAD.read_text()
    uses = {s.get_name(): globals_of(s) for s in symtable.symtable(source, SPREAD.name, "exec").get_children()}
    assert uses.keys() >= SENT
    reached = set(SENT)
    while more := set().union(*(uses.get(name, ()) for name in reached)) - reached:
        reached |= more
    of_the_engine = {
        alias.asname or alias.name
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.ImportFrom) and node.module.startswith("engine")
        for alias in node.names
    }
    assert reached & of_the_engine == {"OWN_IDS"}  # strings, which are sent by value
