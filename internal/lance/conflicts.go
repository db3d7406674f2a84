package lance

import (
	"maps"

	"google.golang.org/protobuf/encoding/protowire"
)

// conflicts are the writers that fail or retry at a commit, if they have read an earlier version. The engine's
// lancelib/conflicts.py reads transactions in the same way.
type conflicts struct {
	rows       bool            // those that write all rows again
	fragments  map[uint64]bool // those that change one of these
	columns    bool            // those that drop or rename a column
	keys       bool            // upserts by a primary key
	everything bool
	unknown    bool // it may have any, and is not known to have one
}

func (c *conflicts) add(other conflicts) {
	c.rows = c.rows || other.rows
	c.columns = c.columns || other.columns
	c.keys = c.keys || other.keys
	c.everything = c.everything || other.everything
	maps.Copy(c.fragments, other.fragments)
}

func (c *conflicts) covers(other conflicts) bool {
	if c.everything || other.everything || other.unknown {
		return c.everything
	}
	for id := range other.fragments {
		if !c.fragments[id] {
			return false
		}
	}
	return (c.rows || !other.rows) && (c.columns || !other.columns) && (c.keys || !other.keys)
}

// conflictsOf reads an operation. keyed says that the table has a primary key. The numbers are those of the fields in
// Lance's transaction.proto.
func conflictsOf(operation int32, message value, keyed bool) conflicts {
	var o outliner
	c := conflicts{rows: true, fragments: map[uint64]bool{}}
	f := o.fields(message)
	addFragments := func(list []value) {
		for _, v := range list {
			c.fragments[o.fields(v).number(1)] = true
		}
	}
	switch operation {
	case opCreateIndex, opReserveFragments, opUpdateMemWAL, opClone, opUpdateBases:
		return conflicts{}
	case opMerge, opOverwrite, opRestore:
		return conflicts{everything: true}
	case opProject:
		c.columns = true
	case opUpdateConfig:
		c.rows = len(f[3])+len(f[4])+len(f[8])+len(f[9]) > 0
	case opAppend:
		c.keys = keyed
	case opDelete:
		addFragments(f[1])
		c.addIDs(f.last(2).bytes)
	case opUpdate:
		addFragments(f[2])
		c.addIDs(f.last(1).bytes)
		c.unknown = keyed
	case opRewrite:
		addFragments(f[1])
		for _, group := range f[3] {
			addFragments(o.fields(group)[1])
		}
	case opDataReplacement:
		addFragments(f[1])
	default:
		c.unknown = true
	}
	if c.unknown || o.err != nil {
		return conflicts{unknown: true}
	}
	return c
}

// mayRequireValues reports whether a change of columns conflicts with appends from Lance 11 on.
func mayRequireValues(operation int32, message value) bool {
	preservesNullability, changesColumns := map[int32]int32{opMerge: 4, opProject: 2}[operation]
	return changesColumns && new(outliner).fields(message).number(preservesNullability) == 0
}

func (c *conflicts) addIDs(packed []byte) {
	for {
		id, n := protowire.ConsumeVarint(packed)
		if n <= 0 {
			return
		}
		c.fragments[id] = true
		packed = packed[n:]
	}
}
