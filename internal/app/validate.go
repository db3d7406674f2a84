package app

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// validator keeps refused commands out of the Raft log, which would store them whole, secrets included. A command that
// passes may still lose against a concurrent one, but then its content was fit to be stored.
type validator struct {
	dryRun  func(context.Context, job.Command) error
	barrier func(context.Context) error
}

func (v validator) validate(ctx context.Context, c job.Command) error {
	err := v.dryRun(ctx, c)
	if _, refused := refuse.As(err); !refused {
		return err
	}
	// The state may be stale: this leader may be deposed, or an earlier proposal may still be in flight.
	if err := v.barrier(ctx); err != nil {
		return err
	}
	return v.dryRun(ctx, c)
}
