"""Makes a local HTTP server as slow as a distant one."""

import contextlib
import socket
import socketserver
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from urllib.parse import urlsplit

CHUNK = 1 << 20  # bytes


@dataclass
class Traffic:
    requests: int = 0
    bytes: int = 0  # of the answers
    lock: threading.Lock = field(default_factory=threading.Lock)

    def add(self, requests: int = 0, size: int = 0) -> None:
        with self.lock:
            self.requests += requests
            self.bytes += size


class Relay(socketserver.ThreadingTCPServer):
    """Delays the first bytes of each request, and does not limit the bandwidth."""

    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self, port: int, seconds: float) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.port = port
        self.seconds = seconds
        self.endpoint = f"http://127.0.0.1:{self.server_address[1]}"
        self.traffic = Traffic()

    def finish_request(self, client: socket.socket, _: object) -> None:
        answered = threading.Event()
        answered.set()

        def delay_new_request(_: int) -> None:
            if answered.is_set():
                answered.clear()
                self.traffic.add(requests=1)
                time.sleep(self.seconds)

        def note_answer(size: int) -> None:
            answered.set()
            self.traffic.add(size=size)

        with socket.create_connection(("127.0.0.1", self.port)) as server:
            answers = threading.Thread(target=forward, args=(server, client, note_answer), daemon=True)
            answers.start()
            forward(client, server, delay_new_request)
            answers.join()


def forward(source: socket.socket, target: socket.socket, before_chunk: Callable[[int], None]) -> None:
    with contextlib.suppress(OSError):  # either side may hang up
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while chunk := source.recv(CHUNK):
            before_chunk(len(chunk))
            target.sendall(chunk)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


@contextlib.contextmanager
def relayed(endpoint: str, seconds: float) -> Iterator[Relay]:
    """Yield a relay whose endpoint answers as a local one does, but later."""
    with Relay(urlsplit(endpoint).port, seconds) as relay:
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        try:
            yield relay
        finally:
            relay.shutdown()
