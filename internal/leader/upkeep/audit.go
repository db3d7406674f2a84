package upkeep

import (
	"cmp"
	"context"
	"hash/crc32"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// An audit lists a table's files, to find those that are missing. In an object store it costs up to five requests.
const (
	// auditPace is the time between two audits of any tables in object stores, within the bounds below for each table.
	auditPace                 = time.Minute
	soonestAudit, latestAudit = 24 * time.Hour, 7 * 24 * time.Hour
	auditLocally              = 10 * time.Minute
	// auditWaste is how soon it is seen that another program has deleted the files of lost commits.
	auditWaste = time.Hour
	// askedAudits is how many tables are audited for one list, and askedWait how long the list waits for that.
	askedAudits, askedWait = 20, 2 * time.Second
)

// auditPause is the time between two audits of one of so many tables in object stores.
func auditPause(tables int) time.Duration {
	return min(max(time.Duration(tables)*auditPace, soonestAudit), latestAudit)
}

// auditDue reports whether to look for missing files: before work, now and then, after a failure, and until they are back.
func (v *visit) auditDue(work bool) bool {
	age := v.began.Sub(v.Audited)
	switch {
	case v.events.suspect, work && age >= inspectEvery, v.wasteMayBeGone():
		return true
	case v.Loss.String() != "":
		return v.events.outdated() || age >= auditLocally
	case local(v.target.Locator):
		return age >= auditLocally
	case v.Audited.IsZero() && missedFiles(v.input.Status):
		return true
	case v.Audited.IsZero(): // the tables that a new leader has found take turns
		turn := int64(crc32.ChecksumIEEE([]byte(v.target.Locator))) % int64(max(v.tables, 1))
		return v.began.Sub(v.firstRead) >= time.Duration(turn)*auditPace%latestAudit
	}
	return age >= auditPause(v.tables)
}

// wasteMayBeGone reports whether the files of lost commits, for which compactions wait, may have been deleted since the audit.
func (v *visit) wasteMayBeGone() bool {
	if v.input.Status == nil || v.input.Status.Compaction.Wasted == 0 {
		return false
	}
	return v.input.Record.Last(mutation.Cleanup).Time().After(v.Audited) || v.began.Sub(v.Audited) >= auditWaste
}

// missedFiles reports whether an earlier leader or a verification has. The status may be nil.
func missedFiles(status *job.PlannerStatus) bool {
	st := cmp.Or(status, &job.PlannerStatus{}).Integrity
	return st.Symptom != "" || st.Last.Damage != nil && st.Last.Damage.Missing
}

// asked limits the audits that lists cause, however often somebody lists.
type asked struct {
	onDisk, inStores *rate.Limiter
}

func newAsked() asked {
	return asked{rate.NewLimiter(rate.Every(askedWait/askedAudits), askedAudits), rate.NewLimiter(rate.Every(auditPace), askedAudits)}
}

// Audit looks for missing files in some of the tables with a text in their name, so that a List that follows is current.
// It takes those whose last audit is oldest.
func (s *Service) Audit(ctx context.Context, text string) {
	r := s.current()
	if r == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askedWait)
	defer cancel()
	for _, done := range r.startAudits(text) {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

func (r *run) startAudits(text string) (done []chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var oldest []*table
	for _, t := range r.tables {
		if t.absent || t.Polled.IsZero() || t.Failed.Code != "" || t.auditing || !(report.Query{Search: text}).Selects(t.Name) {
			continue
		}
		at, _ := slices.BinarySearchFunc(oldest, t, func(a, b *table) int {
			return times.Later(a.cache.Audited, a.askedAudit).Compare(times.Later(b.cache.Audited, b.askedAudit))
		})
		if at < askedAudits {
			oldest = slices.Insert(oldest[:min(len(oldest), askedAudits-1)], at, t)
		}
	}
	for _, t := range oldest {
		limit := r.asked.inStores
		if t.local() {
			limit = r.asked.onDisk
		}
		if r.ctx.Err() != nil || !limit.Allow() {
			continue
		}
		v, ended := r.visit(t), make(chan struct{})
		t.auditing, t.askedAudit, v.forJob, done = true, v.began, true, append(done, ended)
		r.running.Go(func() {
			defer close(ended)
			r.audited(t, v, v.inspect(true, false))
		})
	}
	return done
}

// audited shows a new loss at once, and has the loop confirm any change.
func (r *run) audited(t *table, v *visit, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.auditing = false; err == nil {
		t.Unused = v.unused
	}
	if err == nil && v.Loss.String() != t.cache.Loss.String() {
		t.cache.Loss, t.events.suspect = v.Loss, true
		t.Outlook.Blocked = t.lost()
		r.hurry(t)
	}
}
