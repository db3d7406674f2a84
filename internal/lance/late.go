package lance

import (
	"context"
	"maps"
	"slices"
)

// Deletes are the rows that a Delete or an Update is meant to take out of their fragments. Lance ignores the part that
// names a fragment which is gone. The engine's lancelib/late.py finds the same, and explains it.
type Deletes struct {
	Masked  map[uint64]string // fragments, with the paths of their new deletion files
	Removed []uint64
}

// IsZero reports whether no fragment is named.
func (d Deletes) IsZero() bool { return len(d.Masked)+len(d.Removed) == 0 }

// Without leaves out some of the masked fragments, and some of the removed ones.
func (d Deletes) Without(masked, removed func(id uint64) bool) Deletes {
	d = Deletes{Masked: maps.Clone(d.Masked), Removed: slices.DeleteFunc(slices.Clone(d.Removed), removed)}
	maps.DeleteFunc(d.Masked, func(id uint64, _ string) bool { return masked(id) })
	return d
}

// deletesOf reads an operation. The numbers are those of the fields in Lance's transaction.proto.
func (o *outliner) deletesOf(operation int32, f fields) Deletes {
	const deletionsField = 3
	updatedField, removedField := int32(1), int32(2)
	if operation == OpUpdate {
		updatedField, removedField = removedField, updatedField
	}
	removed := listedIDs(f[removedField])
	d := Deletes{Masked: map[uint64]string{}, Removed: slices.Sorted(maps.Keys(removed))}
	for _, v := range f[updatedField] {
		fragment := o.fields(v)
		if id := fragment.number(1); !removed[id] && len(fragment.last(deletionsField).bytes) > 0 {
			d.Masked[id] = deletionFile(fragment, o.fields(fragment.last(deletionsField)))
		}
	}
	return d
}

// FragmentIDs returns those of a manifest.
func FragmentIDs(ctx context.Context, manifest Object) (map[uint64]bool, error) {
	const fragments = 2
	_, message, err := openManifest(ctx, manifest)
	if err != nil {
		return nil, err
	}
	var o outliner
	ids := map[uint64]bool{}
	err = message.walk(func(field int32) bool { return field == fragments }, func(field int32, v value) error {
		if field == fragments {
			ids[o.fields(v).number(1)] = true
		}
		return o.err
	})
	return ids, err
}
