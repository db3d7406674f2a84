"""Some bytes end the process that decodes them. The retry of the job must name their file: damage.py URI FOLDER."""

import sys
from pathlib import Path

import lance
import pyarrow as pa

from robustness.processes import PYTHON, lancemaster

DAMAGE_FOUND = 6
uri = f"{sys.argv[1]}/abort.lance"
lance.write_dataset(pa.table({"id": range(100), "text": [f"w{key}" for key in range(100)]}), uri)
(file,) = Path(sys.argv[2]).glob("abort.lance/data/*")
file.write_bytes(file.read_bytes().replace(b"ColumnEncoding", b"Column\0ncoding"))
answer = lancemaster("verify", "--read-data", uri, "--python", PYTHON, statuses=(DAMAGE_FOUND,))
(finding,) = answer["tables"][0]["report"]["findings"]
assert finding["file"] == f"data/{file.name}" and "crashes" in finding["detail"], finding
