"""What pylance makes of a store's refusals, and what a job then says."""

from __future__ import annotations

import errno
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import lance
import pytest

from engine.lancelib import manifest, protobuf
from engine.lancelib.files import open_store
from engine.lancelib.table import Table
from engine.maintenance.cleanup import denies_deletes
from engine.outcome import Outcome
from engine.protocol import Upload
from engine.safety import uncommitted, writers
from engine.tests import bucket
from engine.tests.conftest import rows
from engine.tests.test_archive import Lake
from engine.tests.test_engine import request, run
from engine.tests.test_maintenance import keep

LISTING = (
    "<ListBucketResult><Contents><Key>t/data/there</Key><Size>1</Size>"
    "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents></ListBucketResult>"
)


@pytest.fixture
def store():
    """Return a function that starts a store with one answer for each method, and returns its options."""
    servers = []

    def start(**answers: tuple[int, str]) -> dict[str, str]:
        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                status, body = answers[self.command]
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body.encode())

            def do_HEAD(self):
                self.do_GET()

            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.do_GET()

        servers.append(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=servers[-1].serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        endpoint = f"http://127.0.0.1:{servers[-1].server_port}"
        return {"endpoint": endpoint, "allow_http": "1", "region": "r", "access_key_id": "a", "secret_access_key": "s"}

    yield start
    for server in servers:
        server.shutdown()


@pytest.mark.parametrize(("status", "code"), [(503, "SlowDown"), (429, ""), (403, "RequestLimitExceeded")])
@pytest.mark.long
def test_throttling_is_named_and_retried(uri, store, status, code):
    options = store(GET=(status, f"<Error><Code>{code}</Code></Error>"), HEAD=(status, ""))
    options |= {"client_max_retries": "0", "lance_aimd_max_retries": "0"}
    ended = run(request(uri) | {"dataset_uri": "s3://lake/t", "storage_options": options})
    assert (ended["outcome"], ended["retry"], "throttling" in ended["message"]) == (Outcome.UNREACHABLE, True, True)


def test_403_for_a_missing_key_is_no_denial(store):
    files = Table("s3://lake/t", store(GET=(200, LISTING), HEAD=(403, ""))).files
    assert not files.contains("data/missing")
    with pytest.raises((OSError, RuntimeError), match="403"):
        files.contains("data/there")


@pytest.mark.parametrize(
    ("entry", "denied"),
    [
        ("<Error><Key>t/data/nothing</Key><Code>AccessDenied</Code><Message>Access Denied</Message></Error>", True),
        ("<Error><Key>t/data/nothing</Key><Code>AllAccessDisabled</Code><Message>No</Message></Error>", True),
        ("<Error><Key>t/data/nothing</Key><Code>NoSuchKey</Code><Message>No</Message></Error>", False),
        ("<Deleted><Key>t/data/nothing</Key></Deleted>", False),
    ],
)
def test_a_denied_delete_is_seen_inside_a_200_answer(store, entry, denied):
    table = Table("s3://lake/t", store(POST=(200, f"<DeleteResult>{entry}</DeleteResult>")))
    assert denies_deletes(table, "data") == denied


def test_an_object_is_created_only_by_the_conditional_put_of_the_worker(store, monkeypatch):
    def put(uri: str, source: str) -> Upload:
        content = Path(source).read_bytes()
        return {"created": objects.setdefault(uri, content) == content}

    objects: dict[str, bytes] = {}
    files = Table("s3://lake/t", store(HEAD=(404, "")), put).files  # a check would find the key free each time
    files.create("_versions/2.manifest", b"first")
    monkeypatch.setattr(files, "content", lambda path: objects[f"s3://lake/t/{path}"])
    with pytest.raises(FileExistsError):
        files.create("_versions/2.manifest", b"second")
    assert objects == {"s3://lake/t/_versions/2.manifest": b"first"}


def test_a_put_that_is_repeated_and_finds_its_own_object_has_won(store, monkeypatch):
    files = Table("s3://lake/t", store(), lambda _uri, _source: {"created": False}).files
    monkeypatch.setattr(files, "content", lambda _path: b"first")
    files.create("_versions/2.manifest", b"first")
    with pytest.raises(FileExistsError):
        files.create("_versions/2.manifest", b"second")


def test_without_hard_links_a_racing_file_is_kept(tmp_path, monkeypatch):
    def link(_source: Path, target: Path) -> None:
        if target.name == "taken":
            target.write_bytes(b"theirs")
        raise PermissionError

    monkeypatch.setattr(os, "link", link)
    files = Table(str(tmp_path), None).files
    files.create("free", b"ours")
    with pytest.raises(FileExistsError):
        files.create("taken", b"ours")
    assert {file.name: file.read_bytes() for file in tmp_path.iterdir()} == {"free": b"ours", "taken": b"theirs"}


def test_many_local_files_go_with_their_folders(tmp_path, monkeypatch):
    paths = [f"_indices/{i // 7}/part/{i}" for i in range(400)]
    for path in [*paths, "data/denied"]:
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).touch()
    unlink = os.unlink

    def unless_denied(path, **more):
        if path.endswith("denied"):
            raise PermissionError(errno.EPERM, "Operation not permitted")
        unlink(path, **more)

    with monkeypatch.context() as patch:
        patch.setattr(os, "unlink", unless_denied)
        assert open_store(str(tmp_path), None).remove_all([*paths, "data/denied", "data/gone"]) == {"data/denied"}
    assert not list((tmp_path / "_indices").iterdir())


def test_a_job_counts_the_requests_of_its_process(tmp_path, monkeypatch):
    with bucket.serving(tmp_path) as served:
        seen = []
        monkeypatch.setattr(bucket.Handler, "log_request", lambda handler, *_: seen.append(handler.headers))
        lake = Lake(served)
        lake.append(3)

        ended = lake.job("COMPACT")

    own = [
        headers for headers in seen if not headers["User-Agent"].startswith(("aws-sdk-go", "Go"))
    ]  # not the worker's
    assert ended["outcome"] == Outcome.DONE
    assert ended["figures"]["requests"] == pytest.approx(len(own), rel=0.1)
    assert "requests" not in keep(str(lake.folder), "CLEANUP")["figures"]


@pytest.mark.long
def test_a_compaction_on_s3_keeps_the_segment_of_an_old_writer_beside_a_new_one(tmp_path, monkeypatch):
    """A clone in another store opens the index, but without the segment that has no details."""
    monkeypatch.setattr(writers, "PATIENCE", 0)
    monkeypatch.setattr(uncommitted, "SILENCE", 0)
    with bucket.serving(tmp_path) as served:
        lake = Lake(served)
        ds = lance.write_dataset(rows(400), lake.folder, max_rows_per_file=100)
        ds.create_index("vector", "IVF_FLAT", num_partitions=1)
        ds.insert(rows(100, 400))
        ds.optimize.optimize_indices(num_indices_to_merge=0)
        path, stored = manifest.stored(Table(ds.uri, None), ds.version)
        old, new = stored.index_entries()
        undescribed = protobuf.replaced(old, {manifest.SEGMENT_DETAILS: None})
        (lake.folder / path).write_bytes(stored.with_index_entries([undescribed, new]).content)

        ended = lake.job("COMPACT")

    assert ended["outcome"] == Outcome.DONE, ended
    after = lake.open()
    [index] = after.describe_indices()
    assert (len(after.get_fragments()), index.num_rows_indexed) == (2, 500)
    nearest = {"column": "vector", "q": [0.5] * 8, "k": 500}
    found = [after.to_table([], with_row_id=True, nearest=nearest | {"use_index": use}) for use in (True, False)]
    assert set(found[0]["_rowid"].to_pylist()) == set(found[1]["_rowid"].to_pylist())
