package lance

import (
	"errors"
	"io/fs"
)

const (
	memWALIndex  = "__lance_mem_wal"
	memWALSuffix = "_mem_wal" // of its folder
)

// HasMemWAL reports whether a dataset that was read whole has one.
func (d *Dataset) HasMemWAL() bool { return d.memWAL != nil }

// MemWALDetails returns the folder of a MemWAL, and for each shard the last generation that is merged into the table.
func (d *Dataset) MemWALDetails() (name string, merged map[string]uint64, err error) {
	const compacted, folderID = 9, 13
	name = memWALSuffix
	merged = map[string]uint64{}
	err = walkMessage(d.memWAL, func(field int32, v value) error {
		if field == folderID && len(v.bytes) > 0 {
			name = "_" + string(v.bytes) + memWALSuffix
		}
		if field != compacted {
			return nil
		}
		progress, err := lastFields(v.bytes)
		if err != nil {
			return err
		}
		shard, err := uuid(progress[1], "")
		merged[shard] = progress[2].number
		return err
	})
	if !fs.ValidPath(name) {
		err = errors.New("its folder is outside of the table")
	}
	return name, merged, err
}

// Generation is a dataset into which a shard of a MemWAL has flushed entries.
type Generation struct {
	Number  uint64
	Folder  string
	Rows    int64
	HasRows bool // older writers do not note them
}

// DecodeShard visits the generations in a shard's manifest, and returns the position of the last entry that is flushed.
func DecodeShard(manifest []byte, visit func(Generation)) (flushed uint64, err error) {
	const replayAfter, generations = 3, 8
	const number, folderName, physicalRows = 1, 2, 4
	err = walkMessage(manifest, func(field int32, v value) error {
		if field == replayAfter {
			flushed = v.number
		}
		if field != generations {
			return nil
		}
		g, err := lastFields(v.bytes)
		rows, noted := g[physicalRows]
		visit(Generation{Number: g[number].number, Folder: string(g[folderName].bytes), Rows: max(signed(rows.number), 0), HasRows: noted})
		return err
	})
	return flushed, err
}
