"""Checks the rule of Lance on which the commit guard rests: two commits that remove the same index id conflict.

It imports nothing of the engine, so it has an answer even for a pylance with which the engine does not load.
"""

from __future__ import annotations

import sys
import tempfile
import uuid

import lance
import pyarrow as pa
from lance.commit import CommitConflictError

PLACE = "internal/worker/engine/attempts.py"


def lands_after(first: str) -> bool:
    """Prepare an attempt, let a seal or another attempt commit first, and say whether it still lands."""
    guard = str(uuid.uuid4())

    def removing_guard(name: str, segments: list[lance.Index]) -> lance.Transaction:
        stub = lance.Index(uuid=guard, name=name, fields=[], dataset_version=0, fragment_ids=set(), index_version=0)
        return lance.Transaction(ds.version, lance.LanceOperation.CreateIndex(segments, [stub]))

    def attempt() -> lance.Transaction:
        return removing_guard("idx", [ds.create_index_uncommitted("id", "BTREE", name="idx", fragment_ids=[0])])

    with tempfile.TemporaryDirectory() as uri:
        ds = lance.write_dataset(pa.table({"id": range(100)}), uri)
        late = attempt()
        lance.LanceDataset.commit(uri, removing_guard("seal", []) if first == "the seal" else attempt())
        try:
            lance.LanceDataset.commit(uri, late)
        except CommitConflictError:
            return False
        return True


def main() -> None:
    broken = [first for first in ("the seal", "another attempt") if lands_after(first)]
    for first in broken:
        print(f"FAIL {PLACE}: an attempt still commits after {first}")
    print(f"the guard {'does not hold' if broken else 'holds'}")
    sys.exit(bool(broken))


if __name__ == "__main__":
    main()
