"""Applications that are played by player.py, with the schemas and the calls that their source has.

They check what lancemaster knows of these applications, so nothing here may be read from its list of them.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, Literal


@dataclass(frozen=True)
class Profile:
    """In the strings of a row and in predicates, {id}, {kind} and {text} stand for those of a document."""

    row: dict[str, Any]  # the columns in their order, with None for the vector
    text: str = "text"  # the column that has the whole text
    key: str = "id = '{id}'"
    required: bool = False  # the top-level columns are not nullable
    placeholder: bool = False  # it creates the table from a row that it deletes, and indexes the empty table
    indexes: dict[str, dict] = field(default_factory=dict)  # its own, by column
    index_metric: str = "cosine"  # of its own vector index

    # It keeps a handle, opens one for each call, or calls checkout_latest() before each.
    handle: Literal["kept", "each call", "checked out"] = "kept"
    consistency: int | None = None  # the read consistency interval, in seconds
    merge_on: tuple[str, ...] = ()  # without these, an upsert is a delete and an add
    adds_by_merge: bool = False
    optimizes_at_start: bool = False
    optimizes_every: int = 0  # writes

    metric: str | None = None  # that its queries name
    limit: int = 10
    filter: str | None = None
    postfilter_limit: int = 0  # it filters that many hits afterwards
    threshold: float | None = None  # it drops the hits that are farther
    sends_range: bool = False  # the threshold is part of the query
    refine: int | None = None
    probes: int | None = None
    text_search: Literal["text", "hybrid", None] = None

    unit: bool = True  # with vectors of other lengths, l2 and cosine find different neighbours

    def has_vector_index(self) -> bool:
        return "vector" in self.indexes


TEXT = {"kind": "INVERTED"}
PHRASES = TEXT | {"with_position": True}
COARSE_PQ = {"kind": "IVF_PQ", "num_sub_vectors": 2}
BTREE = {"kind": "BTREE"}

# The examples of LanceDB's own manual.
PLAIN = Profile(
    row={"id": "{id}", "kind": "{kind}", "text": "{text}", "vector": None},
    indexes={"text": TEXT},
    merge_on=("id",),
    filter="kind = '{kind}'",
    text_search="hybrid",
)

# continuedev/continue, core/indexing/LanceDbIndex.ts
CONTINUE = Profile(
    row={"path": "{kind}/{id}.ts", "cachekey": "{text}", "uuid": "{id}", "vector": None},
    text="cachekey",
    key="uuid = '{id}'",
    handle="each call",
    filter="path LIKE '{kind}%'",
    postfilter_limit=300,
    unit=False,
)

# Mintplex-Labs/anything-llm, server/utils/vectorDbProviders/lance/index.js
ANYTHINGLLM = Profile(
    row={
        "id": "{id}",
        "url": "file://{id}.txt",
        "title": "{id}.txt",
        "docAuthor": "somebody",
        "description": "{kind}",
        "docSource": "an upload",
        "chunkSource": "",
        "published": "1/2/2026",
        "wordCount": 4,
        "token_count_estimate": 9,
        "text": "{text}",
        "vector": None,
    },
    key="id IN ('{id}')",
    handle="each call",
    metric="cosine",
    limit=4,
    threshold=0.75,
    unit=False,
)

# The memory of mastra-ai/mastra on stores/lance/src/vector/index.ts, before its queries named a metric.
MASTRA = Profile(
    row={
        "id": "{id}",
        "vector": None,
        "metadata_message_id": "{text}",
        "metadata_thread_id": "{kind}",
        "metadata_resource_id": "somebody",
    },
    text="metadata_message_id",
    indexes={"vector": {"kind": "IVF_HNSW_PQ", "m": 16, "ef_construction": 100}},
    handle="each call",
    merge_on=("id",),
    adds_by_merge=True,
    filter="metadata_thread_id = '{kind}'",
    unit=False,
)

# Kilo-Org/kilocode, packages/kilo-indexing/src/indexing/vector-store/lancedb-vector-store.ts
KILOCODE = Profile(
    row={
        "id": "{id}",
        "vector": None,
        "filePath": "{kind}/{id}.ts",
        "fileHash": "{id}",
        "codeChunk": "{text}",
        "startLine": 1,
        "endLine": 20,
    },
    text="codeChunk",
    key="id IN ('{id}')",
    placeholder=True,
    optimizes_at_start=True,
    metric="cosine",
    limit=50,
    filter="`filePath` LIKE '{kind}%'",
    threshold=0.6,
    sends_range=True,
    unit=False,
)

# CortexReach/memory-lancedb-pro, src/store.ts
MEMORY_PRO = Profile(
    row={
        "id": "{id}",
        "text": "{text}",
        "vector": None,
        "category": "fact",
        "scope": "{kind}",
        "importance": 0.7,
        "timestamp": 1_790_000_000_000,
        "metadata": "",
    },
    placeholder=True,
    indexes={"text": PHRASES},
    consistency=0,
    optimizes_every=20,
    metric="cosine",
    limit=50,
    filter="scope = '{kind}'",
    text_search="text",
)

# Its release 1.0.32 has the same columns, names no metric and never optimizes.
MEMORY_PRO_1_0 = replace(
    MEMORY_PRO,
    indexes={"text": TEXT},
    consistency=None,
    optimizes_every=0,
    metric=None,
    filter="(scope = '{kind}') OR scope IS NULL",
)
MEMORY_PRO_1_0_INDEXED = replace(  # a user has given it an index of low recall
    MEMORY_PRO_1_0, placeholder=False, indexes={"text": TEXT, "vector": COARSE_PQ}, index_metric="l2"
)

# Somebody's own table, which happens to have the columns of Agno.
PAYLOAD = Profile(row={"id": "{id}", "vector": None, "payload": "{text}"}, text="payload", metric="cosine", unit=False)

# openclaw/openclaw, extensions/memory-lancedb/lancedb-store.ts
OPENCLAW = Profile(
    row={
        "id": "{id}",
        "text": "{text}",
        "vector": None,
        "importance": 0.7,
        "category": "fact",
        "createdAt": 1_790_000_000_000,
        "agentId": "{kind}",
    },
    handle="checked out",
    limit=5,
    filter="agentId = '{kind}'",
    threshold=1,
)

# cognee 1.6.6, LanceDBAdapter.py. It compacts with pylance after each ingestion; optimize() stands in for that.
COGNEE = Profile(
    row={
        "id": "{id}",
        "vector": None,
        "payload": {
            "id": "{id}",
            "created_at": 1_790_000_000_000,
            "updated_at": 1_790_000_000_000,
            "ontology_valid": False,
            "version": 1,
            "topological_rank": 0,
            "type": "IndexSchema",
            "belongs_to_set": ["{kind}"],
            "source_pipeline": "cognify",
            "feedback_weight": 0.5,
            "importance_weight": 0.5,
            "text": "{text}",
        },
    },
    text="payload.text",
    key="id IN ('{id}')",
    required=True,
    handle="each call",
    merge_on=("id",),
    adds_by_merge=True,
    optimizes_at_start=True,
    metric="cosine",
    filter="array_has_any(payload.belongs_to_set, ['{kind}'])",
    unit=False,
)

# haiku.rag-slim 0.101.1, store/schema.py and store/repositories/chunk.py. It optimizes when a session ends.
HAIKU = Profile(
    row={
        "id": "{id}",
        "document_id": "{id}",
        "content": "{text}",
        "content_fts": "{text}",
        "metadata": "",
        "order": 0,
        "vector": None,
    },
    text="content_fts",
    key="document_id = '{id}'",
    required=True,
    indexes={"content_fts": PHRASES | {"remove_stop_words": False}, "id": BTREE, "document_id": BTREE},
    consistency=30,
    merge_on=("document_id", "order"),
    optimizes_at_start=True,
    metric="cosine",
    refine=30,
    probes=20,
    text_search="hybrid",
    unit=False,
)
HAIKU_INDEXED = replace(HAIKU, indexes=HAIKU.indexes | {"vector": {"kind": "IVF_PQ"}})  # a user has asked for it

# pr-agent 0.49.0, pr_agent/tools/pr_similar_issue.py. Each command is a process, and opens the table.
PR_AGENT = Profile(
    row={
        "id": "{id}",
        "text": "{text}",
        "metadata": {"created_at": "2026-01-02", "level": "issue", "repo": "{kind}", "username": "somebody"},
        "vector": None,
    },
    handle="each call",
    metric="cosine",
    limit=5,
    filter="metadata.repo='{kind}'",
)
