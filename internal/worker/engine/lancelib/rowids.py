"""Stores the stable row ids of a compacted fragment so that Lance before 9 finds all of its rows.

A fragment's ids are a list of segments, each of which may be a range with holes. For a search, such a Lance removes the
holes from the ids of all earlier segments too. Updated rows keep their ids, so after a compaction the ranges overlap.
"""

from __future__ import annotations

import itertools
import json

import pyarrow as pa
import pyarrow.compute as pc
from lance.fragment import RowIdMeta, RowIdSequence
from lance.optimize import RewriteResult

from engine.lancelib import protobuf

FIXED_IN = (9, 0)
SEGMENTS = 1  # the field of RowIdSequence
# Fields of U64Segment: a range with holes, one with a bitmap, and a sorted array, which a delete can turn into those.
WITH_GAPS = (2, 3, 4)


def without_overlaps(result: RewriteResult) -> RewriteResult:
    content = json.loads(result.json())
    for fragment in content["new_fragments"]:
        if stored := (fragment.get("row_id_meta") or {}).get("Inline"):
            fragment["row_id_meta"] = {"Inline": list(separated(bytes(stored)))}
    return RewriteResult.from_json(json.dumps(content))


def separated(sequence: bytes) -> bytes:
    """Split each segment that reaches back into earlier ones, at the gaps in which the fragment has other ids."""
    ranks = pc.rank(decoded(sequence))
    parts, start, highest = [], 0, -1
    for segment in protobuf.repeated(sequence, SEGMENTS):
        alone = protobuf.delimited(SEGMENTS, segment)
        ids = decoded(alone)
        if not ids:
            continue
        if ids[0].as_py() < highest and any(kind in WITH_GAPS for kind, _ in protobuf.fields(segment)):
            steps = pc.pairwise_diff(ranks.slice(start, len(ids)))
            cuts = [0, *pc.indices_nonzero(pc.not_equal(steps, 1)).to_pylist(), len(ids)]
            parts += [encoded(ids[first:end]) for first, end in itertools.pairwise(cuts)]
        else:
            parts.append(alone)
        start, highest = start + len(ids), max(highest, pc.max(ids).as_py())
    return b"".join(parts)


def decoded(sequence: bytes) -> pa.Array:
    stored = RowIdMeta.from_dict({"Inline": list(sequence)})  # type: ignore[attr-defined]
    return RowIdSequence.from_inline_metadata(stored).to_pyarrow()


def encoded(ids: pa.Array) -> bytes:
    return bytes(json.loads(RowIdSequence(ids).to_inline_metadata().json())["Inline"])
