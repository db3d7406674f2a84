package planner

import (
	"cmp"
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// Before job.SafeUpserts, an upsert that matches its rows through a BTREE or a BITMAP drops those whose key is NULL. So a rule
// drops such an index if it has built that by itself. The column is then indexed again, with a safe type or not at all.

const dropsNullKeys = "upserts of a lancedb before 0.42 drop the rows whose key is NULL through it"

// AuthorEvidence returns the job that tells who has wanted an index, or 0 if that is known or does not matter.
func AuthorEvidence(st job.IndexStatus) job.ID {
	for _, s := range st.Quality.Builds(0) {
		if s.Version != 0 && st.Quality.Author == "" && indextype.Type(s.Type).MatchesKeys() {
			return s.Job
		}
	}
	return 0
}

// observeAuthor notes who has wanted an index. One that the application may have built again since is the application's.
func (t *table) observeAuthor(st *job.IndexStatus, appBuilds []job.AppBuild) {
	if id := AuthorEvidence(*st); id != 0 {
		st.Quality.Author = job.AuthorOther
		if slices.Contains(t.UnnamedBuilds, id) {
			st.Quality.Author = job.AuthorRule
		}
	}
	if st.Quality.Author != job.AuthorRule {
		return
	}
	since := times.MillisOf(st.TrainedAt.Time().Add(-clockSkew))
	isLater := func(b job.AppBuild) bool { return b.Key == indextype.NormalizeName(st.Name) && b.At > since }
	if t.History.Rebuilt[st.Name] > since || slices.ContainsFunc(appBuilds, isLater) {
		st.Quality.Author = job.AuthorOther
	}
}

// unnamed reports whether a rule has built an index by itself, and still nobody names it.
func (p *planner) unnamed(index string) bool {
	st := p.index(index)
	return st.Quality.Author == job.AuthorRule && !p.Rule.Names(st.Column)
}

// mayLoseRows reports whether the application's upserts would drop rows through an index, if that were on their key.
func (p *planner) mayLoseRows(x health.IndexHealth) bool {
	return p.typeOf(x).MatchesKeys() && p.reader.Before(job.SafeUpserts)
}

// onLearnedKey returns the indexes through which the observed upserts may drop rows. They use none unless each column of their
// key has one, so one of these has to go. The BTREEs come first, since a BLOOMFILTER can take their place.
func (p *planner) onLearnedKey() (found []health.IndexHealth) {
	for _, column := range p.Rule.Key() {
		before := len(found)
		for _, x := range p.report.Indexes {
			if p.mayLoseRows(x) && p.Rule.UseOf(column).IsOf(p.index(x.Name).Column) {
				found = append(found, x)
			}
		}
		if len(found) == before {
			return nil
		}
	}
	slices.SortStableFunc(found, func(a, b health.IndexHealth) int { return cmp.Compare(p.typeOf(b), p.typeOf(a)) })
	return found
}

// dropUnsafe returns the task that drops an unnamed index which harms the application. The next plan has the next one.
func (p *planner) dropUnsafe() []Task {
	drop := func(x health.IndexHealth, harm string) []Task {
		if p.mayLoseRows(x) {
			harm += "; rows that were upserted with a NULL key may be missing"
		}
		return p.dropIndex(x.Name, "it is unsafe", harm)
	}
	for _, x := range p.onLearnedKey() {
		if p.unnamed(x.Name) {
			return drop(x, dropsNullKeys)
		}
	}
	for _, x := range p.report.Indexes {
		if harm := p.index(x.Name).Quality.Unsafe; harm != "" && p.unnamed(x.Name) && p.mayBeUnsafe(x) {
			return drop(x, harm)
		}
	}
	if index := p.ownSlowIndex(); index != "" { // the trial of its successor finds those upserts
		return p.dropIndex(index, "it slows upserts down", p.index(index).Quality.SlowsWrites)
	}
	return nil
}

func (p *planner) dropIndex(name, short, why string) []Task {
	c := Task{Mutation: mutation.Drop, Index: name, Text: "drop index " + name + ", as " + short, Reason: why, exclusive: true}
	c.RespectUndo(p.status)
	return []Task{c}
}

// needsKeyCheck reports whether no worker has yet said if the column of an unnamed index can be a key.
func (p *planner) needsKeyCheck(x health.IndexHealth) bool {
	newest := cmp.Or(p.index(x.Name).Quality.Newest(), &job.Sample{})
	return p.unnamed(x.Name) && p.mayLoseRows(x) && !newest.GuardedKeys
}

// unsafeKeys asks a person to drop the indexes that a job has built on the learned key. That includes those which the rule is
// about to drop, since any upsert until then may lose a row.
func (p *planner) unsafeKeys() (drops []health.Problem) {
	for _, x := range p.onLearnedKey() {
		st := p.index(x.Name)
		if p.builtByJob(x.Name) && st.Quality.Unsafe == "" && !p.Rule.Names(st.Column) {
			step := remedy.Run("upgrade the application, or run", hint.DropCommand(p.Table, x.Name))
			why := reason.IndexUnsafe.With("index " + x.Name + " is unsafe: " + dropsNullKeys).Then(step)
			drops = append(drops, health.Problem{Reason: why, Cure: health.Drop, Degree: math.Inf(1), OnlyWarns: true})
		}
	}
	return drops
}
