package text

import (
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// OpenHandles says what only an application can do to gain from maintenance.
const OpenHandles = `An application that has a table open gains nothing yet: a LanceDB handle stays at the version that it last opened or wrote.
Restart it, connect with read_consistency_interval, or call table.checkout_latest(); docs/applications.md has recipes.
After a compaction it must do so before it adds a column or builds an index.
Cleanup keeps the last version that it wrote. Once its handles refresh, add --fresh-handles to release that space.`

// Held says what cleanup keeps for a table's open handles, and how to release it.
func Held(t report.TableHealth) reason.Reason {
	command := remedy.Lancemaster("table", "cleanup", rule.OnlyTable(t.Name))
	if t.Rule != "" {
		command = remedy.Lancemaster("keep", t.Rule)
	}
	action := "past the retention, its next write releases them, or, if it refreshes its handles"
	if t.FreshHandles {
		action = t.Application + " keeps no handle at an old version, so release them with"
	}
	why := reason.OpenHandles.Withf("%s are kept for a handle at version %d, the last in which an application changed rows, or at a later one",
		Bytes(t.Handles.Bytes), t.Handles.Version)
	return why.Then(remedy.Run(action, command.With("--fresh-handles")))
}
