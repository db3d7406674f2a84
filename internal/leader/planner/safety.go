package planner

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
)

// blocked says why nothing can be done for the table before a person has repaired it.
func (p *planner) blocked() string {
	for _, x := range p.report.Indexes {
		if x.Mixed || x.Coverage != nil && x.Coverage.DoubledFragments > 0 {
			return fmt.Sprintf("index %s is damaged; drop it and create it again", x.Name)
		}
	}
	return p.Loss.String()
}

// check stops a task that could leave the table worse off, or that admission would refuse.
func (p *planner) check(c *Chore) {
	stop := func(why string) { c.Stuck, c.Wrong, c.Waits = true, true, why }
	if err := p.nameable(c.Index); err != nil && c.Mutation != job.MutationOptimize {
		stop(err.Error())
		return
	} else if err != nil {
		c.scope = joinedOnly
	}
	types := []job.IndexType{c.kind}
	for _, x := range p.report.Indexes {
		if c.Mutation == job.MutationCompact || x.Name == c.Index && c.kind == "" {
			types = append(types, x.Type)
		}
	}
	spec := job.Spec{Mutation: c.Mutation, OldestReader: p.reader, IndexType: c.kind}
	if c.Mutation == job.MutationReplace && p.index(c.Index).Set != nil {
		spec.PropertiesJSON = "{}" // it inherits them
	}
	if refusal := job.CheckReader(p.reader, c.Mutation, types...); refusal != nil {
		stop(refusal.Message)
	} else if c.Mutation == job.MutationCreate && p.Care.Known().CreatedTwice(c.Index, max(p.Rule.UpdatedAt, p.History.Overwritten)) {
		stop("it vanished twice after it was built: a program drops it, or one with an older Lance erases it;" +
			" once that is fixed, change the rule or run: lancemaster index create")
	} else if refusal := spec.CheckProtocol(p.Level); refusal != nil {
		c.Stuck, c.Waits = true, refusal.Error() // the level rises by itself
	}
}

// nameable says why no job can name an index.
func (p *planner) nameable(index string) error {
	if index == "" {
		return nil
	}
	if err := job.CheckIndexName(index); err != nil {
		return err
	}
	_, _, err := p.Manifest.FindIndex(job.NormalizeIndexName(index))
	return err
}
