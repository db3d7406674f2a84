"""Runs the jobs of a lancemaster worker with pylance. Each line uses only those below it; see .importlinter.

operations.py    the table of job kinds; a new kind is one module, one line there, and one type in request.py
redaction/       erases chosen rows from every version
maintenance/     the idempotent jobs: optimize, compact, clean up
erasure/         where a table has values that were deleted or overwritten
integrity/       verify, repair and undo
indexes/         the jobs that create and drop an index
calls/           tries an index that nobody has named on the application's calls
commit.py        the one module that changes a table
readback/        reads an optimize or a compaction before it lands
quality/         queries an index, before its commit or in a check
keys/            finds the key of a table, and counts its duplicates
attempts.py      how a job commits at most once; failures.py, what an error means for it
damage/          finds damaged files
safety/          the guards, which keep a change from harming a table or its application
job.py           a request while it runs; request.py, one type of request for each kind of job
protocol.py      what the worker and this process say; report.py, what a verification has found
lancelib/        what we know of Lance
budget.py        how a job divides its memory; outcome.py, how it ends
message.py       the shape of a failure, a warning and a note; pin.py, the pylance that is shipped
"""
