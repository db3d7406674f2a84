package planner

import (
	"fmt"
	"math"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// lockOut returns a problem if the newest manifest has feature flags that the table's application rejects. Only the last
// writer counts: once a newer Lance has written the table, the application may have been upgraded.
func (p *planner) lockOut() []health.Problem {
	d := p.Manifest
	writer := p.History.LastWriter(p.Record.SafetyFacts().Writers)
	if writer.At == times.MillisOf(d.Timestamp) { // it has set the flags itself
		writer = job.Writer{}
	}
	reader := readers.Older(writer.Version, p.Rule.OldestReader)
	writing := readers.SinceFlags(d.ReaderFlags, d.WriterFlags)
	var what string
	switch {
	case readers.SinceFlags(d.ReaderFlags, 0).Rejects(reader):
		what = reader.String() + " can no longer open it"
	case writing.Rejects(writer.Version):
		what = writer.Version.String() + " can no longer write it"
	default:
		return nil
	}
	why := reason.LockedOut.Withf("its application on %s, as version %d has newer feature flags", what, d.Version)
	step := remedy.Run(fmt.Sprintf("upgrade the application to %s, or repair it with", writing.Since), hint.RepairCommand(p.Table))
	return []health.Problem{{Reason: why.Then(step), Cure: health.Repair, Degree: math.Inf(1)}}
}
