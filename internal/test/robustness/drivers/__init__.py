"""A driver has lancemaster work on a table. Engine and Program have the same methods, with the results of the jobs."""
