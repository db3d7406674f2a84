"""Builds, replaces or drops one index of a Lance table, and commits it at most once.

The supervisor starts one process for each job. Standard input carries one line with the request, which is the dispatch
of idl/backend.thrift as JSON, and later a line that allows the commit. When it closes, the supervisor is gone, and this
process ends at once. Standard output carries one JSON object a line. Its event is "memory" (what the build needs),
"progress", "ready" (asks to commit), "again" (nothing was committed, the job starts anew), and at last "result".

How a job commits at most once: it has a guard, the id of an index that never was. Each attempt removes it, and so does
the seal that ends the job. Lance refuses a commit if a newer version has removed the same id. So only one of them
lands, whatever is still on its way to the store.
"""

from __future__ import annotations

import json
import os
import queue
import re
import sys
import tempfile
import threading
import time
import uuid
from collections import ChainMap
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from outcome import ACCESS, CONFLICT, DENIED, NOT_FOUND, OK, REJECTED, SCHEMA, STALE, UNKNOWN, Failure, brief

OLDEST = 13  # of pylance; what is older was never tried
NO_PYLANCE = 3  # exit code

try:
    import lance
    import pyarrow as pa
    from lance import Index, LanceDataset, LanceOperation, Transaction
    from lance.commit import CommitConflictError
    from lance.file import LanceFileSession

    import autocleanup
    import definition
    import disk
    import diskwatch
    import owner
    import readers
    import store

    if int(lance.__version__.split(".")[0]) < OLDEST:
        raise ImportError(f"pylance {lance.__version__} is too old")
except ImportError as error:
    print(f"{error}; run: {sys.executable} -m pip install pylance==15.0.0", file=sys.stderr)
    sys.exit(NO_PYLANCE)

ROUNDS = 10  # how often a job starts anew when others win the commit
# A finished index can be committed after these. After others it could give wrong answers.
HARMLESS = (LanceOperation.Append, LanceOperation.Delete, LanceOperation.CreateIndex)
PAUSES = (1, 5, 20)  # seconds before the same commit is sent again
PROGRESS_PAUSE = 0.2  # seconds between two reports on the same stage

# What Lance says of a build that can never succeed.
HOPELESS = "already exists with different fields|KMeans cannot train"


def flag(text: str) -> bool:
    return {"true": True, "false": False}[text.lower()]


@dataclass(frozen=True)
class Kind:
    """An index type: on how many rows it can be built, what memory that takes, and how its properties are read."""

    rows: int = 1
    memory: tuple[int, int] = (170, 2)  # about: MB, and how often the column with its row ids; from runs of pylance 15
    properties: dict = field(default_factory=dict)
    partition: int = 0  # rows in one, as Lance chooses it


VECTORS = {"metric": str, "num_partitions": int}
PQ = {"num_sub_vectors": int, "num_bits": int}
GRAPH = {"m": int, "ef_construction": int}

KINDS = {
    "IVF_PQ": Kind(256, (350, 1), VECTORS | PQ, 8192),
    "BTREE": Kind(),
    "BITMAP": Kind(),
    "INVERTED": Kind(
        properties={
            "with_position": flag,
            "base_tokenizer": str,
            "language": str,
            "max_token_length": int,
            "lower_case": flag,
            "stem": flag,
            "remove_stop_words": flag,
            "ascii_folding": flag,
        }
    ),
    "IVF_FLAT": Kind(1, (350, 3), VECTORS, 4096),
    "IVF_SQ": Kind(1, (350, 2), VECTORS, 8192),
    "IVF_RQ": Kind(1, (350, 2), VECTORS | {"num_bits": int}, 4096),
    "IVF_HNSW_FLAT": Kind(1, (350, 4), VECTORS | GRAPH, 1 << 20),
    "IVF_HNSW_PQ": Kind(256, (350, 4), VECTORS | PQ | GRAPH, 1 << 20),
    "IVF_HNSW_SQ": Kind(1, (350, 4), VECTORS | GRAPH, 1 << 20),
    "LABEL_LIST": Kind(),
    "NGRAM": Kind(),
    "ZONEMAP": Kind(),
    "BLOOMFILTER": Kind(),
}
NEEDED = ("IVF_PQ", "BTREE", "BITMAP", "INVERTED")  # without them a worker does not start


class Supervisor:
    """Speaks with the supervisor over standard input and output."""

    def __init__(self) -> None:
        self._out = os.fdopen(os.dup(1), "w", encoding="utf-8")
        os.dup2(2, 1)  # what a library prints goes to standard error
        self._lines: queue.Queue[str] = queue.Queue()
        self._shown: tuple[str, float] = ("", 0.0)
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self) -> None:
        for line in sys.stdin:
            self._lines.put(line)
        os._exit(1)

    def tell(self, event: str, **more: object) -> None:
        self._out.write(json.dumps({"event": event, **more}) + "\n")
        self._out.flush()

    def request(self) -> dict:
        return json.loads(self._lines.get())

    def progress(self, stage: str, done: int = 0, total: int = 0, unit: str = "") -> None:
        last, at = self._shown
        if stage != last or time.monotonic() - at > PROGRESS_PAUSE:
            self._shown = (stage, time.monotonic())
            self.tell("progress", stage=stage, done=done, total=total, unit=unit)

    def memory(self, need: int) -> None:
        self.tell("memory", need=need)

    def ready(self) -> None:
        """Wait until the job may commit. One that was cancelled never may: its process is killed."""
        self.tell("ready")
        self._lines.get()

    def again(self) -> None:
        self.tell("again")


class Alone:
    """Stands in for a supervisor, and always agrees."""

    def progress(self, *_: object) -> None: ...
    def memory(self, *_: object) -> None: ...
    def ready(self) -> None: ...
    def again(self) -> None: ...


class Job:
    """A request, its ids, and the steps that the operations share."""

    def __init__(self, request: dict, supervisor: Supervisor | Alone):
        self.request, self.supervisor, self.landed = request, supervisor, False
        self.work = {}  # what upkeep has done
        self.address = request["dataset_uri"].rstrip("/")  # to open and commit; uri is for the table's files
        self.uri, self.options = store.plain(self.address), request.get("storage_options")
        self.index, self.admitted = request["index_name"], request["admitted_dataset_version"]
        self.admitted_id = request.get("admitted_transaction")
        # A master that gives the job no id has one attempt, and that has an id.
        own = request.get("job_uuid") or str(uuid.uuid5(uuid.NAMESPACE_OID, request["invocation_id"]))
        self.guard, self.seal = (derive(own, word) for word in ("guard", "seal"))
        self.attempts = [derive(own, f"attempt-{n + 1}") for n in range(request.get("attempt", 1))]

    def open(self) -> LanceDataset:
        try:
            return lance.dataset(self.address, storage_options=self.options)
        except (OSError, ValueError) as error:
            # Without the folder around it, a disk may be missing.
            path = self.uri.removeprefix("file://")
            there = "://" in path or Path(path).parent.is_dir()
            if there and re.search("was not found|NoSuchBucket", str(error)):
                raise Failure(STALE, f"the table is gone: {brief(error)}") from error
            raise

    def check_store(self) -> None:
        """Probe the store before the first write, unless the supervisor knows that it has passed."""
        if store.needs_probe(self.address) and not (self.request.get("probed") or self.work.get("probed")):
            self.open()  # nothing is written where no table is
            store.probe(self.uri, self.options)
            self.work["probed"] = True

    def gap(self, ds: LanceDataset) -> str:
        """Say what is missing of the history since admission; without it, nothing can be committed or proven."""
        there = {ref["version"] for ref in ds.version_refs()}
        if not there.issuperset({self.admitted, *range(self.admitted, ds.version)}):
            return f"the versions since {self.admitted} are not all there: they were cleaned up, or it is another table"
        first = read(ds, self.admitted)
        self.admitted_id = self.admitted_id or (first and first.uuid)
        if first and first.uuid != self.admitted_id:
            return f"version {self.admitted} is not the one of the job's admission"
        return ""

    def check_history(self, ds: LanceDataset) -> None:
        if gap := self.gap(ds):
            raise Failure(STALE, f"{gap}; submit the job again")

    def commits(self, ds: LanceDataset, after: int) -> dict[int, Transaction]:
        """Read what was committed after a version, up to the one that is open."""
        versions = [ref["version"] for ref in ds.version_refs() if after < ref["version"] <= ds.version]

        def read_all(part: list[int]) -> dict[int, Transaction | None]:
            own = self.open()  # one dataset serves one thread
            return {version: read(own, version) for version in part}

        threads = min(len(versions) // 50 + 1, 16)
        with ThreadPoolExecutor(threads) as pool:
            found = dict(ChainMap(*pool.map(read_all, [versions[i::threads] for i in range(threads)])))
        return {version: found[version] for version in versions if found[version]}

    def end(self, ds: LanceDataset, after: int) -> tuple[int, Transaction] | None:
        """Find the commit that ended the job: the one that removed its guard."""
        for version, tx in self.commits(ds, after).items():
            if any(index.uuid == self.guard for index in getattr(tx.operation, "removed_indices", [])):
                return version, tx
        return None

    def segments(self, ds: LanceDataset) -> list[Index]:
        return [stub(s.uuid, self.index) for d in ds.describe_indices() if d.name == self.index for s in d.segments]

    def gone(self, ds: LanceDataset, commits: dict[int, Transaction]) -> int:
        """Find a version without the index, or return 0."""
        return next((version for version in commits if not self.segments(ds.checkout_version(version))), 0)

    def commit(self, tx: Transaction) -> int:
        """Commit, and return the version, or 0 after a conflict. What Lance says is a hint; the table decides."""
        heard = ""
        for pause in (*PAUSES, 0):
            conflict = False
            try:
                LanceDataset.commit(self.address, tx, storage_options=self.options)
                heard = "Lance reported success, but the table does not show it"
            except CommitConflictError:
                conflict = True
            except BaseException as error:  # a panic in Lance is no Exception
                heard = brief(error)
            try:
                for version, found in self.commits(self.open(), tx.read_version).items():
                    if found.uuid == tx.uuid:
                        self.landed = True
                        return version
                if conflict:
                    return 0
            except Exception as error:
                heard = brief(error)
            else:
                if disk.is_full(heard) and disk.local(self.uri):  # no write to a disk is still on its way
                    raise OSError(heard)
            time.sleep(pause)
        raise Failure(UNKNOWN, f"it is not known whether the commit succeeded: {heard}", retry=True)


def read(ds: LanceDataset, version: int) -> Transaction | None:
    """Read the transaction that made a version. Some have none that can be read, and those are never a job's."""
    try:
        return ds.read_transaction(version)
    except TypeError:  # pylance before 15 cannot show the compaction of an indexed table
        return None


def derive(job: str, word: str) -> str:
    return str(uuid.uuid5(uuid.UUID(job), word))


def stub(uid: str, name: str) -> Index:
    """Name an index that a commit removes; the rest does not matter."""
    return Index(uuid=uid, name=name, fields=[], dataset_version=0, fragment_ids=set(), index_version=0)


def success(message: str, version: int, tx: Transaction) -> dict:
    return {"code": OK, "message": message, "version": version, "transaction": tx.uuid}


def create(job: Job) -> dict:
    """Create or replace the index. When others win the commit, start anew, but build only what has to be built."""
    segment, built = None, 0
    for _ in range(ROUNDS):
        ds = job.open()  # before the look at the history: the other order lets two attempts land
        job.check_history(ds)
        if end := job.end(ds, job.admitted):
            if end[1].operation.new_indices:
                return success("an earlier attempt has committed the index", *end)
            raise Failure(STALE, "the job was ended before this attempt began")
        if job.request["mutation_type"] == "CREATE" and job.segments(ds):
            raise Failure(STALE, f"an index {job.index!r} exists already")
        if subject(job, ds) != subject(job, ds.checkout_version(job.admitted)):
            raise Failure(
                STALE, f"the column or the index {job.index!r} changed since the admission; submit the job again"
            )
        autocleanup.check(job, ds)
        if not segment or not fits(job, ds, built):
            segment, built = build(job, ds), ds.version
        tx = attempt(job, ds, segment)
        check_files(job, segment)
        newest = job.open()
        job.check_history(newest)
        autocleanup.check(job, newest)
        job.supervisor.ready()
        if version := job.commit(tx):
            return success("committed", version, tx)
        job.supervisor.again()
    raise Failure(CONFLICT, f"others changed the indexed rows during each of {ROUNDS} builds", retry=True)


def attempt(job: Job, ds: LanceDataset, segment: Index) -> Transaction:
    removed = [*job.segments(ds), stub(job.guard, job.index)]
    return Transaction(ds.version, LanceOperation.CreateIndex([segment], removed), uuid=job.attempts[-1])


def fits(job: Job, ds: LanceDataset, built: int) -> bool:
    """Say whether an index that was built on an older version is right for this one."""
    commits = job.commits(ds, built)
    for tx in commits.values():
        removed = {index.name for index in getattr(tx.operation, "removed_indices", [])}
        new = {index.name for index in getattr(tx.operation, "new_indices", [])}
        if not isinstance(tx.operation, HARMLESS) or job.index in removed - new:
            return False
    return len(commits) == ds.version - built  # or one of them cannot be read


def subject(job: Job, ds: LanceDataset) -> tuple:
    """Describe what the request was checked against: the column, and the index of that name with its parameters."""
    column = ds.lance_schema.field_case_insensitive(job.request["column_name"])
    if column is None:
        raise Failure(STALE, f"the table has no column {job.request['column_name']!r}")
    index = [(d.index_type, d.fields, dict(d.details or {})) for d in ds.describe_indices() if d.name == job.index]
    for _, _, details in index:
        details.pop("runtime_hints", None)
    return column.id(), str(column.to_arrow().type), index


build_in_parts = None  # spread.py sets it


def build(job: Job, ds: LanceDataset) -> Index:
    """Write the files of an index over all rows. Nobody sees them before the commit."""
    column, rows, old = job.request["column_name"], ds.count_rows(), definition.replaced(job, ds)
    name = definition.index_type(job.request, old)
    if name not in KINDS:
        raise Failure(REJECTED, f"this worker builds no index of type {name}, only {', '.join(KINDS)}")
    if rows < KINDS[name].rows:
        raise Failure(REJECTED, f"{name} needs at least {KINDS[name].rows} rows, the table has {rows}")
    readers.check_build(job, ds, name)
    disk.require_for_index(job.uri, ds, column, name)
    job.supervisor.memory(memory(ds, name, column, rows))
    fragments = [fragment.fragment_id for fragment in ds.get_fragments()]
    settings = parameters(job, name, ds, rows, old)
    try:
        segment = build_in_parts and build_in_parts(job, ds, column, name, settings)
        if not segment:
            segment = ds.create_index_uncommitted(
                column,
                name=job.index,
                replace=True,
                fragment_ids=fragments,
                progress_callback=lambda p: job.supervisor.progress(p.stage, p.completed or 0, p.total or 0, p.unit),
                **definition.arguments(name, settings),
            )
            if name == "INVERTED":  # without this it has no files
                segment = ds.merge_existing_index_segments([segment])
    except (KeyError, NotImplementedError, TypeError, ValueError) as error:
        raise Failure(SCHEMA, f"{name} cannot be built on column {column!r}: {brief(error)}") from error
    if not set(segment.fragment_ids).issuperset(fragments):
        raise Failure(REJECTED, f"{name} needs at least {KINDS[name].rows} rows where {column!r} is not null")
    definition.verify(job, segment, name, settings)
    return segment


def memory(ds: LanceDataset, name: str, column: str, rows: int) -> int:
    """Estimate how many bytes a build needs at its peak."""
    try:
        some = ds.scanner(columns=[column], limit=100).to_table()
    except ValueError:  # Lance builds on a name in another case, but does not read it
        return 0
    least, times = KINDS[name].memory
    return (least << 20) + times * rows * (some.nbytes // max(1, some.num_rows) + 8)


def parameters(job: Job, name: str, ds: LanceDataset, rows: int, old: definition.Definition | None) -> dict:
    """Read the properties. What they leave out comes from the old index, or else follows from the table."""
    found, kind = {}, KINDS[name]
    for key, text in json.loads(job.request.get("properties_json") or "{}").items():
        if key.lower() == "index_type":
            continue
        try:
            found[key.lower()] = kind.properties[key.lower()](str(text))
        except (KeyError, ValueError) as error:
            raise Failure(REJECTED, f"{name} does not take the property {key}={text}") from error
    if old:
        found = old.inherited(name, found) | found
    if name == "INVERTED" and "text_format_version" in job.request:
        found["format_version"] = job.request["text_format_version"]
    if kind.partition and "num_partitions" not in found:
        found |= definition.partitioning(old, name, rows, kind.partition, job.request.get("max_num_partitions", 4096))
    if "num_sub_vectors" in kind.properties:
        vector = ds.lance_schema.field_case_insensitive(job.request["column_name"]).to_arrow().type
        dimension = getattr(vector, "list_size", 1)
        most = min(-(-dimension // 16), job.request.get("max_num_sub_vectors", 256))
        # About 16 values in each.
        found.setdefault("num_sub_vectors", max(n for n in range(1, most + 1) if dimension % n == 0))
    return found


def check_files(job: Job, segment: Index) -> None:
    """Look for the new files. If a cleanup took them, the commit would succeed, and queries would fail ever after."""
    folder = LanceFileSession(f"{job.uri}/_indices/{segment.uuid}", storage_options=job.options)
    if missing := [file.path for file in segment.files or [] if not folder.contains(file.path)]:
        raise Failure(REJECTED, f"a cleanup removed files of the new index: {', '.join(missing)}", retry=True)


def drop(job: Job) -> dict:
    """Drop the index. It is done once a version after the admitted one has none of that name."""
    for _ in range(ROUNDS):
        ds = job.open()  # before the look for a seal, as above
        commits = job.commits(ds, job.admitted)
        if job.end(ds, job.admitted):
            raise Failure(STALE, "the job was ended before this attempt began")
        ours = [(version, tx) for version, tx in commits.items() if tx.uuid in job.attempts]
        gone = job.gone(ds, commits)
        job.check_history(ds)  # after the look: what is there now was there then
        if gone:
            if ours:
                return success("dropped", *ours[-1])
            raise Failure(NOT_FOUND, f"the index {job.index!r} is gone already")
        segments = job.segments(ds)
        if not segments:
            raise Failure(NOT_FOUND, f"there is no index {job.index!r}")
        autocleanup.check(job, ds)
        job.supervisor.ready()
        # After a compaction the segments have new ids, and this removes nothing. The next round sees it.
        job.commit(Transaction(ds.version, LanceOperation.CreateIndex([], segments), uuid=job.attempts[-1]))
        if not job.landed:
            job.supervisor.again()
    raise Failure(CONFLICT, f"others changed the index during each of {ROUNDS} tries to drop it", retry=True)


def settle(job: Job) -> dict:
    """End the job for good, wherever its workers are, and find out whether one of them committed."""
    for _ in range(ROUNDS):
        ds = job.open()
        end = job.end(ds, job.admitted)
        gap = job.gap(ds)  # after the look: what is there now was there then
        if gap and not end:
            end = job.end(ds, 0)
        if end and job.request["mutation_type"] == "DROP":
            return dropped(job, ds)
        if end and end[1].operation.new_indices:
            return success("committed", *end)
        if end and gap:
            raise Failure(NOT_FOUND, f"no attempt can commit any more, but whether one did is not known: {gap}")
        if end:
            return {"code": CONFLICT, "message": "not committed, and it never will be"}
        # Under the index's own name the seal would get in the way of a user who creates it.
        seal = LanceOperation.CreateIndex([], [stub(job.guard, f"guard-{job.guard}")])
        job.check_store()
        autocleanup.check_branches(ds)
        job.commit(Transaction(ds.version, seal, uuid=job.seal))
    raise Failure(UNKNOWN, f"others won each of {ROUNDS} commits of the seal", retry=True)


def dropped(job: Job, ds: LanceDataset) -> dict:
    """Say what became of a sealed drop. One that is on its way names the old index, so it cannot touch a newer one."""
    commits = job.commits(ds, job.admitted)
    if version := job.gone(ds, commits):
        return success("dropped", version, commits[version])
    raise Failure(NOT_FOUND, "no attempt begins any more, but one may still be on its way to the table")


def selftest() -> dict:
    """Build, commit and query each type on a small table, and see whether this Lance refuses a sealed attempt."""
    vectors = pa.array([[i % 17, i % 13, i % 7, i, 0, 0, 0, 0] for i in range(300)], pa.list_(pa.float32(), 8))
    words = [f"word{i}" for i in range(300)]
    table = pa.table({"number": range(300), "word": words, "words": [[word] for word in words], "vector": vectors})
    equal = {"filter": "number = 299"}
    queries = {
        "BTREE": ("number", equal),
        "BITMAP": ("word", {"filter": "word = 'word299'"}),
        "INVERTED": ("word", {"full_text_query": "word299"}),
        "LABEL_LIST": ("words", {"filter": "array_has_any(words, ['word299'])"}),
        "NGRAM": ("word", {"filter": "contains(word, 'word299')"}),
        "ZONEMAP": ("number", equal),
        "BLOOMFILTER": ("number", equal),
    }
    nearest = ("vector", {"nearest": {"column": "vector", "q": [10.0, 0.0, 5.0, 299.0, 0, 0, 0, 0], "k": 1}})
    types = []
    with tempfile.TemporaryDirectory() as folder:
        for name in KINDS:
            column, query = queries.get(name, nearest)
            uri = f"{folder}/{name}"
            request = {"mutation_type": "CREATE", "dataset_uri": uri, "column_name": column, "index_type": name}
            request |= {"admitted_dataset_version": lance.write_dataset(table, uri).version}
            try:
                create(Job(request | {"invocation_id": name, "index_name": "tried"}, Alone()))
                scanner = lance.dataset(uri).scanner(**query)
                if scanner.to_table().num_rows != 1 or not re.search(r"tried|\bMatchQuery", scanner.explain_plan()):
                    raise Failure(REJECTED, f"pylance {lance.__version__}: a query does not use {name}")
                types.append(name)
            except BaseException as error:  # a panic in Lance is no Exception
                if name in NEEDED:
                    raise
                print(f"this worker builds no {name}: {brief(error)}", file=sys.stderr)
        sealed = Job(request | {"invocation_id": "sealed", "index_name": "sealed"}, Alone())
        ds = sealed.open()
        late = attempt(sealed, ds, build(sealed, ds))
        settled = settle(sealed)["code"]
        try:
            LanceDataset.commit(uri, late)
        except CommitConflictError:
            late = None
        if settled != CONFLICT or late:
            raise Failure(REJECTED, f"pylance {lance.__version__} commits a job that was ended; install 15.0.0")
    return {"code": OK, "message": "", "pylance": lance.__version__, "types": types, "does": list(OPERATIONS)}


OPERATIONS = {"CREATE": create, "REPLACE": create, "DROP": drop}  # upkeep.py adds its own


def perform(job: Job) -> dict:
    """Run the job's operation, with the precautions that keep the application's own writes working."""
    mutation = job.request["mutation_type"]
    with owner.adopted(job.uri, creates=mutation != "CLEANUP"):
        if job.request.get("settle"):
            return settle(job)
        job.check_store()
        if mutation in ("DROP", "CLEANUP"):  # they lead to free space, so they may use the reserve
            return OPERATIONS[mutation](job)
        with diskwatch.watched(job.uri, job.admitted):
            return OPERATIONS[mutation](job)


def run(request: dict, supervisor: Supervisor | Alone) -> dict:
    """Do what the request says, and say how it ended."""
    job = None
    try:
        if "selftest" in request:
            return selftest()
        job = Job(request, supervisor)
        end = perform(job)
        return end | job.work
    except Failure as failure:
        code, message, retry = failure.code, str(failure), failure.retry
    except BaseException as error:  # a panic in Lance is no Exception
        code, message, retry = REJECTED, brief(error), True
        if re.search(DENIED, message):
            code, retry = ACCESS, False
        elif job and disk.is_full(message):
            message, retry = str(disk.full(job.uri)), False
        elif re.search(HOPELESS, message):
            retry = False
            if "KMeans" in message:
                message = "the column has no vectors to train on: all are null or NaN"
    if request.get("settle"):
        code, retry = (NOT_FOUND if code in (NOT_FOUND, STALE) else UNKNOWN), True
    elif job and job.landed:  # a drop goes on after its first commit
        code = UNKNOWN
    return {"code": code, "message": message, "retry": retry} | (job.work if job else {})


def main() -> None:
    supervisor = Supervisor()
    supervisor.tell("result", **run(supervisor.request(), supervisor))
    os._exit(0)  # the thread that reads standard input never ends
