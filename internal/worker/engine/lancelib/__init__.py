"""What the engine knows of Lance. A move to another pylance starts here.

errors.py, private.py               its error texts, and the private calls that we make
manifest.py, protobuf.py            the fields of a manifest that pylance does not show
transactions.py, history.py         its commits; clocks.py, their times; refs.py, tags and branches
files.py, disk.py, durability.py    file access, free space and syncs
table.py, clone.py, staging.py      opens a table, a private clone of it, or a manifest that is not in it
kinds.py, descriptions.py, sizes.py index types; tokenizers.py and reuse.py have the details of two
fields.py, fieldpaths.py            schemas; widths.py and pages.py, the memory that their values take
"""
