"""The LanceDB of the application: Python's, or the Node client in the folder that its command line names."""

import importlib
import sys
from typing import Any

lancedb: Any = importlib.import_module("node" if sys.argv[1:] else "lancedb")
if not sys.argv[1:]:
    importlib.import_module("lancedb.index")
