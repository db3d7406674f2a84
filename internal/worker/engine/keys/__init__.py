"""Finds the key of a table, and counts its duplicates. It writes nothing, and reports no value."""
