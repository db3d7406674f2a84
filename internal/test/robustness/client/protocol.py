"""A request is a line of JSON, [function, table, {arguments}], and its answer has a "value" or an "error".

An Arrow table travels as {"arrow": its IPC stream in base64}.
"""

import base64
import gc
import json
import os
import sys
import warnings
from collections.abc import Callable
from typing import Any

import pyarrow as pa


def encode(message: object) -> str:
    def stream(rows: pa.Table) -> dict[str, str]:
        sink = pa.BufferOutputStream()
        with pa.ipc.new_stream(sink, rows.schema) as writer:
            writer.write_table(rows)
        return {"arrow": base64.b64encode(sink.getvalue()).decode()}

    return json.dumps(message, default=stream)


def decode(line: str) -> Any:
    def table(fields: dict[str, Any]) -> object:
        return pa.ipc.open_stream(base64.b64decode(fields["arrow"])).read_all() if "arrow" in fields else fields

    return json.loads(line, object_hook=table)


def serve(application: Callable[[str], object]) -> None:
    """Answer each request with a method of application(table). Requests that name the same `handle` share that object.

    The function "close" drops it. All other requests get a new one, whose cache can hide no damage.
    """
    warnings.simplefilter("ignore")  # the calls that all releases have are deprecated in the newest
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # libraries log to stdout
    gc.freeze()  # so that a collection need not visit the libraries
    handles: dict[tuple[str, str], object] = {}

    def call(function: str, table: str, arguments: dict[str, Any]) -> object:
        handle = arguments.pop("handle", "")
        if function == "close":
            handles.pop((table, handle), None)
            return gc.collect()  # a traceback may still hold its files open
        opened = handles.get((table, handle)) or application(table)
        if handle:
            handles[table, handle] = opened
        return getattr(opened, function)(**arguments)

    for line in sys.stdin:
        try:
            answer = encode({"value": call(*decode(line))})
        except BaseException as error:  # a panic in Lance is no Exception
            answer = encode({"error": repr(error)})
        print(answer, file=answers, flush=True)
    os._exit(0)  # some releases abort while the interpreter shuts down
