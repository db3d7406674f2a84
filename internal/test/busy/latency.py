"""Makes a local HTTP server as slow as a distant one."""

import contextlib
import socket
import socketserver
import threading
import time
from collections.abc import Callable, Iterator
from urllib.parse import urlsplit

CHUNK = 1 << 20  # bytes


class Relay(socketserver.ThreadingTCPServer):
    """Delays the first bytes of each request, and does not limit the bandwidth."""

    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self, port: int, seconds: float) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.port = port
        self.seconds = seconds

    def finish_request(self, client: socket.socket, _: object) -> None:
        answered = threading.Event()
        answered.set()

        def delay_new_request() -> None:
            if answered.is_set():
                answered.clear()
                time.sleep(self.seconds)

        with socket.create_connection(("127.0.0.1", self.port)) as server:
            answers = threading.Thread(target=forward, args=(server, client, answered.set), daemon=True)
            answers.start()
            forward(client, server, delay_new_request)
            answers.join()


def forward(source: socket.socket, target: socket.socket, before_chunk: Callable[[], None]) -> None:
    with contextlib.suppress(OSError):  # either side may hang up
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while chunk := source.recv(CHUNK):
            before_chunk()
            target.sendall(chunk)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


@contextlib.contextmanager
def delayed(endpoint: str, seconds: float) -> Iterator[str]:
    """Yield an endpoint that answers as a local one does, but later."""
    with Relay(urlsplit(endpoint).port, seconds) as relay:
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{relay.server_address[1]}"
        finally:
            relay.shutdown()
