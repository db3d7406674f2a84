"""The requests that a master sends to the engine."""

import json
import uuid
from typing import Any

NEW_TEXT_FORMAT = 4  # the first Lance that reads it
Request = dict[str, Any]


def of(uri: object, mutation: str, version: int, reader: str, **fields: object) -> Request:
    request = {"mutation_type": mutation, "job_id": 1, "attempt": 1, "index_name": "", "oldest_reader": reader}
    request |= {"job_uuid": str(uuid.uuid4()), "invocation_id": str(uuid.uuid4())}
    return request | {"dataset_uri": str(uri), "admitted_dataset_version": version} | fields


def building(column: str, kind: str, options: dict[str, object], reader: str) -> Request:
    fields: Request = {"index_name": f"{column}_idx", "column_name": column, "index_type": kind}
    if kind == "INVERTED" and int(reader.partition(".")[0]) < NEW_TEXT_FORMAT:
        fields["text_format_version"] = 1
    return fields | {"properties_json": json.dumps(options), "accepts_client_bugs": True}


def undoing(job: Request) -> Request:
    """The job is a request together with its result."""
    undone = {key: job.get(key) for key in ("job_id", "index_name", "version", "transaction")}
    return {"undoes_json": json.dumps(undone | {"mutation": job["mutation_type"], "uuid": job["job_uuid"]})}
