"""An application of any LanceDB release. Each input line names a function, a table and a case; each gets an answer."""

from __future__ import annotations

import inspect
import json
import sys
import warnings
from pathlib import Path
from typing import Any

import rows
from cases import COMMON, STABLE, VECTORS, Case
from library import lancedb
from probes import Probes

FRAGMENT = 170  # rows
CONFIGS = {"FM": "Fm", "NGRAM": "NGram", "ZONEMAP": "ZoneMap", "RTREE": "RTree"}  # create_scalar_index lacks them


def opened(path: Path) -> Any:
    return lancedb.connect(path.parent).open_table(path.stem)


def fill(path: Path, case: Case) -> None:
    """Write three fragments."""
    options = {"storage_options": {"new_table_enable_stable_row_ids": "true"}} if STABLE in case.features else {}
    table = lancedb.connect(path.parent, **options).create_table(path.stem, schema=rows.schema(case))
    for start in range(0, 3 * FRAGMENT, FRAGMENT):
        Probes(case, table).add([rows.row(case, key, key) for key in range(start, start + FRAGMENT)])


def create(path: Path, case: Case) -> None:
    fill(path, case)
    opened(path).delete("id % 37 = 36")


def index(path: Path, case: Case) -> None:
    """Build the index with this release, in its own format."""
    table, parameters = opened(path), case.parameters
    parameters.pop("format_version", None)
    if case.type in VECTORS:
        known = inspect.signature(table.create_index).parameters
        parameters = {name: value for name, value in parameters.items() if name in known or name != "max_iterations"}
        table.create_index(vector_column_name="vector", index_type=case.type, **parameters)
    elif case.type == "INVERTED":
        table.create_fts_index("value", use_tantivy=False, **parameters)
    elif config := getattr(lancedb.index, CONFIGS.get(case.type, ""), None):
        for column in case.indexed:
            table.create_index(column, config=config())
    else:
        for column in case.indexed:
            table.create_scalar_index(column, index_type=case.type)


def common_index(path: Path, case: Case) -> None:
    """Build one of the indexes that share a table of texts, with LanceDB's defaults."""
    table = opened(path)
    column = COMMON[case.type]
    if case.type in VECTORS:
        # The oldest releases lack the type, and build an IVF_PQ.
        kind = {"index_type": case.type} if hasattr(lancedb.index, "IvfFlat") else {"num_sub_vectors": 4}
        table.create_index(vector_column_name=column, num_partitions=1, **kind)
    elif case.type == "INVERTED":
        table.create_fts_index(column, use_tantivy=False)
    else:
        table.create_scalar_index(column, index_type=case.type)


def upsert(path: Path, case: Case) -> None:
    new = [rows.row(case, key, key + 7001) for key in range(100, 130)]
    merge = opened(path).merge_insert("id").when_matched_update_all().when_not_matched_insert_all()
    merge.execute(rows.arrow(case, new))


def delete_second_fragment(path: Path, _: Case) -> None:
    opened(path).delete(f"id >= {FRAGMENT} AND id < {2 * FRAGMENT}")


def optimize(path: Path, case: Case) -> None:
    Probes(case, opened(path)).optimize()


def grow(path: Path, case: Case) -> None:
    Probes(case, opened(path)).grow()


def probe(path: Path, case: Case) -> dict[str, str]:
    return Probes(case, opened(path)).run()


def checks_metric(path: Path, case: Case) -> bool:
    """Say whether a cosine query gets cosine distances, although the table's index is for another metric."""
    probes = Probes(case, opened(path))
    probes.metric = "cosine"
    probes.scan()
    return probes.measures()


def read(path: Path, _: Case) -> None:
    opened(path).count_rows()


def append(path: Path, case: Case) -> None:
    opened(path).add(rows.arrow(case, [rows.row(case, -1, 0)]))


def main() -> None:
    warnings.simplefilter("ignore")
    writes = (fill, create, index, common_index, upsert, delete_second_fragment, optimize, grow, append)
    functions = {function.__name__: function for function in (*writes, probe, checks_metric, read)}
    for line in sys.stdin:
        name, path, case = json.loads(line)
        try:
            answer = {"value": functions[name](Path(path), Case.parse(case))}
        except BaseException as error:  # a panic in Lance is no Exception
            answer = {"error": repr(error)[:300]}
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
