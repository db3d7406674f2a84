"""Serves the worker that started this process: python -m engine [--ray] [--compile]."""

from __future__ import annotations

import gc
import sys
from importlib.util import cache_from_source
from pathlib import Path

from engine import budget, pin
from engine.message import Message, Reason
from engine.protocol import Pipes

OLDEST = min(13, pin.major(pin.PYLANCE))  # of pylance, even to check indexes; what is older was never tried
REQUIREMENT = f"pylance[numpy]=={pin.PYLANCE}"
MISSING_PACKAGE = 3  # exit code

gc.disable()  # what the imports create stays for good
if "--compile" in sys.argv and not Path(cache_from_source(__file__)).exists():
    import compileall
    from py_compile import PycInvalidationMode

    # It is for the worker's later processes, whose copies of the source have other timestamps.
    compileall.compile_dir(Path(__file__).parent, quiet=2, invalidation_mode=PycInvalidationMode.UNCHECKED_HASH)
budget.apply()
try:
    import lance

    if pin.major(lance.__version__) < OLDEST:
        why = f"{sys.executable} has pylance {lance.__version__}, and a worker needs {OLDEST} or newer"
        # An application may depend on this version.
        cure = f"leave it as it is, make a separate environment with {REQUIREMENT}, and name its Python with --python"
        print(Message(Reason.WORKER_OUTDATED, why, cure), file=sys.stderr)
        sys.exit(MISSING_PACKAGE)

    from engine import operations, selftest
    from engine.job import Cluster
    from engine.request import SelfTest, typed

    cluster: Cluster | None = None
    if "--ray" in sys.argv:
        from engine.indexes.spread import Ray

        cluster = Ray()
except ImportError as error:
    if sys.version_info < (3, 10) or not isinstance(error, ModuleNotFoundError):
        raise  # no package is merely missing, and the worker finds out what else is wrong
    package = error.name if error.name in {"ray", "numpy"} else REQUIREMENT
    install = (sys.executable, "-m", "pip", "install", package)
    print(Message(Reason.WORKER_OUTDATED, str(error), "run", install), file=sys.stderr)
    sys.exit(MISSING_PACKAGE)

gc.freeze()
gc.enable()
worker = Pipes()
while True:
    line = worker.request()
    if "selftest" in line:
        worker.result(selftest.run(typed(SelfTest, line), cluster))
    else:
        worker.result(operations.run(line, worker, cluster))
