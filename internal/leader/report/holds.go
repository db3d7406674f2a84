package report

import (
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// TableHold is a batch job's hold on some tables.
type TableHold struct {
	ID     string         `json:"id"`
	Holder string         `json:"holder" doc:"who has taken it, in its own words"`
	Tables []string       `json:"tables" doc:"names, folders and patterns"`
	Since  times.Millis   `json:"since"`
	Age    times.Duration `json:"age"`
}

// HoldOf returns a hold as reports show it.
func HoldOf(l hold.Hold, now time.Time) TableHold {
	age := max(now.Sub(l.Since.Time()), 0).Truncate(time.Second)
	return TableHold{ID: l.ID, Holder: l.Holder, Tables: l.Tables(), Since: l.Since, Age: times.Duration(age)}
}

// HoldsOf is HoldOf for a list.
func HoldsOf(all hold.List, now time.Time) (holds []TableHold) {
	for _, l := range all {
		holds = append(holds, HoldOf(l, now))
	}
	return holds
}

// Text names the holder, the age and the id.
func (h TableHold) Text() string {
	return fmt.Sprintf("by %s, for %s (hold %s)", h.Holder, h.Age, h.ID)
}
