"""Runs the jobs of a lancemaster worker with pylance.

protocol.py      what the worker and this process say to each other
operations.py    the table of job kinds; a new kind is one module and one line there
commit.py        how a job commits at most once; settle.py finds out whether it did
faults.py        what an error of Lance means; damage.py finds the file
listing.py       a table's files with their sizes and times; history.py, its recent commits
budget.py        how a job divides its memory; widths.py, how much a row takes; pages.py, what does not fit
indexes/         index types, and the jobs that create and drop an index
quality/         queries an index, before its commit or in a check
maintenance/     the idempotent jobs: optimize, compact, clean up
integrity/       verify, repair and undo
safety/          checks that keep a job from harming a table or its application
"""
