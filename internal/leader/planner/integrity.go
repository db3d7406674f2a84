package planner

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// A damaged table is verified again, since a person may have restored its files: sooner if something has changed.
	verifyDamaged, verifyChanged = 24 * time.Hour, time.Hour
	// verifiedFor is the least time for which a verification lets cleanups go ahead, however short the retention.
	verifiedFor = time.Hour
	// sampledVerifications is how many unchanged tables a day get the routine verification that no rule has asked for.
	sampledVerifications = 1000
)

// ForUnopened returns the plan for a table whose newest manifest is damaged, and so is missing from the input. Nobody can use
// such a table, so its tasks do not wait for the rule's hours.
func ForUnopened(in Input, symptom string) Plan {
	t := &table{Input: in, status: in.Status.Clone()}
	t.observeSymptom(symptom)
	t.observeUndos()
	t.status.Backoffs = t.currentBackoffs()
	p := &planner{table: t}
	tasks := p.againstDamage()
	for i := range tasks {
		tasks[i].AnyHour = true
		p.schedule(&tasks[i])
	}
	out := Plan{Damage: p.damage(), Tasks: p.awaitHolds(p.finish(tasks)), Holds: in.Holds}
	out.Blocked = out.Damage.Or(reason.TableDamaged.With("").Then(repairStep(p.Table)))
	out.Status, out.Transition = p.nextStatus()
	return out
}

// verifies reports whether there are workers that verify and repair.
func (t *table) verifies() bool { return !t.NoVerify }

// observeSymptom calls for a verification when the damage that the master sees by itself has changed.
func (t *table) observeSymptom(symptom string) {
	st := &t.status.Integrity
	symptom = safetext.Cut(symptom, safetext.MaxMessage)
	if !t.verifies() || symptom == st.Symptom && !t.filesAreBack(symptom) {
		return
	}
	st.Symptom = symptom
	switch {
	case symptom != "":
		st.Question(times.MillisOf(t.Now), "the table looks damaged")
	case st.Last.Damage != nil:
		st.Question(times.MillisOf(t.Now), "the table no longer looks damaged")
	}
}

// againstDamage returns the task for a table that is damaged or may be: a verification, or the repair that follows it. A rule
// that repairs needs this verification, also if it forbids the routine ones.
func (p *planner) againstDamage() []Task {
	st := p.status.Integrity
	if !p.verifies() || !p.Rule.Allows(mutation.Verify) && !p.Rule.Repair {
		return nil
	}
	c := Task{Mutation: mutation.Verify, Text: "verify the table", Rows: max(p.report.Rows, 0), Options: job.Options{Integrity: integrity.Options{Suspects: st.Suspects}}}
	found := st.Last.Damage
	switch {
	case st.Doubt.Since != 0:
		c.Reason = st.Doubt.Reason
		c.exclusive = st.LateDelete != "" // a compaction would move its rows once more
		if st.Doubt.ReadAll {
			c.Options.Integrity.ReadShare = 1
		}
	case p.appliesLateDeletes(found) != "":
		c.Mutation = mutation.Repair
		c.Text = "apply a late delete"
		c.Reason = found.Text
		c.Options.Integrity.LateDeletes = p.appliesLateDeletes(found)
	case found != nil && found.Automatic && p.Rule.Repair && p.status.VetoOn("") == nil:
		c.Mutation = mutation.Repair
		c.Text = "repair the table"
		c.Reason = found.Text
	case found != nil || st.Symptom != "":
		last, pause := st.Last.At.Time(), verifyDamaged
		if found == nil || p.Written.After(last) {
			pause = verifyChanged
		}
		c.Text = "verify the table again"
		c.Reason = "its files may have been restored"
		c.At = times.MillisOf(p.paced(last, pause))
	case p.Rule.Repair && st.Last.At.Time().Before(p.CatchUp) && p.writtenByOthers():
		c.Reason = "the table was written, and a crash can damage files without changing their size"
		c.exclusive = true
	default:
		return nil
	}
	return []Task{c}
}

// writtenByOthers reports whether the table was written after its last verification, and after our last job.
func (p *planner) writtenByOthers() bool {
	seen := p.status.Integrity.Last.At
	for _, m := range p.Record.RecordedTimeline().Marks {
		seen = max(seen, m.At)
	}
	return p.status.Integrity.Last.At == 0 || times.MillisOf(p.Written) > seen
}

// nextVerification is when the routine one is due, or zero. The default waits for one interval, so that a first run only
// does what was asked for.
func (p *planner) nextVerification() time.Time {
	if !p.verifies() || !p.Rule.Allows(mutation.Verify) || p.damaged().Code != "" || !p.novelty.Allows(mutation.Verify) {
		return time.Time{}
	}
	last := p.status.Integrity.ReadAt.Time()
	switch {
	case !last.IsZero():
	case p.Rule.Verify != 0:
		return p.Now
	case p.Manifest.Version == 1:
		last = times.Later(p.Rule.UpdatedAt.Time(), p.Written)
	default:
		last = times.Later(p.Rule.UpdatedAt.Time(), p.FirstWritten)
	}
	return cmp.Or(last, p.Now).Add(time.Duration(p.Rule.VerifyEvery()))
}

// verify returns the verification that is due for a table that is not known to be damaged. cleanup is that of the same plan.
func (p *planner) verify(cleanup []Task) []Task {
	st := p.status.Integrity
	c := Task{Mutation: mutation.Verify, Text: "verify the table"}
	switch next := p.nextVerification(); {
	case next.IsZero(), st.Doubt.Since != 0:
		return nil
	case !next.After(p.Now) && p.isWorthVerifying():
		c.Reason = "the rule verifies it every " + p.Rule.VerifyEvery().InDays()
		c.Options.Integrity = integrity.Options{ReadBytes: p.Rule.VerifyBudget(), ReadFrom: st.ReadNext}
	case len(cleanup) > 0 && cleanup[0].Due(p.Now) && !p.keepsVerified(cleanup[0]):
		c.Reason = "a cleanup is about to delete versions that a repair could need"
	default:
		return nil
	}
	return []Task{c}
}

// isWorthVerifying reports whether the routine verification is done when it is due. For a million quiet tables, that would
// be 140,000 jobs a day.
func (p *planner) isWorthVerifying() bool {
	since := cmp.Or(p.status.Integrity.ReadAt, p.Rule.UpdatedAt)
	return p.Rule.Verify != 0 || p.Written.After(since.Time()) || p.Lot < sampledVerifications
}

// keepsVerified reports whether the version that was last verified outlives a cleanup. Then a repair can go back to it, so a
// busy table needs one verification for each retention period, and not one for each cleanup.
func (p *planner) keepsVerified(cleanup Task) bool {
	verified := p.status.Integrity.Last.At.Time()
	return p.Written.Before(verified) || p.Now.Sub(verified) < max(time.Duration(cleanup.Options.OlderThan), verifiedFor)
}
