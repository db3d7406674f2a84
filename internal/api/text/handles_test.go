package text

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func TestAnApplicationThatRefreshesIsNotToldTo(t *testing.T) {
	table := report.TableHealth{Name: "lake/t", Rule: "lake/**", Application: "Continue", FreshHandles: true, Handles: &liveness.Handles{Bytes: 1e6}}

	held := KeptForHandles(table)

	if strings.Contains(held.Next, "refreshes") || held.Command.String() != "lancemaster keep 'lake/**' --fresh-handles" {
		t.Errorf("the next step is %q", held.Next)
	}
}
