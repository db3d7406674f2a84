"""The release of pylance that lancemaster ships. In the source tree the file is a link; a worker writes a copy."""

from pathlib import Path

PYLANCE = Path(__file__).with_name("pylance.txt").read_text().strip()


def major(release: str) -> int:
    return int(release.split(".", maxsplit=1)[0])
