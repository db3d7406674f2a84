"""Index types, and the jobs that create and drop an index."""
