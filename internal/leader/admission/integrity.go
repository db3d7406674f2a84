package admission

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// takeIntegrity takes the options of a VERIFY or a REPAIR.
func takeIntegrity(p *plan) error {
	options := p.sub.Integrity
	if len(options.Suspects) == 0 {
		options.Suspects = nil
	}
	if options.Copy != "" {
		var refusal *refuse.Refusal
		if options.Copy, refusal = uri.Parse(options.Copy); refusal != nil {
			return refusal
		}
	}
	if refusal := options.Check(p.sub.Mutation); refusal != nil {
		return refusal
	}
	p.spec.Integrity = options
	return nil
}

// takeUndone looks up the job that an UNDO takes back.
func (s *Service) takeUndone(p *plan) error {
	switch undo := p.sub.Mutation == mutation.Undo; {
	case !undo && p.sub.Undo != 0:
		return invalid("leave it out", "undo goes with UNDO only, not with %s", p.sub.Mutation)
	case !undo:
		return nil
	case p.sub.Undo <= 0:
		return invalid("give its id as undo", "UNDO needs the job to take back")
	}
	old, err := s.state.Job(p.sub.Undo)
	if err != nil {
		return err
	}
	if old == nil {
		return refuse.With(refuse.CodeNotFound, fmt.Sprintf("job %d cannot be undone: there is no such job, or its record has expired", p.sub.Undo),
			"see the jobs that are known with: lancemaster job list")
	}
	var refusal *refuse.Refusal
	if p.spec.Undoes, refusal = old.Undoable(); refusal != nil {
		return refusal
	}
	if p.sub.Table == "" {
		p.sub.Table = old.Target.Locator
		p.sub.Catalog = old.Target.Catalog
	}
	return nil
}
