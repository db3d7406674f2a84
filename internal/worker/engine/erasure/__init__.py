"""Knows where a table's files have deleted and overwritten values. maintenance/erase.py and a cleanup take them out.

remnants.py  names what still has such values after a cleanup
census.py    the files that have no reason to be free of them
external.py  the blobs to which rows only refer, and which are not the table's to erase
kept.py      removes them from what we ourselves keep in the table
hidden.py    those in data files that no manifest shows; arrays.py, the same in Arrow arrays
packs.py     those in files of managed blobs
retries.py   the files that the first attempt of a retried write leaves
ledger.py    which removals are not erased yet, and which indexes are proven free of them
commits.py   which commits remove values
"""
