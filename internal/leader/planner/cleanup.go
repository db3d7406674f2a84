package planner

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

func (p *planner) retention() times.Duration {
	return max(p.Rule.Keeps(), job.LeastRetention(p.Settings))
}

// keeper names what has set the retention.
func (p *planner) keeper() string {
	if p.Rule != p.given {
		return "the table's " + lance.RetentionKey
	}
	return "the rule"
}

// retentionWarnings tell that the rule removes versions which the table's own config keeps.
func (p *planner) retentionWarnings() reason.Notices {
	own := p.Manifest.Retention
	if !p.Rule.Allows(mutation.Cleanup) || own <= p.retention() {
		return nil
	}
	why := reason.RetentionOverruled.Withf("its %s keeps versions for %s, but the rule removes them after %s", lance.RetentionKey, own.InDays(), p.retention().InDays())
	if p.Rule.KeepVersions == 0 {
		why = why.Then(remedy.Do("lengthen the rule's --erase-within, or shorten the table's setting"))
	}
	return reason.Notices{why.As(reason.Warning)}
}

// cleanup removes old versions at least once a day, if there can be some. It is overdue when it has missed a turn.
func (p *planner) cleanup() (list []Task, overdue bool) {
	keep := p.retention()
	last := p.last(mutation.Cleanup)
	cleaned := cmp.Or(p.status.CleanedBefore.Time(), last.Add(-time.Duration(keep)))
	// The last cleanup may have kept versions for open handles, which the rule has released since.
	released := p.Rule.FreshHandles && !last.IsZero() && p.Rule.UpdatedAt.Time().After(last)
	cleanedUp := !last.IsZero() && p.Written.Before(cleaned) && !released
	if !p.Rule.Allows(mutation.Cleanup) {
		return nil, false
	}
	onlyVersion := p.OnlyVersion && p.Loss.Unused == 0 // or a cleanup may have been cut short
	if p.Manifest.Version <= 1 || onlyVersion || cleanedUp {
		return p.orphans(keep), false
	}
	turn, every := rule.CleanupTurn(keep), rule.CleanupEvery(keep)
	c := Task{
		Mutation: mutation.Cleanup, Text: "remove versions older than " + keep.InDays(), Reason: p.keeper() + " keeps versions for " + keep.InDays(),
		Options: job.Options{OlderThan: keep},
	}
	switch {
	case released:
		c.At = p.Rule.UpdatedAt
	case !last.IsZero() && last.Add(turn/2).Before(p.CatchUp): // or a daily run would miss every other turn
		c.At = times.MillisOf(times.Earlier(last.Add(every), p.CatchUp))
	case !last.IsZero():
		c.At = times.MillisOf(last.Add(every))
	case !p.FirstWritten.IsZero():
		c.At = times.MillisOf(p.FirstWritten.Add(time.Duration(keep)))
	}
	return []Task{c}, c.At != 0 && p.Now.Sub(c.At.Time()) > every
}

// searchesPerTurn is how often the cleanups of a large catalog share a search for clones.
const searchesPerTurn = 6

// inSteps lets a cleanup leave its files to a second job, and plans that one if the last cleanup has done so.
func (p *planner) inSteps(cleanups []Task) []Task {
	if p.status.RetiredAt == 0 || !p.Rule.Allows(mutation.Cleanup) {
		for i := range cleanups {
			cleanups[i].Options.Step = job.StepVersions
		}
		return cleanups
	}
	c := Task{
		Mutation: mutation.Cleanup, Text: "delete the files of removed versions", Reason: "the last cleanup has left them for a search for clones",
		At: times.MillisOf(p.nextSearch()), Rows: -1, // after the other tables have retired theirs
	}
	if len(cleanups) > 0 {
		c.Options = cleanups[0].Options
	}
	c.Options.OlderThan = p.retention()
	c.Options.Step = job.StepFiles
	return []Task{c}
}

// nextSearch is the same moment for all tables of a rule, or an earlier one if that would miss a run or the rule's hours.
func (p *planner) nextSearch() time.Time {
	retired := p.status.RetiredAt.Time()
	every := rule.CleanupTurn(p.retention())
	if p.Rule.EraseWithin > 0 {
		every = min(every, p.Rule.Reserve())
	}
	every /= searchesPerTurn
	for _, at := range []time.Time{retired.Truncate(every).Add(every), retired.Add(every / searchesPerTurn)} {
		if p.CatchUp.IsZero() && !p.Rule.Opens(at).After(at) {
			return at
		}
	}
	return retired
}

// orphans is the cleanup of a table that has no version to remove, but files that have expired since its last one.
func (p *planner) orphans(keep times.Duration) []Task {
	expired := p.Loss.UnusedAt.Add(max(time.Duration(keep), liveness.OrphanAge))
	if p.Loss.UnusedAt.IsZero() || expired.After(p.Now) || p.last(mutation.Cleanup).After(expired) {
		return nil
	}
	c := Task{
		Mutation: mutation.Cleanup, Text: "remove files that no version needs", Reason: "the table has files of failed writes", Options: job.Options{OlderThan: keep},
	}
	return []Task{c}
}

// unpin removes the pins that have lapsed, under any rule. Those that the last job has kept for a clone or a branch are tried again
// once a day, and by each run.
func (p *planner) unpin() []Task {
	last := p.last(mutation.Unpin)
	wereKept := last.After(p.Pins.LastLapse.Time())
	if p.Pins.Lapsed == 0 || wereKept && p.Now.Sub(last) < times.Day && !last.Before(p.CatchUp) {
		return nil
	}
	return []Task{{Mutation: mutation.Unpin, Text: "remove the pins that have lapsed", Reason: "the time of a pin has passed, and no command keeps it"}}
}

// Forgone is what a retention would bring a table whose rule has none. It is zero for any other table.
type Forgone struct {
	Retention times.Duration `json:"keep_versions" doc:"the one to give: 7d, the table's own if that is longer, or forever if the rule forbids cleanups"`
	Fragments int            `json:"fragments,omitzero" doc:"by how many compactions would reduce them"`
}

// ForgoneBy returns what a table would forgo under a rule with the default settings.
func ForgoneBy(in Input) Forgone {
	in.Rule = &rule.Rule{}
	return (&planner{table: tableOf(in)}).forgone()
}

func (p *planner) forgone() Forgone {
	if !p.Rule.NeedsOnlyRetention() {
		return Forgone{}
	}
	out := Forgone{Retention: max(p.Rule.AdvisedRetention(p.Manifest.Retention), job.LeastRetention(p.Settings))}
	if p.Rule.Forbids(mutation.Compact) || p.keepsPartitionsApart() {
		return out
	}
	policy := health.Policy{Floor: health.HighestFloor, Spared: p.sparedIndexes(nil)}
	compaction := Task{Mutation: mutation.Compact, spared: policy.Spared}
	if p.check(&compaction); compaction.State.Stopped() {
		return out
	}
	if p.worseThan(job.Fragments{}) {
		out.Fragments = health.NextCompaction(p.Manifest, policy).Saves
	}
	out.Fragments = max(out.Fragments, health.NextMerge(p.Manifest, policy).Saves)
	return out
}
