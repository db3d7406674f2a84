"""The tables, and what happens to each."""

from __future__ import annotations

from dataclasses import dataclass, field
from random import Random
from typing import Any

Version = tuple[int, ...]  # of lancedb

MAINTAINED = (0, 30)  # the tables of older applications may only get cleanup
RETRIES_DELETES = (0, 25)
STABLE_IDS = (0, 30)
RIGHT_FILTERS, RIGHT_COSINE = (0, 34), (0, 41)  # older ones get no BITMAP, and no work on quantized cosine indexes
CURRENT = (0, 42)  # has branches, blobs and the icu tokenizer


@dataclass
class Scenario:
    name: str
    rows: int
    dimension: int  # 0: no vectors
    writes: list[tuple[str, int]]  # methods of the application and numbers of rows, drawn at random
    indexes: dict[str, dict[str, Any]] = field(default_factory=dict)  # that the application builds, by column
    asked: list[str] = field(default_factory=list)  # indexes in the rule; without a type, the worker chooses
    events: list[str] = field(default_factory=list)  # each happens once in an epoch
    stable_ids: bool = False
    blobs: bool = False
    outspends: bool = False  # its maintenance would write more than the space budget allows
    calm: bool = False  # compactions run only between the rounds of writes, so that none loses


def scenarios(version: Version, dice: Random) -> list[Scenario]:
    maintained, current = version >= MAINTAINED, version >= CURRENT
    upserts = [("upsert", 4)] * maintained  # in older versions they fail by themselves on an indexed key
    small = [("append", 1), ("append", 1), *upserts, ("delete", 10)]
    mixed = [("append", 1), ("append", 1), ("append", 20), *upserts, ("delete", 10)]
    vector = dice.choice(["IVF_PQ", "IVF_PQ", "IVF_FLAT", *["IVF_SQ", "IVF_RQ"] * current])
    graph = {"vector": {"index_type": "IVF_HNSW_SQ", "m": 48, "ef_construction": 400}}
    if maintained and version < RIGHT_COSINE:
        vector, graph = "IVF_FLAT", {}
    tables = [
        Scenario(
            "wide",
            dice.randrange(2000, 10_000),
            384,
            [("append", 1)],
            indexes={"vector": {"index_type": vector, "num_sub_vectors": 24}},
            asked=[f"vector:{vector.lower()}"] * maintained,
        ),
        Scenario(
            "chosen",
            dice.choice([dice.randrange(2000, 10_000), dice.randrange(12_000, 16_000)]),  # exact, or quantized
            256,
            small,
            asked=["vector"],
        ),
        Scenario(
            "narrow",
            dice.randrange(120_000, 150_000),
            0,
            [("append", 100), ("append", dice.choice([1, 100])), *upserts],
            indexes={"id": {}},
            asked=["text:inverted"] * maintained + ["kind:bitmap"] * (version >= RIGHT_FILTERS),
        ),
        Scenario(
            "tuned",
            1000,
            256,
            mixed,
            indexes={
                **graph,
                "text": {"base_tokenizer": "icu" if current else "whitespace", "with_position": True},
                "id": {},
            },
            events=["replace"],
        ),
        Scenario(
            "shared",
            dice.randrange(1000, 3000),
            256,
            [*mixed, ("append", 100)],
            events=["clone", "tag"] * maintained + ["branch"] * current,
        ),
    ]
    if version >= STABLE_IDS:
        # With an index, older versions find an upserted row twice, or lack a feature flag.
        tables.append(Scenario("stable", 2000, 256, small, asked=["vector", "id:btree"] * current, stable_ids=True))
    if maintained:
        # Each tenth of its 74 MB that is deleted calls for a rewrite of the rest.
        tables.append(Scenario("churned", 9000, 2048, [("append", 1), *[("delete", 190)] * 2], outspends=True))
    if current:
        tables.append(Scenario("blobs", 300, 0, mixed, indexes={"id": {}}, stable_ids=True, blobs=True))
    return [s for s in tables if maintained or s.name not in ("tuned", "chosen")]  # they need newer versions
