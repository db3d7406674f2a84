package text

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// WithLag gives a lag without a known cause its length.
func WithLag(f report.Finding, t report.TableHealth) report.Finding {
	if f.Code == reason.IndexLag && f.Detail == "" && t.Lag > 0 {
		f.Detail = "its indexes lag by " + Span(time.Duration(t.Lag))
	}
	return f
}
