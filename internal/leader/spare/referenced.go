package spare

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// How old a search for clones may be for a VERIFY. It only plans; the REPAIR searches again, and stops if that adds a loss.
const (
	verifyReuse  = time.Minute
	routineReuse = 24 * time.Hour
)

// searchTime bounds that search. The job then goes with the clones that were found.
const searchTime = 2 * time.Minute

// Referenced returns the versions that known clones and permutations refer to, which a repair must not fill with other
// content. What cannot be read is left out, or a table could stay damaged for good. For a compaction, they are those
// whose files it would rewrite in vain.
func (g *Guard) Referenced(ctx context.Context, rec *job.Record) []int64 {
	if rec.Spec.Mutation == mutation.Compact {
		return g.borrowed(ctx, rec)
	}
	fresh := freshness{asked: time.Now(), slack: verifyReuse}
	if rec.Spec.Mutation == mutation.Verify {
		reuse := verifyReuse
		if rec.Creator == job.ActorSystem {
			reuse = routineReuse
		}
		fresh.asked = fresh.asked.Add(-reuse)
	}
	search, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	clones, _ := g.clones(search, rec.Target, fresh)
	versions, _ := g.tables.Referenced(ctx, rec.Target, clones)
	return versions
}
