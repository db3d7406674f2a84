"""An S3 server for a local folder, whose files can be put into an archive tier."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime, timezone
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

GLACIER = (403, "InvalidObjectState", "The operation is not valid for the object's storage class")
AZURE_ARCHIVE = (409, "BlobArchived", "This operation is not permitted on an archived blob.")


class Bucket(ThreadingHTTPServer):
    """Serves a folder as s3://lake."""

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.folder = folder
        self.archived: set[Path] = set()
        self.refusal = GLACIER
        self.options = {"endpoint": f"http://127.0.0.1:{self.server_port}", "allow_http": "true", "region": "r"}
        self.options |= {"access_key_id": "a", "secret_access_key": "s"}


@contextmanager
def serving(folder: Path) -> Iterator[Bucket]:
    with Bucket(folder) as bucket:
        threading.Thread(target=bucket.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        yield bucket
        bucket.shutdown()


class Handler(BaseHTTPRequestHandler):
    server: Bucket

    def log_message(self, *_: object) -> None:
        pass

    @property
    def file(self) -> Path:
        return self.server.folder / unquote(urlsplit(self.path).path).removeprefix("/lake").lstrip("/")

    def body(self) -> bytes:
        return self.rfile.read(int(self.headers["Content-Length"]))

    def answer(self, status: int, body: bytes = b"", headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in {"Content-Length": str(len(body)), "ETag": '"1"', **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def refuse(self, status: int, code: str, text: str = "") -> None:
        error = f'<?xml version="1.0"?><Error><Code>{code}</Code><Message>{text}</Message></Error>'
        self.answer(status, error.encode())

    def do_GET(self) -> None:
        query = {name: values[0] for name, values in parse_qs(urlsplit(self.path).query).items()}
        if "list-type" in query:
            self.send_listing(query.get("prefix", ""), query.get("start-after", ""), "delimiter" in query)
        elif not self.file.is_file():
            self.refuse(404, "NoSuchKey")
        elif self.file in self.server.archived and self.command == "GET":
            self.refuse(*self.server.refusal)
        else:
            self.send_file()

    def do_HEAD(self) -> None:
        self.do_GET()

    def send_file(self) -> None:
        content = self.file.read_bytes()
        headers = {"Last-Modified": formatdate(self.file.stat().st_mtime, usegmt=True)}
        if not (asked := re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("Range", ""))):
            self.answer(200, content, headers)
            return
        first, last = int(asked[1]), min(int(asked[2]), len(content) - 1)
        headers["Content-Range"] = f"bytes {first}-{last}/{len(content)}"
        self.answer(206 if first <= last else 416, content[first : last + 1], headers)

    def send_listing(self, prefix: str, after: str, flat: bool) -> None:
        files = {str(f.relative_to(self.server.folder)): f for f in self.server.folder.rglob("*") if f.is_file()}
        entries: dict[str, None] = {}
        for key in sorted(key for key in files if key.startswith(prefix) and key > after):
            name, slash, _ = key.removeprefix(prefix).partition("/")
            if flat and slash:
                entries[f"<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>"] = None
                continue
            status = files[key].stat()
            modified = datetime.fromtimestamp(status.st_mtime, timezone.utc).isoformat()
            fields = f"<Key>{key}</Key><Size>{status.st_size}</Size><LastModified>{modified}</LastModified>"
            entries[f"<Contents>{fields}</Contents>"] = None
        self.answer(200, f"<ListBucketResult>{''.join(sorted(entries))}</ListBucketResult>".encode())

    def do_PUT(self) -> None:
        content = self.body()
        if self.headers.get("If-None-Match") and self.file.exists():
            self.refuse(412, "PreconditionFailed")
            return
        self.file.parent.mkdir(parents=True, exist_ok=True)
        self.file.write_bytes(content)
        self.answer(200)

    def do_POST(self) -> None:
        keys = re.findall(r"<Key>(.*?)</Key>", self.body().decode())
        for key in keys:
            (self.server.folder / key).unlink(missing_ok=True)
        deleted = "".join(f"<Deleted><Key>{key}</Key></Deleted>" for key in keys)
        self.answer(200, f"<DeleteResult>{deleted}</DeleteResult>".encode())
