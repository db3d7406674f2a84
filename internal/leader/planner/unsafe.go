package planner

import (
	"cmp"
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// Some faults of an older Lance need only that an index exists, whatever rows it covers. Later writes can bring them about,
// so an index that was safe to build may have to go.

// unsafeIndexes asks a person to drop those that a job has built. The application's own, and those that a person has built
// despite the fault, get a warning.
func (p *planner) unsafeIndexes() (drops []health.Problem, warnings reason.Notices) {
	for _, x := range p.report.Indexes {
		st := p.index(x.Name)
		if st.Quality.Unsafe == "" || !p.mayBeUnsafe(x) {
			continue
		}
		words := "upgrade the application, or run"
		if askedFor(p.Rule, st.Column, x.Name).Column != "" {
			words = "upgrade the application, or take the index out of the rule and run"
		}
		why := reason.IndexUnsafe.With("index " + x.Name + " is unsafe: " + st.Quality.Unsafe).Then(remedy.Run(words, hint.DropCommand(p.Table, x.Name)))
		if st.Quality.Accepted || !p.builtByJob(x.Name) {
			warnings = append(warnings, why.As(reason.Warning))
			continue
		}
		guarded := cmp.Or(st.Quality.Newest(), &job.Sample{}).GuardedKeys && p.mayLoseRows(x) // it is enough then that the column can be a key
		drops = append(drops, health.Problem{Reason: why, Cure: health.Drop, Degree: math.Inf(1), OnlyWarns: guarded})
	}
	return drops, warnings
}

// mayBeUnsafe reports whether some rows would keep the index from being built for the application's present Lance.
func (p *planner) mayBeUnsafe(x health.IndexHealth) bool {
	return p.mayLoseRows(x) || p.mayMeetFinding(x)
}

func (p *planner) mayMeetFinding(x health.IndexHealth) bool {
	have := append(p.columnFeatures(p.index(x.Name).Column), readers.Nulls, readers.LeadingNulls, readers.RewrittenColumns)
	return have.Check(p.reader, mutation.Create, p.typeOf(x)) != nil
}

func (p *planner) columnFeatures(path string) readers.Features {
	column, err := p.Manifest.Column(path)
	if err != nil {
		return nil
	}
	contract, err := lance.SchemaContract(column)
	if err != nil {
		return nil
	}
	return contract.Fields[0].Column(column.Path, p.Manifest.Rows).Features()
}

// builtByJob asks the samples, too, since the record lacks the builds from before the table had a rule.
func (p *planner) builtByJob(index string) bool {
	return p.Record.HasBuilt(index) || slices.ContainsFunc(p.index(index).Quality.Builds(0), func(s job.Sample) bool { return s.Version != 0 })
}

// safetyCheck has a scalar index checked whose verdict may be outdated. Without a reason, it is not.
func (p *planner) safetyCheck(x health.IndexHealth) Task {
	st := p.index(x.Name)
	c := Task{Mutation: mutation.Check, Index: x.Name, Text: "check index " + x.Name}
	if x.Type == indextype.Inverted || !p.mayBeUnsafe(x) {
		return c
	}
	checked := cmp.Or(st.Quality.Newest(), &job.Sample{}).At
	optimized := times.MillisOf(x.At) > max(checked, st.TrainedAt, st.OptimizedAt, p.Record.Last(mutation.Compact))
	switch {
	case st.Quality.Unsafe != "" && checked < p.rolledBack():
		c.Reason = "it may have been unsafe only in a version that was rolled back"
		return c
	case st.Quality.Unsafe == "" && p.builtByJob(x.Name) && optimized:
		c.Reason = "the application has optimized it, and some rows would make it unsafe"
	case st.Quality.Unsafe != "" && !p.mayMeetFinding(x):
		c.Reason = "it may have been unsafe only for an earlier Lance of the application"
	}
	c.At = times.MillisOf(p.paced(checked.Time(), checkAgain))
	return c
}
