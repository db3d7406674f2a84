"""Does for Python what hermetic.go does for Go, on import. pytest loads it before Lance; see .pytest.ini."""

import fnmatch
import os
import re
import signal
import time
from pathlib import Path

MARKER = "HERMETIC_TEST"  # the children of a test keep what it has given them


def reset_variables() -> None:
    rules = Path(__file__).with_name("variables.txt").read_text()
    for rule in re.sub("#.*", "", rules).split():
        name, sets, value = rule.partition("=")
        if sets:
            os.environ[name] = value
            continue
        for inherited in fnmatch.filter(os.environ, name.replace("%", "*")):
            del os.environ[inherited]
    time.tzset()


def bypass_proxies() -> None:
    """Add loopback to the hosts that are reached directly."""
    hosts = os.environ.get("no_proxy") or os.environ.get("NO_PROXY", "")
    if hosts != "*":
        hosts = f"localhost,127.0.0.1,::1,{hosts}".rstrip(",")
    os.environ.update(no_proxy=hosts, NO_PROXY=hosts)


def reset_signals() -> None:
    """Unblock all signals, and catch the ignored ones, so that they have their default action in children."""
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    for number in signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ}:  # subprocess resets these
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


if not os.environ.get(MARKER):
    os.environ[MARKER] = "1"
    reset_variables()
    bypass_proxies()
    reset_signals()
    os.umask(0o022)
