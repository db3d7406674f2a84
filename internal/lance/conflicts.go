package lance

import (
	"iter"
	"maps"

	"google.golang.org/protobuf/encoding/protowire"
)

// Conflicts are the writers that fail, retry or adapt at a commit, if they have read an earlier version. Before Lance 15, a
// commit is checked only against the versions that still exist. So once a version is gone, a stale handle can overwrite what it
// changed.
type Conflicts struct {
	rows       bool        // those that write all rows again, as add_columns does
	fragments  set[uint64] // those that change or compact one of these
	updated    set[uint64] // backfills of one of these, from which rows have moved
	columns    bool        // those that drop or rename a column
	keys       bool        // upserts by a primary key, which an append may have inserted
	allWrites  bool        // all of the above
	someWrites bool        // any of the above, for all that is known

	cells      set[cell]   // index builds that have read these
	rewritten  set[uint64] // builds on one of these fragments, unless the remap was deferred
	blocked    set[uint64] // all builds on one of these
	allBuilds  bool
	SomeBuilds bool // any build may have read outdated values
}

// cell is a column of a fragment whose values an operation has replaced in place.
type cell struct {
	fragment, field uint64
	operation       int32
}

type set[T comparable] map[T]bool

// with adds the items of another set, in place unless it is nil.
func (s set[T]) with(other set[T]) set[T] {
	if s == nil {
		return maps.Clone(other)
	}
	maps.Copy(s, other)
	return s
}

func (s set[T]) among(other set[T]) set[T] { return s.where(other, true) }

func (s set[T]) without(other set[T]) set[T] { return s.where(other, false) }

func (s set[T]) where(other set[T], isMember bool) set[T] {
	found := set[T]{}
	for item := range s {
		if other[item] == isMember {
			found[item] = true
		}
	}
	return found
}

func (s set[T]) hasAll(other set[T]) bool {
	for item := range other {
		if !s[item] {
			return false
		}
	}
	return true
}

func unknownConflicts() Conflicts { return Conflicts{someWrites: true, SomeBuilds: true} }

// Add takes in the conflicts of another commit.
func (c *Conflicts) Add(other Conflicts) {
	c.rows = c.rows || other.rows
	c.columns = c.columns || other.columns
	c.keys = c.keys || other.keys
	c.allWrites = c.allWrites || other.allWrites
	c.someWrites = c.someWrites || other.someWrites
	c.allBuilds = c.allBuilds || other.allBuilds
	c.SomeBuilds = c.SomeBuilds || other.SomeBuilds
	c.fragments = c.fragments.with(other.fragments)
	c.updated = c.updated.with(other.updated)
	c.cells = c.cells.with(other.cells)
	c.rewritten = c.rewritten.with(other.rewritten)
	c.blocked = c.blocked.with(other.blocked)
}

// Covers reports whether each writer that conflicts with another commit also meets these conflicts.
func (c *Conflicts) Covers(other Conflicts) bool {
	return c.CoversWrites(other) && c.coversBuilds(other)
}

// CoversWrites is Covers without the index builds.
func (c *Conflicts) CoversWrites(other Conflicts) bool {
	if c.allWrites || other.allWrites || other.someWrites {
		return c.allWrites
	}
	kinds := (c.rows || !other.rows) && (c.columns || !other.columns) && (c.keys || !other.keys)
	return kinds && c.fragments.hasAll(other.fragments) && c.updated.hasAll(other.updated)
}

func (c *Conflicts) coversBuilds(other Conflicts) bool {
	if c.allBuilds || other.SomeBuilds {
		return c.allBuilds
	}
	for replaced := range other.cells {
		if !c.cells[replaced] && !c.blocked[replaced.fragment] {
			return false
		}
	}
	return c.rewritten.hasAll(other.rewritten) && c.blocked.hasAll(other.blocked)
}

// ReplacesMore reports whether another commit has replaced a column of one of some fragments in place, and these have not.
func (c *Conflicts) ReplacesMore(other Conflicts, fragments map[uint64]bool) bool {
	for replaced := range other.cells {
		if !c.cells[replaced] && fragments[replaced.fragment] {
			return true
		}
	}
	return false
}

// conflictsOf follows Lance's conflict_resolver.rs. The numbers are those of the fields in its transaction.proto.
func conflictsOf(operation int32, message value) Conflicts {
	var o outliner
	c := Conflicts{rows: true}
	switch f := o.fields(message); operation {
	case OpCreateIndex, OpReserveFragments, OpClone, OpUpdateBases:
		c.rows = false
	case OpAppend:
	case OpDelete:
		c.updated = listedIDs(f[2])
		c.fragments = o.fragmentIDs(f[1]).with(c.updated)
	case OpUpdate:
		c = o.conflictsOfUpdate(f)
	case OpRewrite:
		c.fragments = o.fragmentIDs(f[1])
		for _, group := range f[3] {
			c.fragments = c.fragments.with(o.fragmentIDs(o.fields(group)[1]))
		}
		c.updated = c.fragments
		c.rewritten = c.fragments
	case OpDataReplacement:
		c.fragments = o.fragmentIDs(f[1])
		for _, group := range f[1] {
			file := o.fields(o.fields(group).last(2))
			c.cells = c.cells.with(cellsOf(operation, o.fragmentIDs([]value{group}), listedIDs(file[2])))
		}
	case OpProject:
		c.columns = true
	case OpUpdateConfig: // add_columns would write the old metadata of the schema and the columns back
		c.rows = len(f[3])+len(f[4])+len(f[8])+len(f[9]) > 0
	case OpMerge, OpOverwrite, OpRestore:
		c = Conflicts{allWrites: true, allBuilds: operation != OpMerge, SomeBuilds: operation == OpRestore}
	case OpUpdateMemWAL, OpDataOverlay:
		c = Conflicts{someWrites: true}
	default:
		c = unknownConflicts()
	}
	if o.err != nil {
		return unknownConflicts()
	}
	return c
}

// conflictsOfUpdate does not compare the generations of a MemWAL.
func (o *outliner) conflictsOfUpdate(f fields) Conflicts {
	const removedIDs, updatedFragments, newFragments, fieldsModified, compactedSSTables, lastKnown = 1, 2, 3, 4, 5, 10
	for field := range f {
		if field > lastKnown {
			return unknownConflicts()
		}
	}
	changed := o.fragmentIDs(f[updatedFragments])
	c := Conflicts{
		rows:       true,
		updated:    listedIDs(f[removedIDs]),
		someWrites: len(f[compactedSSTables]) > 0,
		cells:      cellsOf(OpUpdate, changed, listedIDs(f[fieldsModified])),
	}
	c.fragments = changed.with(c.updated)
	if len(f[newFragments]) > 0 {
		c.updated = c.fragments
	}
	return c
}

func cellsOf(operation int32, fragments, fieldIDs set[uint64]) set[cell] {
	cells := set[cell]{}
	for fragment := range fragments {
		for field := range fieldIDs {
			cells[cell{fragment, field, operation}] = true
		}
	}
	return cells
}

// mayRequireValues reports whether a change of columns conflicts with appends from Lance 11 on.
func mayRequireValues(operation int32, message value) bool {
	preservesNullability, changesColumns := map[int32]int32{OpMerge: 4, OpProject: 2}[operation]
	return changesColumns && new(outliner).fields(message).number(preservesNullability) == 0
}

func (o *outliner) fragmentIDs(fragments []value) set[uint64] {
	ids := set[uint64]{}
	for _, v := range fragments {
		ids[o.fields(v).number(1)] = true
	}
	return ids
}

// listedIDs reads a repeated number, packed or not.
func listedIDs(values []value) set[uint64] {
	ids := set[uint64]{}
	for _, v := range values {
		if v.typ == protowire.VarintType {
			ids[v.number] = true
		}
		for packed := v.bytes; len(packed) > 0; {
			id, n := protowire.ConsumeVarint(packed)
			if n < 0 {
				break
			}
			ids[id] = true
			packed = packed[n:]
		}
	}
	return ids
}

// Commit is what the transaction of a version tells a cleanup.
type Commit struct {
	Operation      int32 // 0: the transaction is missing or damaged
	IsBarrier      bool
	RequiresValues bool // it may have made a column non-nullable
	Deletes        Deletes
	conflicts      Conflicts
}

// DecodeCommit reads a transaction. One that is damaged may conflict with anything.
func DecodeCommit(transaction []byte) Commit {
	const property = 4
	var o outliner
	c := Commit{conflicts: unknownConflicts()}
	o.visit(value{bytes: transaction}, func(field int32, v value) {
		switch {
		case field == property:
			entry := o.flat(v)
			c.IsBarrier = c.IsBarrier || entry.text(1) == "lancemaster" && entry.text(2) == "barrier"
		case field >= OpFirst && c.Operation == 0:
			c.Operation = field
			c.conflicts = conflictsOf(field, v)
			c.RequiresValues = mayRequireValues(field, v)
			if field == OpDelete || field == OpUpdate {
				c.Deletes = o.deletesOf(field, o.fields(v))
			}
		}
	})
	if o.err != nil {
		return Commit{conflicts: unknownConflicts()}
	}
	if c.IsBarrier {
		c.conflicts.blocked = c.conflicts.rewritten
	}
	return c
}

// Conflicts returns those of the commit. keyed says that the table has a primary key, whose filters are not compared here.
func (c *Commit) Conflicts(keyed bool) Conflicts {
	found := c.conflicts
	found.keys = keyed && c.Operation == OpAppend
	found.someWrites = found.someWrites || keyed && c.Operation == OpUpdate
	return found
}

// Replaced returns the fragments that a compaction has replaced.
func (c *Commit) Replaced() iter.Seq[uint64] { return maps.Keys(c.conflicts.rewritten) }
