package job

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// maxVetoes bounds those of a table. The oldest one gives way.
const maxVetoes = rule.MaxIndexes

// Veto keeps a rule from redoing what a person has undone: it leaves an index as it is, or does not repair.
type Veto struct {
	Job      ID            `cbor:"1,keyasint"` // that was undone
	Mutation mutation.Kind `cbor:"2,keyasint"`
	Index    string        `cbor:"3,keyasint,omitzero"` // empty for a repair
	Column   string        `cbor:"4,keyasint,omitzero"` // empty if it is not known
	// Asked is a checksum of what the rule said about it. When the rule says something else, the veto ends.
	Asked int64 `cbor:"5,keyasint,omitzero"`
}

// Stands reports whether a rule still says what it did when the job was undone.
func (v Veto) Stands(r *rule.Rule) bool { return v.Asked == v.asked(r) }

// asked is stored, so its spelling never changes. The rule may be nil.
func (v Veto) asked(r *rule.Rule) int64 {
	var said []byte
	r = cmp.Or(r, &rule.Rule{})
	if v.Mutation == mutation.Repair && r.Repair {
		said = []byte("repair")
	}
	for _, x := range r.Indexes {
		if v.Covers(x.IndexName()) || x.Name == "" && strings.EqualFold(x.Column, v.Column) {
			said = fmt.Appendf(said, "%q %q %q %g %d %q;", x.Column, string(x.Type), x.Set, x.Recall, x.MaxSize, x.Filters)
			if x.MaxShare != 0 { // stored sums have none
				said = fmt.Appendf(said, "%g;", x.MaxShare)
			}
		}
	}
	return int64(crc32.ChecksumIEEE(said))
}

// Covers reports whether the veto is about an index; without a name, about repairs. In the place of an index whose creation
// was undone, a rule would build one with the usual name.
func (v Veto) Covers(index string) bool {
	key := indextype.NormalizeName(index)
	return key == indextype.NormalizeName(v.Index) ||
		v.Mutation == mutation.Create && v.Column != "" && key == indextype.NormalizeName(rule.Index{Column: v.Column}.IndexName())
}

// VetoOn returns the veto on an index, or nil; without a name, that on repairs. The status may be nil.
func (s *PlannerStatus) VetoOn(index string) *Veto {
	holds := cmp.Or(s, &PlannerStatus{}).Vetoes
	if i := slices.IndexFunc(holds, func(v Veto) bool { return v.Covers(index) }); i >= 0 {
		return new(holds[i])
	}
	return nil
}

// EndVetoes removes some of them.
func (s *PlannerStatus) EndVetoes(ended func(Veto) bool) {
	s.Vetoes = nilIfEmpty(slices.DeleteFunc(slices.Clone(s.Vetoes), ended))
}

// hasUndone also counts an UNDO that found its work done: an attempt whose report was lost may have done it.
func (r *Record) hasUndone() bool {
	return r.Spec.Mutation == mutation.Undo && r.Result != nil && r.WentWell()
}

// undone notes that an UNDO has taken a job back. That job and the rule may be nil.
func (s *PlannerStatus) undone(r, was *Record, ru *rule.Rule) {
	if was.OnlyLateDeletes() { // the table says that they are given up
		return
	}
	undoes := r.Spec.Undoes
	v := Veto{Job: undoes.Job, Mutation: undoes.Mutation, Index: undoes.Index}
	if was != nil {
		v.Column = was.Spec.Column
	}
	v.Asked = v.asked(ru)
	s.EndVetoes(func(old Veto) bool { return old.Covers(v.Index) })
	s.Vetoes = append(s.Vetoes[max(len(s.Vetoes)-maxVetoes+1, 0):], v)
	if r.State != StateCommitted {
		return
	}
	// The status describes the index that is gone now. The planner makes one for that which is back.
	s.Indexes = nilIfEmpty(slices.DeleteFunc(s.Indexes, func(x IndexStatus) bool { return x.Name == v.Index }))
	if v.Mutation == mutation.Repair {
		s.Integrity.Question(r.Result.At, fmt.Sprintf("the repair of job %d was undone", v.Job))
	}
	if was != nil && was.Result != nil && was.Result.Integrity != nil {
		s.Integrity.Suspects = s.WithSuspects(damagedFiles(was.Result.Integrity))
	}
}

// release ends the veto on what a person has built, dropped or repaired again.
func (s *PlannerStatus) release(r *Record) {
	m := r.Spec.Mutation
	if r.Creator != ActorSystem && r.WentWell() && (m.Builds() || m == mutation.Drop || m == mutation.Repair) {
		s.EndVetoes(func(v Veto) bool { return v.Covers(r.Target.IndexName) })
	}
}
