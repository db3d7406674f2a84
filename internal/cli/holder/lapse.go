package holder

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// clockSlack covers the clocks of stores and masters, which are only known to the second.
	clockSlack = time.Second
	// mostVersions of a table and mostPages of jobs are searched for commits.
	mostVersions, mostPages = 100_000, 50
	// longestWait is for how long a job may have been pending before the gap in which it commits.
	longestWait = 24 * time.Hour
)

// gap is a time in which a lease may not have bound workers, by this machine's wall clock. It ends with the next grant.
type gap struct{ from, to time.Time }

type gaps []gap

func (all gaps) contain(t time.Time) bool {
	return slices.ContainsFunc(all, func(g gap) bool { return !t.Before(g.from) && !t.After(g.to.Add(clockSlack)) })
}

// binding is a lease on which the job relies.
type binding interface {
	// landed names the commits that a hold forbids, and that were made in some gaps.
	landed(ctx context.Context, in gaps) ([]string, error)
}

// landed reads the versions of the tables. A cleanup leaves none, but neither does it change a job's result in silence.
func (f *Files) landed(ctx context.Context, in gaps) (commits []string, _ error) {
	var mu sync.Mutex
	err := f.each(func(lease *holdfile.Lease) error {
		ahead, err := lease.ClockAhead(ctx)
		if errors.Is(err, holdfile.ErrNoTable) {
			return nil
		} else if err != nil {
			return err
		}
		_, err = tablefs.InDataset(ctx, &f.reader.FS, lease.Table, nil, func(ctx context.Context, table tablefs.Folder) (none struct{}, _ error) {
			list, err := inspect.ListManifests(ctx, table, mostVersions)
			if err != nil {
				return none, err
			}
			list = slices.DeleteFunc(list, func(m inspect.Manifest) bool { return !in.contain(m.Modified.Add(-ahead)) })
			return none, inspect.EachOutline(ctx, table, list, false, func(o *lance.Outline) {
				if kind := forbiddenKind(o); kind != "" {
					mu.Lock()
					defer mu.Unlock()
					commits = append(commits, fmt.Sprintf("version %d of %s (%s)", o.Version, local.Folder(lease.Table), kind))
				}
			})
		})
		return err
	})
	slices.Sort(commits)
	return commits, err
}

// forbiddenKind says what a commit is, if a worker may have made it and a hold forbids it.
func forbiddenKind(o *lance.Outline) string {
	switch {
	case !o.MayBeOurs(), o.Operation == lance.OpCreateIndex, o.Operation == lance.OpReserveFragments:
		return ""
	case o.Guarded():
		return "a repair or an undo"
	}
	return "a compaction"
}

// landed asks the master for its jobs. It has ended all that could commit before the hold was granted again.
func (j *Journal) landed(ctx context.Context, in gaps) (commits []string, _ error) {
	since := in[0].from.Add(j.ahead - longestWait)
	query := url.Values{"since": {since.UTC().Format(time.RFC3339)}, "limit": {"1000"}}
	for range mostPages {
		page, err := j.Master.Jobs(ctx, query)
		if err != nil {
			return commits, err
		}
		for _, found := range page.Jobs {
			table := text.TableName(found.Target)
			if hasHarmed(found) && j.covers(table) && !found.Result.At.Time().Add(-j.ahead).Before(in[0].from) {
				commits = append(commits, fmt.Sprintf("job %d (%s of %s)", found.ID, found.Spec.Mutation, table))
			}
		}
		if page.Next == "" {
			return commits, nil
		}
		query.Set("page_token", page.Next)
	}
	return commits, errors.New("the master has too many jobs to search")
}

// hasHarmed reports whether a job that a hold forbids has changed its table, or may have. One that fails keeps its first steps.
func hasHarmed(j api.Job) bool {
	if j.Result == nil || !hold.Blocks(j.Spec.Mutation) || j.Result.Outcome == job.OutcomeNothingToDo {
		return false
	}
	return j.State != job.StateNotCommitted || j.Result.Work.Amount > 0
}

func (j *Journal) covers(table string) bool {
	return slices.ContainsFunc(j.Request.Tables, func(name string) bool {
		folder, pattern, _ := hold.SplitPattern(name)
		return hold.Scope{Locator: strings.TrimSuffix(folder, "/"), Pattern: pattern}.Covers(table)
	})
}
