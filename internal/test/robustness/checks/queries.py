"""Each index answers as a scan of the model would."""

from robustness.checks.rows import compare
from robustness.table import Table, release_of
from robustness.values import DIMENSION, UNWANTED, WORDS, Row, is_unwanted, rows_of, value, vector, word

NEIGHBOURS = 40
LONG_STOP_LIST = (9,)  # the first Lance that has it
OLD_WORDS = 20  # that a text search asks for
FIRST_KEY = 3  # that the filter on the id selects
THOROUGH = {"column": "vector", "limit": 1, "nprobes": 10, "refine_factor": 1000, "ef": 1000}
FILTERS = {  # for the value of one row
    "kind": "kind = {value}",
    "key": "key = '{value}'",
    "number": "number = {value}",
    "remark": "remark = '{value}'",
    "labels": "array_has_any(labels, ['{word}'])",
    "doc": "json_get_string(doc, 'owner') = '{word}'",
    "meta": "meta.owner = '{word}'",
}


def samples(table: Table) -> list[Row]:
    rows = sorted(table.model.rows)
    return rows[:: max(len(rows) // 2, 1)][:2] + rows[-1:]


def old_words(table: Table) -> list[str]:
    """Return words that no text has any more. Those of rows that were rewritten last come first."""
    model = table.model
    if table.finds_old_values():
        return []
    live = {row.id: row.write_of("text") for row in model.rows}
    gone = [row for row in model.written - model.rows if live.get(row.id) != row.write_of("text")]
    gone.sort(key=lambda row: (live.get(row.id, 0), row), reverse=True)
    return [word(row, "text") for row in gone if row.id < WORDS][:OLD_WORDS]


def answers(table: Table) -> None:
    rows = table.model.rows
    for column, kind in table.model.indexed.items():
        symptom = f"wrong hits of the index on {column}"
        if column == "id":
            compare(symptom, table.search(where=f"id >= {FIRST_KEY}"), (row for row in rows if row.id >= FIRST_KEY))
        elif column in FILTERS:
            form = "contains(remark, '{value}')" if kind in ("NGRAM", "FM") else FILTERS[column]
            filters = {row: form.format(value=value(row, column), word=word(row, column)) for row in rows}
            for where in {filters[row] for row in samples(table)}:
                compare(symptom, table.search(where=where), (row for row in rows if filters[row] == where))
        elif column == "text" and kind != "MINHASHLSH":
            owls = [row for row in rows if "owl" in value(row, "text")]
            # Deleted rows that the index still has show only when they take the places of real hits.
            for limit in (len(rows) + 1000, max(len(owls), 1)):
                compare(symptom, table.search(column=column, near="owl", limit=limit), owls)
            if release_of(table.lance) < LONG_STOP_LIST:
                compare(symptom, table.search(column=column, near="down", limit=len(rows) + 1000), owls)
            for row in samples(table)[:1]:
                words = " ".join([word(row, column), *old_words(table)])
                compare(symptom, table.search(column=column, near=words, limit=10), [row])
        elif column == "caption":
            compare(symptom, table.search(where=UNWANTED), filter(is_unwanted, rows))
        elif kind in ("IVF_PQ", "IVF_SQ", "IVF_RQ"):
            for row in samples(table)[:1]:
                compare(symptom, table.search(near=vector(row).tolist(), **THOROUGH), [row])
        elif column == "vector" and "HNSW" not in kind:
            nearest(table, symptom)


def nearest(table: Table, symptom: str) -> None:
    rows = table.model.rows
    query = {"column": "vector", "near": [0.0] * DIMENSION, "nprobes": 20}
    found = table.search(**query, limit=NEIGHBOURS)
    hits = set(rows_of(found))
    compare(symptom, found, sorted(rows, key=lambda row: ((vector(row) ** 2).sum(), row not in hits))[:NEIGHBOURS])
    # Otherwise a fault in a far row would be blamed on the later step that removes nearer ones.
    compare(symptom, table.search(**query, limit=2 * len(rows) + 1), rows)
