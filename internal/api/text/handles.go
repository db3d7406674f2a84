package text

import (
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// OpenHandles says what only an application can do to gain from maintenance.
const OpenHandles = `An application that has a table open gains nothing yet: a LanceDB handle stays at the version that it last opened or wrote.
Restart the application, connect with read_consistency_interval, or call table.checkout_latest(); docs/applications.md has recipes.
After a compaction, a handle must be refreshed before it can add a column or build an index.
Cleanup keeps the last version that the application wrote. If your handles refresh by themselves, say so with --fresh-handles, which frees that space.`

// KeptForHandles says what cleanup keeps for a table's open handles, and how to release it.
func KeptForHandles(t report.TableHealth) reason.Reason {
	command := remedy.Lancemaster("table", "cleanup", rule.OnlyTable(t.Name))
	if t.Rule != "" {
		command = remedy.Lancemaster("keep", t.Rule)
	}
	action := "the application's next write lets those versions expire. If the application refreshes its handles, run"
	if t.FreshHandles {
		action = t.Application + " keeps no handle at an old version, so let those versions expire with"
	}
	why := reason.OpenHandles.Withf("cleanup keeps version %d and later ones (%s): an application last changed rows in that version, and may still have it open",
		t.Handles.Version, Bytes(t.Handles.Bytes))
	return why.Then(remedy.Run(action, command.With("--fresh-handles")))
}
