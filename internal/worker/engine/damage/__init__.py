"""Finds damaged files, for every kind of job.

versions.py, refs.py   the files that the versions, tags and branches of a table need
structure.py           checks sizes and footers
reading.py             decodes; sandbox.py, where a crash of Lance does no harm
archive.py             goes on without the files that are in an archive tier
diagnosis.py           names the file behind an error; gates.py, the checks before a compaction and a cleanup
"""
