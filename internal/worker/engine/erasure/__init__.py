"""Knows where a table's files have deleted and overwritten values. maintenance/erase.py and a cleanup take them out.

holders.py   names what still has such values after a cleanup
kept.py      removes them from what we ourselves keep in the table
hidden.py    those in data files that no manifest shows; arrays.py, the same in Arrow arrays
vectors.py   proves a vector index free of them
ledger.py    which removals are not erased yet, and which indexes are proven free of them
commits.py   which commits remove values
"""
