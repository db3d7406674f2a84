package spare

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// remoteReuse is how old a survey may be for CheckCommit on an object store. Such jobs are much more frequent than
// cleanups, and delete nothing themselves.
const remoteReuse = 10 * time.Minute

// CheckCommit refuses a job on a table that has Lance's automatic cleanup switched on, while a clone uses files that only
// old versions will have afterwards, or a permutation pins a version. That cleanup runs within any writer's commits, and only
// a tag stops it. replaces says that the job takes files out of the newest version.
func (g *Guard) CheckCommit(ctx context.Context, table job.Target, replaces bool) error {
	fresh := freshness{asked: time.Now(), slack: time.Hour}
	if uri.Scheme(table.Locator) != "file" {
		fresh.asked = fresh.asked.Add(-remoteReuse)
	}
	found, _ := g.clones(ctx, table, fresh) // a place that cannot be read should not stop all maintenance
	var clones, permutations []discover.Clone
	for _, c := range found {
		if c.IsPermutation() {
			permutations = append(permutations, c)
		} else {
			clones = append(clones, c)
		}
	}
	if err := g.checkTagged(ctx, table, clones, "a clone uses", !replaces); err != nil {
		return err
	}
	return g.checkTagged(ctx, table, permutations, "a stored permutation may use", false)
}

// checkTagged refuses a job unless tags keep what other tables need; see [liveness.Untagged].
func (g *Guard) checkTagged(ctx context.Context, table job.Target, clones []discover.Clone, user string, newestStays bool) error {
	if len(clones) == 0 {
		return ctx.Err()
	}
	versions, err := g.tables.Untagged(ctx, table, clones, newestStays)
	if err != nil && ctx.Err() == nil {
		return &refuse.Refusal{Code: refuse.CodeInUse, Message: "what clones use of the table is not known: " + err.Error()}
	}
	if len(versions) == 0 {
		return err
	}
	version := slices.Min(versions)
	return &refuse.Refusal{
		Code: refuse.CodeInUse,
		Message: fmt.Sprintf("%s version %d, which has no tag, so the table's own automatic cleanup (lance.auto_cleanup)"+
			" could delete its files within or after this job", user, version),
		Step: remedy.Do(fmt.Sprintf(`tag it: table.tags.create("cloned-%d", %[1]d)`, version)),
	}
}
