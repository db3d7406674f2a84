"""Verifies and repairs tables, and takes jobs back.

A repair records each change before it makes it, so a retry needs no other state. A plan's id stands for its losses, and
no stage may add a loss. The newest version number never goes down, since an open handle may hold it.

verify.py, repair.py, undo.py   the three jobs
survey.py                       looks for damage in all versions; probes.py queries indexes, lockout.py checks flags
harms.py, miscopies.py          find what an unread optimize or compaction has done, with comparison.py and backfills.py
manifests.py, replacements.py   make damaged files again, also from backups.py
replay.py, relatives.py         make a manifest from its transaction, which orphans.py finds, or from a fork
plan.py, steps.py               choose and word the repair; crash.py says whether it needs consent
rows.py                         mends fragments, with recovery.py, carried.py and takeback.py
late.py, trail.py, twins.py     apply the deletes that a compaction has overtaken
tested.py                       previews each commit; swap.py and rebuild.py make them
record.py                       keeps what is set aside
"""
