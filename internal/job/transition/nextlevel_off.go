//go:build !nextlevel

package transition

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func applyLater(_ job.View, _ job.Position, c job.Command) (job.Change, *refuse.Refusal) {
	return job.Change{}, unknownCommand(c)
}
