"""Measures what our jobs do to applications on each release of LanceDB."""

import os

os.environ |= {"LANCE_LOG": "error", "LANCEDB_LOG": "error", "RUST_BACKTRACE": "0"}
os.environ["OPENBLAS_NUM_THREADS"] = "1"  # its idle threads spin
