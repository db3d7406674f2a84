"""Reads how an index was built, so that a rebuild is the same index. What cannot be reproduced is not replaced."""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from lance import Index, LanceDataset
from lance.indices import IndexConfig

from engine.damage import diagnosis
from engine.job import Job
from engine.lancelib import errors, flat, private, protobuf
from engine.lancelib.descriptions import VECTOR_DETAILS, Parameters, flattened, is_vector, type_of
from engine.lancelib.errors import DENIED, UNREACHABLE
from engine.lancelib.files import open_store
from engine.lancelib.kinds import ALWAYS_PROBED, STREAMING
from engine.message import Reason
from engine.outcome import Failure, Refusal
from engine.request import BuildRequest
from engine.safety import division

if TYPE_CHECKING:
    from lance.lance.indices import IndexDescription


# Details that pylance cannot set, with the value that every build has.
FIXED_DETAILS = {"compression.rotation_type": "fast"}
GRAPH = ("m", "ef_construction", "max_level")
CODES = ("num_bits", "num_sub_vectors")

# Scalar indexes keep their parameters in the metadata of a file: its name, and the parameter for each key.
SCALAR_FILES = {
    "BTREE": ("page_lookup.lance", {"batch_size": "zone_size"}),
    "ZONEMAP": ("zonemap.lance", {"rows_per_zone": "rows_per_zone"}),
    "RTREE": ("page_data.lance", {"page_size": "page_size"}),
    "BLOOMFILTER": (
        "bloomfilter.lance",
        {"bloomfilter_item": "number_of_items", "bloomfilter_probability": "probability"},
    ),
}
DEFAULT_PAGES = ({"zone_size": 4096}, {"page_size": 4096})  # of a BTREE and an RTREE
# Others keep them in the manifest.
SCALAR_DETAILS = {"JSON": ("path",), "MINHASHLSH": ("num_hashes", "num_bands", "shingle_size", "tokenizer")}
# Stored with a full-text index, but no parameters of it: the first follows from the column, the others steer a build.
NO_PARAMETERS = ("lance_tokenizer", "skip_merge", "memory_limit", "num_workers")
CODE_TOKENIZER = ("split_identifiers", "split_on_numerics", "preserve_original", "index_operators")
NGRAM_TOKENIZER = ("min_ngram_length", "max_ngram_length", "prefix_only")
WORD_FILTERS = ("stem", "remove_stop_words")
NO_WORDS = ("ngram", "code", "auto")  # tokenizers that have their own defaults for those
TEXT_FORMAT_3 = {"base_tokenizer": "code", "block_size": 256, "document_granularity": "list_element"}
PQ_BITS = 8
PARTITION_LENGTHS = 3  # the field of Lance's protobuf message IVF
CODE_COLUMNS = {"flat": "IVF_FLAT", "__pq_code": "IVF_PQ", "__sq_code": "IVF_SQ"}  # of auxiliary.idx


private.allow_uncommitted_json()


@dataclass
class Definition:
    """An index that is to be replaced."""

    name: str
    type: str
    parameters: Parameters = field(default_factory=dict)
    partitions: int = 0
    partition_rows: int = 0  # that its builder aimed at
    obstacle: str = ""  # why no equal index can be built

    def inherited(self, new_type: str, named: Parameters) -> Parameters:
        """Return the parameters that mean the same for the new index."""
        if new_type == self.type and self.obstacle:
            raise irreproducible(self.name, self.obstacle)
        if new_type != self.type and not (is_vector(new_type) and is_vector(self.type)):
            return {}
        unfit: list[str] = []
        if "HNSW" not in new_type:
            unfit += GRAPH
        if new_type.rpartition("_")[2] != self.type.rpartition("_")[2]:
            unfit += CODES
        tokenizers = {self.parameters.get("base_tokenizer"), named.get("base_tokenizer")} - {None}
        if len(tokenizers) > 1:
            unfit += CODE_TOKENIZER + NGRAM_TOKENIZER + (WORD_FILTERS if tokenizers.intersection(NO_WORDS) else ())
        if named.get("base_tokenizer") == "ngram":
            unfit.append("with_position")
        if any(named.get(key) == value for key, value in TEXT_FORMAT_3.items()):
            unfit.append("format_version")
        return {key: value for key, value in self.parameters.items() if key not in unfit}


def irreproducible(index: str, why: str) -> Failure:
    return Refusal(
        Reason.INDEX_IRREPRODUCIBLE, f"{index} is not replaced: {why}", "rebuild it with Lance itself, or drop it first"
    )


def replaced(job: Job[BuildRequest], ds: LanceDataset) -> Definition | None:
    """Describe the index that a job replaces, if it is on the same column."""
    column = ds.lance_schema.field_case_insensitive(job.request.column_name)
    index = next((d for d in ds.describe_indices() if d.name == job.index), None)
    if not index or not column or index.fields[0] != column.id():
        return None
    old = Definition(index.name, type_of(index))
    if len(index.fields) > 1 or any(segment.covering_fields for segment in index.segments):
        old.obstacle = "it holds further columns"
    if index.type_url.endswith("VectorIndexDetails") or is_vector(old.type):
        read_vector(old, job, ds, index)
    else:
        read_scalar(old, job, ds, index)
    return old


def read_vector(old: Definition, job: Job, ds: LanceDataset, index: IndexDescription) -> None:
    details = flattened(index.details or {})
    if "metric_type" not in details:
        raise irreproducible(old.name, "its metric cannot be read")
    details.pop("compression.type", None)  # the type of the index says it
    old.partition_rows = details.pop("target_partition_size", 0)
    if division.is_unsplit(job.request, index):
        old.partition_rows = max(old.partition_rows, flat.UNSPLIT)
    for key, value in details.items():
        if key in VECTOR_DETAILS:
            old.parameters[VECTOR_DETAILS[key]] = value.lower() if key == "metric_type" else int(value)
        elif not key.startswith("runtime_hints.") and value != FIXED_DETAILS.get(key):
            old.obstacle = f"pylance cannot build one with {key}={value}"
    with unless_damaged(job, old.name):
        segments = ds.stats.index_stats(old.name)["indices"]
        # An old Lance adds segments with a default graph, so the largest one says what was meant.
        largest = max(segments, key=lambda s: sum(partition["size"] for partition in s.get("partitions", [])))
        graph = largest.get("sub_index", {}).get("params", {})
        old.parameters |= {key: graph[key] for key in GRAPH if key in graph}
        old.partitions = largest.get("num_partitions", 0)
    old.partitions = old.partitions or in_vector_files(job, old.name, index.segments[0].uuid).partitions


def in_vector_files(job: Job, name: str, segment: str) -> Definition:
    """Read what the whole files of a damaged vector index say. Without index.idx, nothing shows that it had a graph."""
    old = Definition(name, "")
    for file in ("auxiliary.idx", "index.idx"):
        with unless_damaged(job, name), contextlib.suppress(LookupError):
            reader = job.table.files.reader(f"_indices/{segment}/{file}")
            schema = reader.metadata().schema
            said = {key.decode(): value.decode() for key, value in (schema.metadata or {}).items()}
            ivf = reader.read_global_buffer(int(said["lance:ivf"]))
            old.partitions = len(protobuf.numbers(dict(protobuf.fields(ivf))[PARTITION_LENGTHS]))
            said |= json.loads(said.get("lance:index", "{}"))
            old.parameters["metric"] = said["distance_type"]
            old.type = said.get("type") or CODE_COLUMNS[schema.names[1]]
            codes = json.loads(json.loads(said["storage_metadata"])[0])
            old.parameters |= {"num_bits": codes["nbits"], "num_sub_vectors": codes["num_sub_vectors"]}
    return old


def read_scalar(old: Definition, job: Job, ds: LanceDataset, index: IndexDescription) -> None:
    """The files say more than the manifest."""
    segment = index.segments[0]
    table = job.table.uri if segment.base_id is None else ds.base_paths()[segment.base_id].path
    if old.type == "INVERTED":
        old.parameters = text_parameters(index.details or {}) | {"format_version": max(segment.index_version, 1)}
        if old.parameters.get("document_granularity") == "row":
            del old.parameters["document_granularity"]
    old.parameters |= {key: index.details[key] for key in SCALAR_DETAILS.get(old.type, ())}
    with unless_damaged(job, old.name):
        old.parameters |= stored(job, f"{table}/_indices/{segment.uuid}", old.type)
        if old.type == "JSON" and not has_pages(job, f"{table}/_indices/{segment.uuid}"):
            old.obstacle = "pylance cannot build a JSON index for a separate commit unless it is a BTREE"
    if old.type == "INVERTED" and "base_tokenizer" not in old.parameters:
        old.obstacle = "its tokenizer cannot be read"


def has_pages(job: Job, folder: str) -> bool:
    """Say whether a segment is a BTREE. One that covers no fragment has no statistics to tell."""
    names = open_store(folder, job.table.options).under("")
    return any(name.endswith(SCALAR_FILES["BTREE"][0]) for name in names) or bool(job.damaged and not names)


def stored(job: Job, folder: str, index_type: str) -> Parameters:
    """Read the parameters in the files of a scalar index segment."""
    if index_type == "INVERTED":
        return text_parameters(json.loads(metadata(job, folder, "metadata.lance").get("params", "{}")))
    if index_type not in SCALAR_FILES:
        return {}
    file, names = SCALAR_FILES[index_type]
    return {names[key]: json.loads(value) for key, value in metadata(job, folder, file).items() if key in names}


def text_parameters(found: Parameters) -> Parameters:
    return {key: value for key, value in found.items() if key not in NO_PARAMETERS}


def metadata(job: Job, folder: str, file: str) -> dict[str, str]:
    files = open_store(folder, job.table.options)
    for name in files.under(""):
        if name.endswith(file):  # that of a part has a prefix
            found = files.reader(name).metadata().schema.metadata or {}
            return {key.decode(): value.decode() for key, value in found.items()}
    return {}


@contextlib.contextmanager
def unless_damaged(job: Job, index: str) -> Iterator[None]:
    """Go on without what a damaged index cannot tell: a rebuild from the manifest is its only repair."""
    try:
        yield
    except BaseException as error:  # a panic in Lance is no Exception
        known = job.damaged and not re.search(f"{DENIED}|{UNREACHABLE}", str(error))
        if not known and not errors.says(error, errors.NO_FILE) and not diagnosis.find(job.table, index, error):
            raise


def index_type(request: BuildRequest, old: Definition | None) -> str:
    """Return the type to build. If the properties do not repeat that of a vector index, the master only guessed it."""
    name = request.index_type.upper().replace("FTS", "INVERTED")
    if old and is_vector(name) and request.guesses_type:
        name = old.type
    return name


def partitioning(old: Definition | None, new_type: str, rows: int, usual: int, most: int) -> Parameters:
    """Choose the partitions of a vector index. They keep their size, so their number follows the table's."""
    count = rows // usual
    if old and old.type == new_type:
        if old.partition_rows >= flat.UNSPLIT:
            count = old.partitions if 0 < old.partitions <= ALWAYS_PROBED and new_type != flat.TYPE else 1
            return {"num_partitions": min(count, max(1, rows)), "target_partition_size": old.partition_rows}
        # Lance also notes a size that merely followed from the rows. That of a single partition says nothing.
        if old.partition_rows and (old.partitions != 1 or old.partition_rows >= min(rows, usual)):
            count = max(1, round(rows / old.partition_rows))
            if count <= most:
                return {"num_partitions": count, "target_partition_size": old.partition_rows}
        count = min(max(count, old.partitions), rows)
    return {"num_partitions": max(1, min(count, most))}


def configured(index_type: str, parameters: Parameters) -> bool:
    """Say whether there are parameters that pylance takes only in an IndexConfig."""
    return (index_type in SCALAR_FILES or index_type in SCALAR_DETAILS) and parameters not in ({}, *DEFAULT_PAGES)


def arguments(index_type: str, parameters: Parameters) -> Parameters:
    """Return what create_index_uncommitted takes."""
    if index_type == "JSON":
        parameters = parameters | {"target_index_type": "btree"}
    if index_type == "MINHASHLSH" and "base_tokenizer" in parameters:
        parameters = dict(parameters)
        parameters["tokenizer"] = parameters.get("tokenizer", {}) | {"base_tokenizer": parameters.pop("base_tokenizer")}
    if configured(index_type, parameters):
        return {"index_type": IndexConfig(index_type.lower(), parameters)}
    return {"index_type": index_type, **parameters}


def divisible(index_type: str, parameters: Parameters) -> bool:
    """Say whether a build in parts keeps these parameters."""
    plain = not configured(index_type, parameters) and not any(key in STREAMING for key in parameters)
    return plain and (index_type == "IVF_RQ" or parameters.get("num_bits", PQ_BITS) == PQ_BITS)


def verify(job: Job, segment: Index, index_type: str, wanted: Parameters) -> None:
    """Compare a new scalar index with its parameters. Its writer may have had another Lance."""
    if is_vector(index_type) or index_type in SCALAR_DETAILS or not wanted:
        return
    built = stored(job, f"{job.table.uri}/_indices/{segment.uuid}", index_type) | {
        "format_version": segment.index_version
    }
    for key, value in wanted.items():
        if built.get(key) != value and key != "document_granularity":  # that is in the manifest alone
            raise Refusal(
                Reason.INDEX_IRREPRODUCIBLE,
                f"{job.index} is not committed: it should have {key}={value}, and pylance built it with "
                f"{built.get(key)}",
                "build it with the application's Lance",
            )
