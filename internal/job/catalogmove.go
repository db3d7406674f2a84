package job

import (
	"fmt"
	"strings"
)

// Rebase returns a locator as it is after a folder has moved, and whether it is that folder or lies in it.
func Rebase(locator, from, to string) (string, bool) {
	if !strings.HasPrefix(locator+"/", from+"/") {
		return locator, false
	}
	return to + strings.TrimPrefix(locator, from), true
}

// moveJobs makes a catalog's open jobs follow their tables to a new root. Should another table stand there, the worker
// finds no version of the job's admission in it, and builds or drops nothing.
func moveJobs(v View, p Position, h Header, old, next *Catalog) (changes []JobChange, _ *Refusal) {
	if old.Root == "" || next.Root == "" || StoreFor(old, old.Root) != StoreFor(next, next.Root) {
		return nil, invalid("catalog %q can only move from one root to another in the same store", old.Name)
	}
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		locator, inside := Rebase(r.Target.Locator, old.Root, next.Root)
		if !inside || r.Target.Catalog != old.Name {
			continue
		}
		target := r.Target
		target.Locator = locator
		if refusal := checkName("the moved locator", target.Locator); refusal != nil {
			return nil, refusal
		}
		if other, held := v.FenceOwner(target.Fence()); held && r.HoldsFence() {
			return nil, refuse(CodeInUse, fmt.Sprintf("catalog %q was not moved: jobs %d and %d would change the same index", old.Name, id, other),
				"let one of them end under the old path first")
		}
		changes = append(changes, transition(r, p, h, EventMoved, "the root of its catalog has moved", func(r *Record) { r.Target = target }))
	}
	return changes, nil
}
