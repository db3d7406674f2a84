package planner

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// harmMemory is for how long an upsert that has rewritten columns counts.
const harmMemory = 7 * times.Day

// upsertsByRow is the oldest Lance that is measured to rewrite only the matched rows, unless the key has an index.
var upsertsByRow = readers.Lance(7, 0)

// findKey returns the task that reads by which columns the observed upserts match rows. The trials of other indexes need that.
func (p *planner) findKey() []Task {
	seen := p.Usage.Value()
	if len(p.Rule.Key()) > 0 || seen.LastSeen(usage.Upsert) <= seen.KeyReadAt || !p.verifies() || p.blocked().Code != "" ||
		p.paced(seen.KeyReadAt.Time(), checkAgain).After(p.Now) {
		return nil
	}
	return []Task{{
		Mutation: mutation.Verify, Text: "find the key by which upserts match rows", Reason: "the application upserts rows", Optional: true,
		Options: job.Options{Integrity: integrity.Options{KeyOnly: true}}, exclusive: true,
	}}
}

// earnsBTree reports whether a BLOOMFILTER that stands in for a BTREE gets another trial: once a log has proven whole rows, and
// else for logged upserts of a week later. Those of some columns may write less through a BTREE, too.
func (p *planner) earnsBTree(x rule.Index, st job.IndexStatus) bool {
	isOurs := p.optional(x) && p.builtByJob(st.Name) && p.quality(st.Name).Current != nil
	if !st.Quality.StandsIn || !isOurs || p.reader.Before(job.SafeUpserts) {
		return false
	}
	logged := p.Usage.Value().Upserts
	proof := logged.Proof()
	latest := proof.Last
	for _, some := range logged.Partial {
		latest = max(latest, some.Last)
	}
	seen := min(times.Millis(latest), times.MillisOf(p.Now)) // the application's clock may be ahead
	return proof.Count > 0 && !st.Quality.HadProof || latest > 0 && seen.Time().Sub(st.TrainedAt.Time()) > harmMemory
}

// keyIndexes returns the indexes of our jobs through which upserts find their rows. Without a learned key, all that could.
func (p *planner) keyIndexes() (ours []lance.Index) {
	key := p.Rule.Key()
	for _, x := range p.Manifest.Indexes {
		serves := len(key) == 0 && inspect.FindsKeys(p.Manifest, x) ||
			x.Type.MatchesKeys() && p.useOf(x).Key
		isOurs := p.builtByJob(x.Name)
		if serves && !isOurs && len(key) <= 1 { // the application's own may be the one
			return nil
		}
		if serves && isOurs && !slices.ContainsFunc(ours, func(segment lance.Index) bool { return segment.Name == x.Name }) {
			ours = append(ours, x)
		}
	}
	return ours
}

func (t *table) useOf(x lance.Index) rule.Use { return t.Rule.UseOf(t.columnOf(x)) }

func (t *table) columnOf(x lance.Index) string {
	if len(x.FieldIDs) == 0 {
		return ""
	}
	return t.Manifest.PathOf(x.FieldIDs[0])
}

// rewritingUpserts returns the indexes of ours through which, as the history shows, an upsert has rewritten whole columns. Of a key
// with several columns any one index may go, so the one that serves the fewest lookups comes first.
func (p *planner) rewritingUpserts() []lance.Index {
	seen := p.History.Rewrite
	if seen.Writer < upsertsByRow || seen.At < p.History.Overwritten || p.Now.Sub(seen.At.Time()) > harmMemory || !p.keyIsIndexed() {
		return nil
	}
	suspects := slices.DeleteFunc(p.keyIndexes(), func(x lance.Index) bool { return !slices.Contains(seen.Indexes, x.Name) })
	slices.SortStableFunc(suspects, func(a, b lance.Index) int { return cmp.Compare(len(p.useOf(a).Operators), len(p.useOf(b).Operators)) })
	return suspects
}

// upsertCheck has a worker weigh the upserts through an index, if one has rewritten columns since its last trial or check.
// Without a reason, it does not.
func (p *planner) upsertCheck(index string) Task {
	c := Task{Mutation: mutation.Check, Index: index, Text: "check index " + index}
	quality, seen := p.index(index).Quality, p.History.Rewrite
	last := cmp.Or(quality.Newest(), &job.Sample{})
	isSuspect := slices.ContainsFunc(p.rewritingUpserts(), func(x lance.Index) bool { return x.Name == index })
	if !isSuspect || last.Version >= seen.Version || p.History.Rollbacks.Discard(seen.Version) {
		return c
	}
	c.Reason = "upserts have rewritten columns through it"
	switch {
	case quality.SlowsWrites != "":
		c.At = times.MillisOf(p.paced(last.At.Time(), checkAgain))
	case !last.Built && last.At != 0:
		c.At = times.MillisOf(p.paced(last.At.Time(), confirmAfter))
	}
	return c
}

// slowingUpserts returns those of rewritingUpserts without which, as a check has found, the upserts would write fewer bytes.
func (p *planner) slowingUpserts() []lance.Index {
	return slices.DeleteFunc(p.rewritingUpserts(), func(x lance.Index) bool { return p.index(x.Name).Quality.SlowsWrites == "" })
}

// ownSlowIndex returns the index that a rule has built by itself and that has slowed upserts since, or nothing. Among several
// suspects, only a learned key tells which ones the upserts use.
func (p *planner) ownSlowIndex() string {
	if len(p.rewritingUpserts()) > 1 && len(p.Rule.Key()) == 0 {
		return ""
	}
	for _, x := range p.slowingUpserts() {
		if p.unnamed(x.Name) {
			return x.Name
		}
	}
	return ""
}

// slowedUpserts returns a problem while an index of ours slows upserts down.
func (p *planner) slowedUpserts() []health.Problem {
	suspects := p.slowingUpserts()
	if len(suspects) == 0 {
		return nil
	}
	x := suspects[0]
	names := []string{x.Name}
	action := "have the upserts send all columns, or drop the index with"
	if p.Rule.Names(p.columnOf(x)) {
		action = "have the upserts send all columns, or first take its column out of the rule's --index, and then drop it with"
	}
	if len(suspects) > 1 && len(p.Rule.Key()) == 0 {
		names = nil
		for _, other := range suspects {
			names = append(names, other.Name)
		}
		action = "have the upserts send all columns, or drop the index of their key, and take it out of the rule; for example"
	}
	why := reason.IndexSlowsWrites.Withf("%s slows upserts down: %s", strings.Join(names, " or "), p.index(x.Name).Quality.SlowsWrites)
	return []health.Problem{{Reason: why.Then(remedy.Run(action, hint.DropCommand(p.Table, x.Name))), Cure: health.Drop, Degree: math.Inf(1)}}
}

// keyIsIndexed reports whether no column of a learned key lacks an index. Otherwise upserts use none.
func (p *planner) keyIsIndexed() bool {
	return !slices.ContainsFunc(p.Rule.Key(), func(column string) bool {
		return !slices.ContainsFunc(p.Manifest.Indexes, func(x lance.Index) bool { return p.useOf(x).IsOf(column) })
	})
}
