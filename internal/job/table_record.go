package job

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// maintenanceDays is how many days with maintenance are kept of a table.
const maintenanceDays = 30

// maxBuilt is the longest list that a record can store.
const maxBuilt = 256

// TableRecord is all that the journal keeps of one table:
//
//   - the totals of its maintenance. Those jobs are many and alike, so only the newest of each kind is kept as a job;
//   - its [SafetyFacts], which keep jobs from harming the application;
//   - its [PlannerStatus], from which the planner decides what is due;
//   - its [Timeline], for charts.
type TableRecord struct {
	Store   string           `cbor:"1,keyasint" json:"-"`
	Locator string           `cbor:"2,keyasint" json:"-"`
	Days    []MaintenanceDay `cbor:"3,keyasint,omitzero" json:"days" doc:"the newest 30 with maintenance, the oldest first"`
	Newest  []LatestJob      `cbor:"4,keyasint,omitzero" json:"newest" doc:"the newest job of each kind that went well"`
	Lost    int32            `cbor:"5,keyasint,omitzero" json:"lost,omitzero" doc:"compactions in a row that lost against other writers"`
	LostAt  times.Millis     `cbor:"6,keyasint,omitzero" json:"lost_at,omitzero"`
	// Folded counts the rows that optimize has ever folded into the indexes. Built says how many it was when an index was
	// built since.
	Folded int64        `cbor:"7,keyasint,omitzero" json:"rows_folded,omitzero"`
	Built  []BuiltIndex `cbor:"8,keyasint,omitzero" json:"-"`

	Facts  SafetyFacts    `cbor:"9,keyasint,omitzero" json:"-" level:"2"`
	Status *PlannerStatus `cbor:"10,keyasint,omitzero" json:"-" level:"2"`
	// Timeline is kept while there is a status.
	Timeline Timeline `cbor:"11,keyasint,omitzero" json:"-" level:"2"`
}

// BuiltIndex is an index that was built after maintenance had begun.
type BuiltIndex struct {
	Key    string `cbor:"1,keyasint"`
	Folded int64  `cbor:"2,keyasint"`
}

// MaintenanceDay is what maintenance did on one day, in UTC.
type MaintenanceDay struct {
	Day       times.Millis `cbor:"1,keyasint" json:"day"`
	Jobs      int64        `cbor:"2,keyasint,omitzero" json:"jobs"`
	Rows      int64        `cbor:"3,keyasint,omitzero" json:"rows_indexed"`
	Fragments int64        `cbor:"4,keyasint,omitzero" json:"fragments_rewritten"`
	Freed     int64        `cbor:"5,keyasint,omitzero" json:"bytes_freed"`
	Wasted    int64        `cbor:"6,keyasint,omitzero" json:"bytes_wasted" doc:"in files of compactions that lost; they go after 7 days"`
	Added     int64        `cbor:"7,keyasint,omitzero" json:"bytes_added,omitzero" level:"9" doc:"in the data and index files that jobs of any kind have left in the table"`
	Requests  int64        `cbor:"8,keyasint,omitzero" json:"requests,omitzero" level:"9" doc:"that workers have made to object stores"`
}

// Work is what a maintenance job has done.
type Work struct {
	Amount int64 `cbor:"1,keyasint,omitzero" json:"amount,omitzero" doc:"rows indexed, fragments rewritten, or bytes freed"`
	Wasted int64 `cbor:"2,keyasint,omitzero" json:"wasted_bytes,omitzero" doc:"in files that a lost commit has left; they go after 7 days"`
}

// LatestJob is a maintenance job that went well.
type LatestJob struct {
	Mutation mutation.Kind `cbor:"1,keyasint" json:"mutation"`
	Job      ID            `cbor:"2,keyasint" json:"job_id"`
	At       times.Millis  `cbor:"3,keyasint" json:"at"`
	// Earlier are the routine successes of this kind that are still kept, the oldest first. The list is replaced, never changed.
	Earlier []ID `cbor:"4,keyasint,omitzero" json:"-" level:"7"`
}

// KeptSuccesses is how many routine successes of each kind a table keeps beside the newest, so that a busy one does not fill the
// journal. All other jobs stay for the whole retention.
const KeptSuccesses = 50

// IsRoutineSuccess reports whether a rule's maintenance job has gone well. An erasure is never routine, since its record is evidence.
func (r *Record) IsRoutineSuccess() bool {
	return r.Creator == ActorSystem && r.Spec.Mutation.Upkeep() && !r.Spec.Erase && r.WentWell()
}

// supersede returns the earlier jobs that are kept once a newer one has gone well, and the one that is removed for that, or nil.
func (j LatestJob) supersede(v View) (earlier []ID, removed *Record) {
	old := v.Job(j.Job)
	switch {
	case old == nil || old.Creator != ActorSystem || old.Live():
		return j.Earlier, nil
	case v.Cluster().Level < HistoryLevel:
		return nil, old
	case !old.IsRoutineSuccess():
		return j.Earlier, nil
	case len(j.Earlier) < KeptSuccesses:
		return append(slices.Clip(j.Earlier), j.Job), nil
	}
	return append(slices.Clone(j.Earlier[1:]), j.Job), v.Job(j.Earlier[0]) // nil after its retention
}

// Last returns when a mutation last went well, or 0.
func (c *TableRecord) Last(m mutation.Kind) times.Millis {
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
func (c *TableRecord) FoldedInto(index string) int64 {
	if c == nil {
		return 0
	}
	for _, b := range c.Built {
		if b.Key == indextype.NormalizeName(index) {
			return c.Folded - b.Folded
		}
	}
	return c.Folded
}

// Wasted returns how many bytes lost compactions have left since a time.
func (c *TableRecord) Wasted(since times.Millis) (bytes int64) {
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

// CountMaintenance adds an ended maintenance job to what is known of its table. The oldest routine success of the same
// kind may be removed for it.
func CountMaintenance(v View, c Complete, change Change) Change {
	r := change.Jobs[0].New
	old := v.TableRecord(change.Jobs[0].New.Target.TableKey())
	builds := old != nil && r.Spec.Mutation.Builds() && r.State == StateCommitted
	if !builds && !r.Spec.Mutation.Upkeep() || !r.State.Terminal() {
		return change
	}
	next := TableRecord{Store: r.Target.Store, Locator: r.Target.Locator}
	if old != nil {
		next = *old
		next.Days = slices.Clone(old.Days)
		next.Newest = slices.Clone(old.Newest)
		next.Built = slices.Clone(old.Built)
	}
	if builds {
		next.Built = slices.DeleteFunc(next.Built, func(b BuiltIndex) bool { return b.Key == r.Target.IndexKey })
		next.Built = append(next.Built[max(len(next.Built)-maxBuilt+1, 0):], BuiltIndex{Key: r.Target.IndexKey, Folded: next.Folded})
		change.Tables = []TableChange{{Table: r.Target.TableKey(), New: &next}}
		return change
	}
	next.add(r.Spec.Mutation, c)
	if r.WentWell() {
		now := LatestJob{Mutation: r.Spec.Mutation, Job: r.ID, At: c.At}
		if r.Spec.Step == StepFiles {
			now.At = next.Status.cleanedAt(r)
		}
		i := slices.IndexFunc(next.Newest, func(j LatestJob) bool { return j.Mutation == now.Mutation })
		if i < 0 {
			next.Newest = append(next.Newest, now)
		} else {
			var removed *Record
			now.Earlier, removed = next.Newest[i].supersede(v)
			if removed != nil {
				change.Jobs = append(change.Jobs, JobChange{Old: removed})
			}
			next.Newest[i] = now
		}
	}
	change.Tables = []TableChange{{Table: r.Target.TableKey(), New: &next}}
	return change
}

// Forget takes a removed job out of what is known of its table. When none is left, nothing has been done there for long, and
// the table may be gone. So its record goes, too, but for its facts. One with a status stays as long as its table.
func (c *Change) Forget(v View, r *Record) {
	key := r.Target.TableKey()
	i := slices.IndexFunc(c.Tables, func(changed TableChange) bool { return changed.Table == key })
	stored := v.TableRecord(key)
	if i >= 0 {
		stored = c.Tables[i].New
	}
	if stored == nil || stored.Status != nil {
		return
	}
	unsuccessful := len(stored.Newest) == 0 && (len(stored.Days) == 0 || stored.Days[len(stored.Days)-1].Day <= r.ClosedAt)
	if !unsuccessful && !slices.ContainsFunc(stored.Newest, func(j LatestJob) bool { return j.Job == r.ID }) {
		return
	}
	next := *stored
	next.Newest = slices.DeleteFunc(slices.Clone(stored.Newest), func(j LatestJob) bool { return j.Job == r.ID })
	changed := TableChange{Table: key, New: &next}
	if len(next.Newest) == 0 {
		changed.New = next.onlyFacts()
	}
	if i >= 0 {
		c.Tables[i] = changed
	} else {
		c.Tables = append(c.Tables, changed)
	}
}

// Added returns the bytes of the data and index files that a job has left in its table, committed or not.
func (r *Result) Added() int64 { return max(r.Figures.Get(FigureBytesWritten), 0) + r.Work.Wasted }

// Erased returns the bytes of the files that an erasure of rows has deleted by itself, without a cleanup.
func (r *Record) Erased() int64 {
	if r.Spec.Mutation != mutation.Erase {
		return 0
	}
	return max(r.Result.Figures.Get(redaction.FigureBytesFreed), 0)
}

// Requests returns those that a job's worker has made to object stores.
func (r *Result) Requests() int64 { return max(r.Figures.Get(FigureRequests), 0) }

// CountCost adds what a job of any kind has cost to the record of its table, if a command has ended it.
func (c *Change) CountCost(v View) {
	old, r := c.Jobs[0].Old, c.Jobs[0].New
	if v.Cluster().Level < AccountLevel || old.State.Terminal() || !r.State.Terminal() || r.Result == nil || r.Result.Added()+r.Erased()+r.Result.Requests() == 0 {
		return
	}
	c.EditTable(v, r.Target.TableKey(), func(stored *TableRecord) {
		stored.Days = slices.Clone(stored.Days)
		d := stored.day(r.Result.At)
		d.Added += r.Result.Added()
		d.Freed += r.Erased()
		d.Requests += r.Result.Requests()
	})
}

// day returns the totals of the day of a time, which may be new.
func (c *TableRecord) day(at times.Millis) *MaintenanceDay {
	const day = 24 * 60 * 60 * 1000
	today := at - at%day
	if n := len(c.Days); n == 0 || c.Days[n-1].Day < today {
		c.Days = append(c.Days, MaintenanceDay{Day: today})
		c.Days = c.Days[max(len(c.Days)-maintenanceDays, 0):]
	}
	return &c.Days[len(c.Days)-1]
}

func (c *TableRecord) add(m mutation.Kind, done Complete) {
	d := c.day(done.At)
	d.Jobs++
	d.Wasted += done.Work.Wasted
	switch m {
	case mutation.Optimize:
		d.Rows += done.Work.Amount
		c.Folded += done.Work.Amount
	case mutation.Compact:
		d.Fragments += done.Work.Amount
		c.Lost++
		c.LostAt = done.At
		if done.Work.Wasted == 0 {
			c.Lost = 0
			c.LostAt = 0
		}
	case mutation.Cleanup:
		d.Freed += done.Work.Amount
	default:
	}
}

// HasJobs reports whether any job on the table has left a trace in its record.
func (c *TableRecord) HasJobs() bool { return len(c.Days) > 0 || len(c.Timeline.Marks) > 0 }

// SafetyFacts returns the facts of a table, which may have no record.
func (c *TableRecord) SafetyFacts() SafetyFacts {
	if c == nil {
		return SafetyFacts{}
	}
	return c.Facts
}

// PlannerStatus returns the status of a table, or nil.
func (c *TableRecord) PlannerStatus() *PlannerStatus {
	if c == nil {
		return nil
	}
	return c.Status
}

// RecordedTimeline returns the timeline of a table, which may have no record.
func (c *TableRecord) RecordedTimeline() Timeline {
	if c == nil {
		return Timeline{}
	}
	return c.Timeline
}

// EditTable adds an edit of a table's record to a change that is about this table alone.
func (c *Change) EditTable(v View, table TableKey, edit func(*TableRecord)) {
	var old *TableRecord
	if len(c.Tables) > 0 {
		old = c.Tables[0].New
	} else {
		old = v.TableRecord(table)
	}
	next := cmp.Or(clone(old), &TableRecord{Store: table.Store, Locator: table.Locator})
	edit(next)
	if len(next.Days) == 0 {
		next = next.onlyFacts()
	}
	if old != nil || next != nil {
		c.Tables = []TableChange{{Table: table, New: next}}
	}
}

// onlyFacts returns what is left of the record when the table's jobs are forgotten, or nil.
func (c *TableRecord) onlyFacts() *TableRecord {
	if c.Facts.IsZero() && c.Status == nil {
		return nil
	}
	return &TableRecord{Store: c.Store, Locator: c.Locator, Facts: c.Facts, Status: c.Status, Timeline: c.Timeline}
}
