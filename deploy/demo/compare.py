"""Compares two records of app.py: `python3 compare.py BEFORE AFTER`.

The answers before are exact, since Lance scans a table without an index. It fails if too few of them are found after.
"""

import json
import sys
from pathlib import Path

# The recall target of 0.95 is a mean over all queries, so the demo's few may fall a little short of it.
LEAST_FOUND = 0.9


def main() -> None:
    """Print a row for each kind of call."""
    before, after = (json.loads(Path(path).read_text()) for path in sys.argv[1:])
    print(f"{'CALL':<15} {'BEFORE':>9} {'AFTER':>9} {'SPEED-UP':>9}  EXACT ROWS FOUND")
    for name, old in before.items():
        new = after[name]
        exact = sum(map(len, old["answers"]))
        found = sum(len(set(a) & set(b)) for a, b in zip(old["answers"], new["answers"], strict=True))
        print(f"{name:<15} {old['ms']:6.1f} ms {new['ms']:6.1f} ms {old['ms'] / new['ms']:8.1f}x  {found} of {exact}")
        if not exact or found < LEAST_FOUND * exact or sum(map(len, new["answers"])) != exact:
            sys.exit(f"demo: the answers of {name} are wrong")


if __name__ == "__main__":
    main()
