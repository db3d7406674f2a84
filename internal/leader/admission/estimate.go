package admission

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/estimate"
)

// estimate says what a build will take on the worker with the most memory. It returns nil for other jobs.
func (s *Service) estimate(ctx context.Context, p *plan) *estimate.Estimate {
	if !p.spec.Mutation.Builds() {
		return nil
	}
	var setting estimate.Setting
	if s.StoredWidth != nil && p.column.Dimension == 0 && p.column.Rows > 0 {
		setting.StoredWidth = s.StoredWidth(ctx, p.target, p.column.Name)
	}
	if s.JobMemory != nil {
		var backends []*job.Backend
		s.state.Read(func(l *job.Live) { backends = l.Backends() })
		for _, b := range backends {
			setting.JobMemory = max(setting.JobMemory, s.JobMemory(b.ID))
		}
	}
	return p.spec.Estimate(p.column, setting)
}
