"""Finds in a table the features that internal/test/compatibility/cases.py gives to the tables that it measures."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any

import pyarrow as pa
from lance import LanceDataset, LanceFragment

from engine.lancelib import descriptions, fieldpaths
from engine.lancelib.descriptions import Parameters
from engine.lancelib.pages import STREAMED
from engine.safety import applications

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription

TEXT_FORMAT = 2  # by default; the one after it comes with parameters that are features of their own
KEY_SAMPLE = 4096  # rows
MANY = 0.1  # of the values of a possible key are different, as with the id of a document in its chunks
OF_ROWS = {"nulls", "leading_nulls", "rewritten_columns"}  # any write can give a table these
WORDS = {
    "stable_row_ids": "stable row ids",
    "nulls": "NULLs in the column",
    "leading_nulls": "NULLs in a column before it",
    "rewritten_columns": "partial upserts of the column",
    "distance_ranges": "an application that may send distance ranges",
}


class Features:
    """Those of an index, or without a column those of the table. Rows are read only when a finding asks."""

    def __init__(self, ds: LanceDataset, column: str = "", parameters: Parameters | None = None) -> None:
        self.ds, self.column = ds, column
        self.among: list[LanceFragment] | None = None  # the fragments in which NULLs count, if not all
        self.any_order = False  # an upsert may list its columns in another order than the table
        self.parameters = {"metric": "l2", "format_version": TEXT_FORMAT} | (parameters or {})

    @classmethod
    def of(cls, ds: LanceDataset, index: IndexDescription) -> Features:
        parameters = descriptions.parameters_of(index)
        parameters["format_version"] = max([1, *(min(s.index_version, TEXT_FORMAT) for s in index.segments)])
        return cls(ds, index.field_names[0] if index.field_names else "", parameters)

    def has(self, feature: str, **parameters: object) -> bool:
        name, _, value = feature.partition("=")
        if name == "column":
            return kind_of(self.field.to_arrow()) == value
        if value:
            return str((self.parameters | parameters).get(name)).lower() == value
        return feature in WORDS and bool(getattr(self, feature))

    def may_get(self, feature: str) -> bool:
        """Say whether the application's later writes can give the table a feature."""
        if feature == "nulls":
            return bool(self.field.to_arrow().nullable)
        if feature == "leading_nulls":
            return bool(self.nullable(before=True)) or any(map(self.any_null, self.nullable(before=False)))
        # Few applications send partial upserts, so they count only on a table that shows some.
        return feature == "rewritten_columns" and any(len(f.metadata.files) > 1 for f in self.ds.get_fragments())

    @property
    def field(self) -> Any:  # the stub of LanceField lacks to_arrow
        return self.ds.lance_schema.field_case_insensitive(self.column)

    def nullable(self, before: bool) -> list[str]:
        """Return the nullable columns before the indexed one, or after it. A partial upsert can begin with any."""
        names = ["`" + field.name.replace("`", "``") + "`" for field in self.ds.schema]
        path = fieldpaths.path(self.ds, self.column)
        if path not in names:  # a nested field is no key
            return []
        key = names.index(path)
        side = range(key) if before else range(key + 1, len(names))
        return [names[i] for i in side if self.ds.schema[i].nullable]

    @property
    def stable_row_ids(self) -> bool:
        return self.ds.has_stable_row_ids

    @functools.cached_property
    def distance_ranges(self) -> bool:
        facts = applications.searching(self.ds, self.column)
        return not facts or facts["metric"] == "unknown" or bool(facts.get("distance_ranges"))

    @functools.cached_property
    def nulls(self) -> bool:
        return self.may_get("nulls") and self.any_null(fieldpaths.path(self.ds, self.column))

    @functools.cached_property
    def leading_nulls(self) -> bool:
        later = self.nullable(before=False) if self.any_order else []
        return any(map(self.any_null, self.nullable(before=True) + later))

    @property
    def rewritten_columns(self) -> bool:
        return bool(self.rewritten_fragments)

    @functools.cached_property
    def rewritten_fragments(self) -> set[int]:
        """A partial upsert adds a file with the new values to each fragment that it changes."""
        ids = {self.field.id(), *(child.id() for child in self.field.children())}
        fragments = [f.metadata for f in self.ds.get_fragments()]
        return {f.id for f in fragments if any(ids.intersection(file.fields) for file in f.files[1:])}

    def any_null(self, path: str) -> bool:
        if self.among == []:
            return False
        scanner = self.ds.scanner(columns={"value": path}, fragments=self.among, **STREAMED)
        return any(batch.column(0).null_count for batch in scanner.to_batches())

    def may_be_key(self, distinct: float = 0.5) -> bool:
        """Say whether at least some share of the column's first values is distinct."""
        path = fieldpaths.path(self.ds, self.column)
        values = self.ds.to_table(columns={"value": path}, limit=KEY_SAMPLE)["value"].drop_null().to_pylist()
        return len(set(values)) >= distinct * len(values)


def kind_of(field: pa.Field) -> str:
    extension = (field.metadata or {}).get(b"ARROW:extension:name", b"").decode()
    if getattr(field.type, "extension_name", extension).endswith(".json"):
        return "json"
    kind = getattr(field.type, "storage_type", field.type)
    if pa.types.is_fixed_size_list(kind):
        return {pa.float16(): "float16", pa.float64(): "float64", pa.uint8(): "uint8"}.get(kind.value_type, "")
    if pa.types.is_list(kind) or pa.types.is_large_list(kind):
        return "multivector" if pa.types.is_fixed_size_list(kind.value_type) else "list"
    if pa.types.is_floating(kind):
        return "float"
    return "timestamp" if pa.types.is_timestamp(kind) else ""


def described(features: list[str]) -> str:
    """Return the end of a sentence about an index, such as " with stable row ids"."""
    return " with " + " and ".join(WORDS.get(feature, feature) for feature in features) if features else ""
