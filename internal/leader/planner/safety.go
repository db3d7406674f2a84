package planner

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// blocked says what a person has to see to, or nothing. What passes for damage in a table that needs a newer Lance may be none.
func (p *planner) blocked() reason.Reason {
	if !p.novelty.OnlyIndex {
		return p.novelty.Or(p.damaged())
	}
	if damage := p.damaged(); damage.Code != "" { // no rebuild would be admitted
		return damage.Then(repairStep(p.Table))
	}
	return p.novelty.Reason
}

// damaged says what a person has to repair, or nothing.
func (p *planner) damaged() reason.Reason {
	return p.damage().Or(p.contradiction()).Or(Lost(p.Loss, p.Table, p.report))
}

// Lost says which files a table has lost and what to do, or nothing.
func Lost(loss inspect.Loss, table string, report health.Report) reason.Reason {
	if loss.String() == "" {
		return reason.Reason{}
	}
	why := reason.TableDamaged.With(loss.String())
	for _, x := range report.Indexes {
		if loss.Files == 0 && x.Name == loss.Indexes[0] {
			return why.Then(remedy.Run("rebuild it with", hint.RebuildCommand(table, strings.Join(x.Columns, ","), x.Name, 0)))
		}
	}
	return why.Then(repairStep(table))
}

func (p *planner) contradiction() reason.Reason {
	for _, x := range p.report.Indexes {
		if x.Mixed || x.Coverage != nil && x.Coverage.DoubledFragments > 0 {
			return reason.TableDamaged.Withf("index %s is damaged", x.Name).Then(remedy.Do("drop it and create it again"))
		}
	}
	return reason.Reason{}
}

// despiteDamage returns the tasks that go on: if no rows are affected, the whole indexes stay fresh.
func (p *planner) despiteDamage(tasks []Task) []Task {
	if p.damaged().Code == "" {
		return tasks
	}
	found := cmp.Or(p.status.Integrity.Last.Damage, &job.Damage{})
	if p.contradiction().Code != "" || p.Loss.Files > 0 || found.Rows {
		return nil
	}
	return slices.DeleteFunc(tasks, func(c Task) bool {
		x, _ := p.health(c.Index)
		isFound := slices.Contains(found.Indexes, c.Index) && !p.mayHaveStaleWords(x) // an optimize cures those
		return c.Mutation != mutation.Optimize || slices.Contains(p.Loss.Indexes, c.Index) || isFound
	})
}

// check stops a task that could leave the table worse off, or that admission would refuse.
func (p *planner) check(c *Task) {
	if c.Mutation.Def().ReadOnly {
		return
	}
	if c.Mutation != mutation.Drop && p.coversColumns(c.Index) {
		c.Escalate(reason.LanceTooNew.Withf("index %s holds further columns, which lancemaster's Lance cannot write", c.Index))
		return
	}
	if err := p.nameable(c.Index); err != nil && c.Mutation != mutation.Optimize {
		c.Escalate(reason.Invalid.With(err.Error()))
		return
	} else if err != nil {
		c.scope = joinedOnly
	}
	have := p.Manifest.Features()
	if c.Mutation == mutation.Optimize {
		have = append(have, p.index(c.Index).Set...)
	}
	if c.Mutation == mutation.Create {
		have = append(have, p.columnFeatures(c.build.Column)...)
	}
	if c.Options.Erase {
		have = append(have, readers.ByName)
	}
	if c.choosesNew() {
		have = append(have, readers.Chosen)
	}
	if refusal := have.Check(p.reader, c.Mutation, p.writtenTypes(c)...); refusal != nil {
		c.Escalate(reason.Of(refusal).Then(p.otherCure(c).Preceded(refusal.Next)))
		if c.choosesNew() || p.optimizesBloomFilter(c) { // a cron job would do no better
			c.refuse(c.Why)
		}
	} else if c.Mutation == mutation.Create && p.Record.SafetyFacts().CreatedTwice(c.Index, max(p.Rule.UpdatedAt, p.History.Overwritten, p.History.Rollbacks.Last())) {
		why := reason.IndexVanishes.With("it vanished twice after it was built: a program drops it, or one with an older Lance erases it")
		c.Escalate(why.Then(remedy.Run("once that is fixed, change the rule or run", hint.CreateCommand(p.Table, c.build.Column, c.Index))))
	}
}

// writtenTypes returns those of the indexes that a task cannot do without writing.
func (p *planner) writtenTypes(c *Task) []indextype.Type {
	if c.leavesChoice() && c.build.Recall != 0 && p.checkReader(c.Mutation, indextype.IVFFlat) == nil { // the worker can fall back on that
		if !c.choosesNew() || p.mayChoose(indextype.IVFFlat, p.columnFeatures(c.build.Column)...) {
			return nil
		}
	}
	types := []indextype.Type{c.kind}
	for _, x := range p.report.Indexes {
		if c.Mutation == mutation.Compact && !slices.Contains(c.spared, x.Name) || x.Name == c.Index && c.kind == "" {
			types = append(types, p.typeOf(x))
		}
	}
	return types
}

// otherCure says how a rule gets past a task that the table's application rules out, as the end of a sentence.
func (p *planner) otherCure(c *Task) remedy.Step {
	column := p.index(c.Index).Column
	switch {
	case c.Optional: // it may wait for ever
		return remedy.Step{}
	case c.Mutation == mutation.Compact:
		return remedy.Do(", or have it compact the table itself, and give this table a rule with --never compact")
	case c.Mutation == mutation.Optimize && hasVectors(p.Manifest, column) && p.checkReader(mutation.Replace, indextype.IVFFlat) == nil:
		return Retarget(p.Table, p.Rule, column, c.Index).Preceded(", or for a type that is safe, ")
	case p.optimizesBloomFilter(c):
		return remedy.Run(", or drop the index, which LanceDB cannot list", hint.DropCommand(p.Table, c.Index))
	case c.Mutation == mutation.Optimize:
		return remedy.Do(", or have it optimize or rebuild the index itself, and give this table a rule with --never optimize")
	case c.leavesChoice() && p.onlyLearned(c.build.Column):
		return remedy.Do(", since no vector index is safe for its version. Until then, searches scan. To end this refusal without an upgrade, stop using learn, and remove the column from \"learned\" in the table's rule")
	case c.leavesChoice() && (c.kind != "" || c.build.Recall != 0):
		return remedy.Do(", or take the index out of the rule (set its --index to '', and give no --recall), since no other index type is safe either")
	case c.kind == "": // no new index
		return remedy.Step{}
	case !c.kind.IsVector():
		return remedy.Do(", or take the index out of the rule")
	}
	return remedy.Do(", or take the index out of the rule and ask for it again without a type, so that the worker chooses one")
}

// checkReader refuses work on indexes of these types that is measured to harm the table's application.
func (t *table) checkReader(m mutation.Kind, types ...indextype.Type) *refuse.Refusal {
	return t.Manifest.Features().Check(t.reader, m, types...)
}

// typeOf returns the type of an index. A vector index whose files do not tell is in the first format, whose usual type is IVF_PQ.
func (p *planner) typeOf(x health.IndexHealth) indextype.Type {
	st := p.index(x.Name)
	measured := cmp.Or(st.Quality.Newest(), &job.Sample{})
	known := cmp.Or(x.Type, indextype.Type(st.Type), indextype.Type(measured.Type))
	if known == "" && hasVectors(p.Manifest, st.Column) && p.reader.Before(readers.Since(indextype.IVFPQ, mutation.Optimize)) {
		return indextype.IVFPQ
	}
	return known
}

// needsOtherType reports whether an optimize of a vector index would harm the application, while an exact one is safe.
func (p *planner) needsOtherType(x health.IndexHealth) bool {
	st := p.index(x.Name)
	have := append(p.Manifest.Features(), st.Set...)
	safe := func(m mutation.Kind, t indextype.Type) bool { return have.Check(p.reader, m, t) == nil }
	return !safe(mutation.Optimize, p.typeOf(x)) && hasVectors(p.Manifest, st.Column) &&
		safe(mutation.Replace, indextype.IVFFlat) && safe(mutation.Optimize, indextype.IVFFlat)
}

// nameable says why no job can name an index.
func (p *planner) nameable(index string) error {
	if index == "" {
		return nil
	}
	if err := indextype.CheckName(index); err != nil {
		return err
	}
	_, _, err := p.Manifest.FindIndex(indextype.NormalizeName(index))
	return err
}
