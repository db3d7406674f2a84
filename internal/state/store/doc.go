// Package store keeps the replicated state in one bbolt file, state.db.
//
// # What it promises
//
// Each applied batch is one Tx, which also stores the Raft index and term it reaches. Its writes go to a memtable, which
// readers see on top of the file. A flush moves the memtable to the file in one synced transaction of bbolt. So after a
// crash the file is the whole state at the position of some batch, and the Raft log has the rest. What is read is
// decoded on each read and belongs to the reader.
//
// # Buckets
//
//	meta              applied position, the cluster's record, format, counters
//	jobs              id                                   -> record
//	history           id, revision                         -> event
//	dropped           id                                   -> events dropped from its history
//	watch             raft index, id, revision             -> nothing
//	requests          len, creator, request id             -> id
//	closed            closed at, id                        -> nothing; jobs that are not open
//	postings          kind, len, value, created at, id     -> nothing
//	states            state, refresh state                 -> how many jobs
//	catalogs          name                                 -> catalog
//	backends          id                                   -> backend
//	members           node id                              -> member
//	tokens            name                                 -> access token
//	settings          name                                 -> the change that set it
//	settings_history  raft index, n                        -> change; the newest 1000
//	rules             pattern                              -> rule of upkeep
//	observed          table name                           -> what its application was seen to do
//	rules_history     raft index, n                        -> change; the newest 1000
//	care              len, store, locator                  -> what upkeep did for a table
//	tables_with_jobs  len, store, locator                  -> nothing; the records in care that tell of a job
//	inventory         locator                              -> what the leader last saw of a table under a rule
//	inventory_lists   group, len, list, key, locator       -> length of the locator, figures
//	inventory_groups  group                                -> totals of its tables, and how far their polls are
//	inventory_cursors folder                               -> how far its listing is
//
// Numbers in keys are big-endian, signed ones with the sign bit flipped, so that bytes sort like the numbers. A text
// has its length before it, unless it is the last part of the key. So no key's prefix can be mistaken for another's.
//
// # Lists
//
// Each posting says "this job has this value", and all postings of one value are ordered by (created at, id). A list is
// the intersection of a few such sequences, walked downwards. Each cursor leaps to the greatest position that none of
// the others has passed. The cost depends on the rarest value and the size of the page, never on the size of the
// history. A page ends at a position, so paging is stable while jobs come and go. A transition touches only the
// postings that it changes.
//
// # Blocks
//
// From feature level 2 on, the buckets that grow with the jobs, and the inventory, are written in blocks of neighbouring entries; see
// block.go. Where blocks end depends on when a node flushed, and never shows in what is read.
//
// # bbolt
//
// A flush reads all that it needs of a bucket before it writes to it: a cursor can skip or repeat keys after a Put in
// the same transaction. See open.go for the options and their reasons.
package store
