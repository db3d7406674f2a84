"""Questions about a field of a Lance schema, with the fields inside it."""

from __future__ import annotations

from typing import Any

from engine.maintenance.blobs import holds_blobs


def leaves(field: Any) -> set[int]:  # the stub of LanceField is incomplete
    return set().union(*map(leaves, field.children())) or {field.id()}


def ids(field: Any) -> set[int]:
    return {field.id()}.union(*map(ids, field.children()))


def is_blob(field: Any) -> bool:
    """Say whether a field has blobs, in either encoding."""
    return holds_blobs(field) or "lance-encoding:blob" in field.metadata or any(map(is_blob, field.children()))
