"""Questions about a field of a Lance schema, with the fields inside it."""

from __future__ import annotations

from typing import Any

BLOB = "lance.blob.v2"  # the name of the extension type


def leaves(field: Any) -> set[int]:  # the stub of LanceField is incomplete
    return set().union(*map(leaves, field.children())) or {field.id()}


def ids(field: Any) -> set[int]:
    return {field.id()}.union(*map(ids, field.children()))


def is_blob(field: Any) -> bool:
    """Say whether a field has blobs, in either encoding."""
    return holds_blobs(field) or "lance-encoding:blob" in field.metadata or any(map(is_blob, field.children()))


def holds_blobs(field: Any) -> bool:  # the stub of LanceField lacks metadata
    return field.metadata.get("ARROW:extension:name") == BLOB or any(map(holds_blobs, field.children()))
