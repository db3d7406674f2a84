"""Erases the rows that match a filter from every version of a table: its tags, pins and branches too.

A row keeps its place. It is marked as deleted, and its data files are copied with blanks for its values. So row ids
stay valid, and a file that several versions share needs one copy. Old manifests are replaced under their own names, so
no tag has to move, and a client of any age reads the result. Only the newest version of a branch, on which others may
build, is changed by commits.

jobs.py        the two jobs: FIND makes the plan, and ERASE carries it out
sweep.py       deletes the replaced files, and names what else may have the rows
swap.py        puts the new versions in place
rewrite.py     writes and tests all that the new versions need
indexes.py     rebuilds the indexes of a version
obstacles.py   what rules an erasure out
survey.py      which rows, files and indexes have to go
record.py      what an erasure notes in the table
datafiles.py   copies a data file; blobs.py, its blobs; blanks.py, its arrays
matches.py     evaluates the filter, which is personal data and must reach no message
manifests.py   edits a manifest and its transaction
versions.py    the versions of all branches
"""
