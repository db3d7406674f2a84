"""What compaction and index merges share."""

from __future__ import annotations

import re

from lance.commit import CommitConflictError
from lance.fragment import FragmentMetadata


def lost(error: BaseException) -> bool:
    """Say whether others won the commit, removed the version that was read, or deferred a remap meanwhile."""
    told = re.search(r"Retryable commit conflict|Cannot eagerly compact|/_versions/\S+ was not found", str(error))
    return isinstance(error, CommitConflictError) or told is not None


def live_bytes(f: FragmentMetadata) -> int:
    """Estimate the size of a fragment without its deleted rows."""
    return sum(file.file_size_bytes or 0 for file in f.files) * f.num_rows // max(f.physical_rows, 1)
