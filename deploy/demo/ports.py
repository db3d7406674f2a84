"""Prints some free ports of loopback, for programs that must be told theirs: ports.py COUNT.

They lie below the ports that the kernel gives to sockets that name none, so no such socket takes one before its use.
"""

import itertools
import random
import socket
import sys


def is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


if __name__ == "__main__":
    candidates = random.sample(range(20_000, 32_000), 1000)
    print(*itertools.islice(filter(is_free, candidates), int(sys.argv[1])))
