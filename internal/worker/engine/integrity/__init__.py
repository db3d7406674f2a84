"""Finds damage, repairs it, and takes jobs back.

verify.py, repair.py, undo.py   the three jobs; gates.py, the checks that compaction and cleanup make
survey.py                       looks for damage: in the versions of histories.py, with damages.py, reading.py and probes.py
sandbox.py                      decodes where a crash of Lance does no harm
plan.py                         chooses the repair: from spares.py, recovery.py, rows.py and tail.py
swap.py, rebuild.py, record.py  change a table, and keep what is set aside
"""
