"""Queries indexes, to see whether they find the right rows, and how fast."""
