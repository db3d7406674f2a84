"""Reads a change in a preview, before it lands. It may land only if the table then gives the answers of a scan.

rewrites.py    a compaction; rows.py compares its data files with their sources, and arrays.py their values
indexes.py     a changed index against a scan, with filters.py, text.py and vectors.py; sample.py chooses the rows
recall.py      whether a vector index keeps its recall
"""
