"""Index types, and the jobs that create, check and drop an index."""
