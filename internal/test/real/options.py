"""Opens tables as an application would, each in a process with its own variables."""

import os
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from multiprocessing import get_context

import lance
import pyarrow as pa

from robustness.client.protocol import serve


def attempt(uri: str, options: dict[str, str], env: list[str] | None, write: bool) -> None:
    os.environ.update(pair.split("=", 1) for pair in env or [])
    if write:
        lance.write_dataset(pa.table({"id": [1]}), uri, mode="overwrite", storage_options=options)
    lance.dataset(uri, storage_options=options).to_table()


@dataclass
class Table:
    uri: str

    def attempt(self, **setup: object) -> None:
        with ProcessPoolExecutor(1, get_context("fork")) as process:  # Lance has done nothing yet
            process.submit(attempt, self.uri, **setup).result()


serve(Table)
