"""Plays an application's calls with and without an index that nobody has named. It writes nothing to the table."""
