"""Writes the files beside it. It needs numpy and pyarrow."""

from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

SIX = np.array([[1, 2, 3], [4, 5, 6]])
SIGNED = SIX * [1, -1, 1]


def npy(name: str, array: np.ndarray, version: tuple[int, int] = (1, 0)) -> None:
    with Path(f"{name}.npy").open("wb") as file:
        np.lib.format.write_array(file, array, version)


def parquet(name: str, columns: dict[str, object], **options: object) -> None:
    pq.write_table(pa.table(columns), f"{name}.parquet", store_schema=False, write_statistics=False, **options)


def fixed(array: np.ndarray) -> pa.Array:
    return pa.FixedSizeListArray.from_arrays(pa.array(array.ravel()), array.shape[1])


npy("f2", SIGNED.astype("<f2"))
npy("f4-big-v2", SIGNED.astype(">f4"), (2, 0))
npy("f8-fortran-v3", np.asfortranarray(SIGNED.astype("<f8")), (3, 0))
npy("i2-big", SIGNED.astype(">i2"))
npy("u1", (SIX + 200).astype("u1"))
npy("one", SIGNED[0].astype("i8"))
np.savez("archive.npz", SIX)

parquet("f2", {"q": fixed(SIGNED.astype("f2"))})
parquet("f4", {"id": [1, 2], "words": [["a"], ["b"]], "q": fixed(SIGNED.astype("f4"))}, compression="zstd")
parquet("u1", {"q": fixed((SIX + 200).astype("u1"))})
parquet("two", {"other": [[0.5], [0.5]], "meta": [{"Vec": row} for row in SIGNED.astype("f8").tolist()]})
parquet(
    "many", {"q": fixed(np.arange(1000, dtype="i4").repeat(2).reshape(-1, 2))}, row_group_size=333, compression="gzip"
)
parquet("ragged", {"q": [[1.0, 2.0], [3.0]]})
parquet("null", {"q": [[1.0], None]})
parquet("nan", {"q": [[1.0], [float("nan")]]})
parquet("flat", {"x": [1.0], "deep": [[[1.0]]]})
parquet("empty", {"q": pa.array([], pa.list_(pa.float32()))})
