"""The idempotent jobs: optimize, compact, clean up.

They have no guard and do not ask before they commit. They can be stopped at any time, and what they have done stays.
"""
