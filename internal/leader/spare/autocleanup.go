package spare

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

// remoteReuse is how old a survey may be for CheckCommit on an object store. Such jobs are much more frequent than
// cleanups, and delete nothing themselves.
const remoteReuse = 10 * time.Minute

// CheckCommit refuses a job on a table that has Lance's automatic cleanup switched on, while a clone uses files that only
// old versions will have afterwards. That cleanup runs within any writer's commits, and only a tag keeps it from deleting
// them. replaces says that the job takes files out of the newest version.
func (g *Guard) CheckCommit(ctx context.Context, table job.Target, replaces bool) error {
	fresh := freshness{asked: time.Now(), slack: time.Hour}
	if job.LocatorScheme(table.Locator) != "file" {
		fresh.asked = fresh.asked.Add(-remoteReuse)
	}
	clones, _ := g.clones(ctx, table, fresh) // a place that cannot be read should not stop all maintenance
	if len(clones) == 0 {
		return ctx.Err()
	}
	versions, err := g.tables.Untagged(ctx, table, clones, !replaces)
	if err != nil && ctx.Err() == nil {
		return &job.Refusal{Code: job.CodeInUse, Message: "what clones use of the table is not known: " + err.Error()}
	}
	if len(versions) == 0 {
		return err
	}
	version := slices.Min(versions)
	return &job.Refusal{
		Code: job.CodeInUse,
		Message: fmt.Sprintf("a clone uses version %d, which has no tag, so the table's own automatic cleanup (lance.auto_cleanup)"+
			" could delete its files within or after this job", version),
		Next: fmt.Sprintf(`tag it: table.tags.create("cloned-%d", %[1]d)`, version),
	}
}
