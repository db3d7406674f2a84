"""The application changes columns and metadata."""

from robustness import reading, values
from robustness.steps import Trait, only_if, step
from robustness.table import Table
from robustness.values import EXTRA


@step(Trait.WRITE)
def add_column(table: Table) -> None:
    model = table.model
    name = f"{EXTRA}{model.next_write()}"
    table.write("add_column", name=name, sql=values.EXTRA_SQL)
    model.schema = model.schema | {("column", name): "int64"}


@step(Trait.WRITE)
def drop_column(table: Table, prefix: str = EXTRA) -> None:
    name = first_column(table, prefix)
    table.write("drop_column", name=name)
    table.model.schema = {key: value for key, value in table.model.schema.items() if key[1].split(".")[0] != name}


@step(Trait.WRITE)
def rename_column(table: Table) -> None:
    model = table.model
    old = first_column(table, EXTRA)
    new = f"{EXTRA}{model.next_write()}"
    table.write("rename_column", old=old, new=new)
    model.schema = {(level, new if name == old else name): value for (level, name), value in model.schema.items()}


def first_column(table: Table, prefix: str) -> str:
    names = [name for name in table.model.columns() if name.startswith(prefix)]
    only_if(names)
    return names[0]


@step(Trait.WRITE)
def recreate(table: Table, count: int, model_name: str = "") -> None:
    """Overwrite the columns and the schema metadata too."""
    model = table.model
    rows = model.make_rows(range(count))
    fields = values.schema(["annotated"]).with_metadata({"model": model_name or str(model.writes)})
    table.write("create", rows=values.arrow(rows, fields), mode="overwrite")
    model.rewrite("overwrite", frozenset(rows))
    model.schema = reading.schema(table.open())


@step(Trait.WRITE)
def annotate(table: Table, level: str, key: str = "comment", value: object = "") -> None:
    """Set an entry of the config, or of the metadata of the table, its schema or a field. Only pylance sets all."""
    only_if(table.suits_pylance())
    ds = table.open()
    text = str(value or table.model.next_write()).lower()
    if level == "field":
        ds.update_field_metadata({"note": {key: text}})
        key = f"note.{key}"
    else:
        setters = {"config": ds.update_config, "table": ds.update_metadata, "schema": ds.update_schema_metadata}
        setters[level]({key: text})
    table.model.schema = table.model.schema | {(level, key): text}
