package job

import "slices"

// careDays is how many days with upkeep are kept of a table.
const careDays = 30

// maxBuilt is the longest list that a record can store.
const maxBuilt = 256

// Care is what upkeep has done for a table. Its jobs are many and alike. So those that went well are added up here, and
// only the newest of each kind is kept as a job.
type Care struct {
	Store   string    `cbor:"1,keyasint" json:"-"`
	Locator string    `cbor:"2,keyasint" json:"-"`
	Days    []CareDay `cbor:"3,keyasint,omitzero" json:"days" doc:"the newest 30 with maintenance, the oldest first"`
	Newest  []CareJob `cbor:"4,keyasint,omitzero" json:"newest" doc:"the newest job of each kind that went well"`
	Lost    int32     `cbor:"5,keyasint,omitzero" json:"lost,omitzero" doc:"compactions in a row that lost against other writers"`
	LostAt  Millis    `cbor:"6,keyasint,omitzero" json:"lost_at,omitzero"`
	// Folded counts the rows that optimize has ever folded into the indexes. Built says how many it was when an index was
	// built since.
	Folded int64       `cbor:"7,keyasint,omitzero" json:"rows_folded,omitzero"`
	Built  []CareBuilt `cbor:"8,keyasint,omitzero" json:"-"`

	Facts  Facts        `cbor:"9,keyasint,omitzero" json:"-" level:"2"`
	Status *TableStatus `cbor:"10,keyasint,omitzero" json:"-" level:"2"`
	// Timeline is kept while there is a status.
	Timeline Timeline `cbor:"11,keyasint,omitzero" json:"-" level:"2"`
}

// CareBuilt is an index that was built after upkeep had begun.
type CareBuilt struct {
	Key    string `cbor:"1,keyasint"`
	Folded int64  `cbor:"2,keyasint"`
}

// CareDay is what upkeep did on one day, in UTC.
type CareDay struct {
	Day       Millis `cbor:"1,keyasint" json:"day"`
	Jobs      int64  `cbor:"2,keyasint,omitzero" json:"jobs"`
	Rows      int64  `cbor:"3,keyasint,omitzero" json:"rows_indexed"`
	Fragments int64  `cbor:"4,keyasint,omitzero" json:"fragments_rewritten"`
	Freed     int64  `cbor:"5,keyasint,omitzero" json:"bytes_freed"`
	Wasted    int64  `cbor:"6,keyasint,omitzero" json:"bytes_wasted" doc:"in files of compactions that lost; they go after 7 days"`
}

// Work is what an upkeep job has done.
type Work struct {
	Amount int64 `cbor:"1,keyasint,omitzero" json:"amount,omitzero" doc:"rows indexed, fragments rewritten, or bytes freed"`
	Wasted int64 `cbor:"2,keyasint,omitzero" json:"wasted_bytes,omitzero" doc:"in files that a lost commit has left; they go after 7 days"`
}

// CareJob is an upkeep job that went well.
type CareJob struct {
	Mutation Mutation `cbor:"1,keyasint" json:"mutation"`
	Job      ID       `cbor:"2,keyasint" json:"job_id"`
	At       Millis   `cbor:"3,keyasint" json:"at"`
}

// Last returns when a mutation last went well, or 0.
func (c *Care) Last(m Mutation) Millis {
	if c != nil {
		for _, j := range c.Newest {
			if j.Mutation == m {
				return j.At
			}
		}
	}
	return 0
}

// FoldedInto returns about how many rows were folded into an index since it was built.
func (c *Care) FoldedInto(index string) int64 {
	if c == nil {
		return 0
	}
	for _, b := range c.Built {
		if b.Key == NormalizeIndexName(index) {
			return c.Folded - b.Folded
		}
	}
	return c.Folded
}

// Wasted returns how many bytes lost compactions have left since a time.
func (c *Care) Wasted(since Millis) (bytes int64) {
	if c != nil {
		for _, d := range c.Days {
			if d.Day > since {
				bytes += d.Wasted
			}
		}
	}
	return bytes
}

// WentWell reports whether a job did what it was for, or found nothing to do.
func (r *Record) WentWell() bool {
	return r.State == StateCommitted || r.State == StateNotCommitted && r.Result.Reason == ReasonIfConditionNoop
}

// tended adds an ended upkeep job to what is known of its table. The master's own job of the same kind before it is
// forgotten.
func tended(v View, c Complete, change Change) Change {
	r, old := change.Jobs[0].New, v.Care(change.Jobs[0].New.Target.TableKey())
	builds := old != nil && r.Spec.Mutation.Builds() && r.State == StateCommitted
	if !builds && !r.Spec.Mutation.Upkeep() || !r.State.Terminal() {
		return change
	}
	next := Care{Store: r.Target.Store, Locator: r.Target.Locator}
	if old != nil {
		next = *old
		next.Days, next.Newest, next.Built = slices.Clone(old.Days), slices.Clone(old.Newest), slices.Clone(old.Built)
	}
	if builds {
		next.Built = slices.DeleteFunc(next.Built, func(b CareBuilt) bool { return b.Key == r.Target.IndexKey })
		next.Built = append(next.Built[max(len(next.Built)-maxBuilt+1, 0):], CareBuilt{Key: r.Target.IndexKey, Folded: next.Folded})
		change.Care = []CareChange{{Table: r.Target.TableKey(), New: &next}}
		return change
	}
	next.add(r.Spec.Mutation, c)
	if r.WentWell() {
		now := CareJob{Mutation: r.Spec.Mutation, Job: r.ID, At: c.At}
		i := slices.IndexFunc(next.Newest, func(j CareJob) bool { return j.Mutation == now.Mutation })
		if i < 0 {
			next.Newest = append(next.Newest, now)
		} else {
			if old := v.Job(next.Newest[i].Job); old != nil && old.Creator == ActorSystem && !old.Live() {
				change.Jobs = append(change.Jobs, JobChange{Old: old})
			}
			next.Newest[i] = now
		}
	}
	change.Care = []CareChange{{Table: r.Target.TableKey(), New: &next}}
	return change
}

// forget takes a removed job out of what is known of its table. When none is left, nothing has been done there for long, and
// the table may be gone. So its record goes, too, but for its facts. One with a status stays as long as its table.
func (c *Change) forget(v View, r *Record) {
	key := r.Target.TableKey()
	i := slices.IndexFunc(c.Care, func(changed CareChange) bool { return changed.Table == key })
	care := v.Care(key)
	if i >= 0 {
		care = c.Care[i].New
	}
	if care == nil || care.Status != nil {
		return
	}
	unsuccessful := len(care.Newest) == 0 && (len(care.Days) == 0 || care.Days[len(care.Days)-1].Day <= r.ClosedAt)
	if !unsuccessful && !slices.ContainsFunc(care.Newest, func(j CareJob) bool { return j.Job == r.ID }) {
		return
	}
	next := *care
	next.Newest = slices.DeleteFunc(slices.Clone(care.Newest), func(j CareJob) bool { return j.Job == r.ID })
	changed := CareChange{Table: key, New: &next}
	if len(next.Newest) == 0 {
		changed.New = next.onlyFacts()
	}
	if i >= 0 {
		c.Care[i] = changed
	} else {
		c.Care = append(c.Care, changed)
	}
}

func (c *Care) add(m Mutation, done Complete) {
	const day = 24 * 60 * 60 * 1000
	today := done.At - done.At%day
	if n := len(c.Days); n == 0 || c.Days[n-1].Day < today {
		c.Days = append(c.Days, CareDay{Day: today})
		c.Days = c.Days[max(len(c.Days)-careDays, 0):]
	}
	d := &c.Days[len(c.Days)-1]
	d.Jobs++
	d.Wasted += done.Work.Wasted
	switch m {
	case MutationOptimize:
		d.Rows += done.Work.Amount
		c.Folded += done.Work.Amount
	case MutationCompact:
		d.Fragments += done.Work.Amount
		c.Lost++
		c.LostAt = done.At
		if done.Work.Wasted == 0 {
			c.Lost, c.LostAt = 0, 0
		}
	case MutationCleanup:
		d.Freed += done.Work.Amount
	default:
	}
}
