package transition

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// putCatalog creates a catalog, or changes one at exactly the revision its caller
// has seen.
func putCatalog(v job.View, p job.Position, c job.PutCatalog) (job.Change, *refuse.Refusal) {
	next, refusal := c.Catalog.Normalized(v.Cluster().Level)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := unlessChecked(c.Header, catalog.Check(next)); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := catalog.CheckLevel(next, v.Cluster().Level); refusal != nil {
		return job.Change{}, refusal
	}
	old := v.Catalog(next.Name)
	if c.Expected == 0 {
		if old != nil {
			return job.Change{}, refuse.With(refuse.CodeAlreadyExists, fmt.Sprintf("there is a catalog %q already", next.Name),
				"choose another name, or update it")
		}
		next.Revision = 1
		next.CreatedAt = c.At
	} else {
		if refusal := catalogAt(old, next.Name, c.Expected); refusal != nil {
			return job.Change{}, refusal
		}
		if c.Moved {
			return moveCatalog(v, p, c.Header, old, next.Root)
		}
		if refusal := checkMove(v, old, next); refusal != nil {
			return job.Change{}, refusal
		}
		if catalog.Same(old, next) {
			return job.Change{Answer: job.Answer{Catalog: old, Existing: true}}, nil
		}
		next.Revision = old.Revision + 1
		next.CreatedAt = old.CreatedAt
	}
	if refusal := checkRoot(v, next); refusal != nil {
		return job.Change{}, refusal
	}
	next.UpdatedAt = c.At
	next.UpdatedBy = c.Actor
	return job.Change{
		Catalog: &job.CatalogChange{Name: next.Name, Old: old, New: next},
		Answer:  job.Answer{Catalog: next},
	}, nil
}

func catalogAt(c *catalog.Catalog, name string, expected int64) *refuse.Refusal {
	if c == nil {
		return catalog.NotFound(name)
	}
	if c.Revision != expected {
		return refuse.With(refuse.CodeRevisionMismatch, fmt.Sprintf("catalog %q is at revision %d, not %d", name, c.Revision, expected),
			"look at it as it is now, and ask again if you still want the change")
	}
	return nil
}

// checkMove refuses to move a catalog to another store or root while it has open jobs. Their fences stand at the old
// one.
func checkMove(v job.View, old, next *catalog.Catalog) *refuse.Refusal {
	open := v.OpenInCatalog(old.Name)
	if old.Root != next.Root {
		if refusal := ruled(v, old.Name, "moved to another root"); refusal != nil {
			return refusal
		}
	}
	if old.SamePlace(next) || open == 0 {
		return nil
	}
	return refuse.New(refuse.CodeInUse, fmt.Sprintf("the store or root of catalog %q was not changed under its open jobs (%d)", old.Name, open),
		seeOpen(old.Name).Preceded("ask again when they are closed, or create another catalog; "))
}

// checkRoot refuses a root that another catalog has. It also refuses a root above an open job whose fence is at another
// store: a second job could take the same name there.
func checkRoot(v job.View, next *catalog.Catalog) *refuse.Refusal {
	if next.Root == "" {
		return nil
	}
	others := slices.DeleteFunc(v.Catalogs(), func(c *catalog.Catalog) bool { return c.Name == next.Name })
	for _, c := range others {
		if c.Root == next.Root {
			return refuse.With(refuse.CodeAlreadyExists, fmt.Sprintf("catalog %q has this root already", c.Name), "use that catalog, or choose another root")
		}
	}
	after := append(others, next)
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		if r.HoldsFence() && catalog.Above(after, r.Target.Locator) == next && r.Target.Store != catalog.StoreFor(next, r.Target.Locator) {
			return refuse.New(refuse.CodeInUse, fmt.Sprintf("job %d works below this root, at another store", id),
				remedy.Run("ask again when it has ended; see what it waits for with", id.Command("explain")))
		}
	}
	return nil
}

func removeCatalog(v job.View, c job.RemoveCatalog) (job.Change, *refuse.Refusal) {
	old := v.Catalog(c.Catalog)
	if old == nil || old.Name == "" {
		return job.Change{}, catalog.NotFound(c.Catalog)
	}
	if open := v.OpenInCatalog(old.Name); open > 0 {
		return job.Change{}, refuse.New(refuse.CodeInUse, fmt.Sprintf("catalog %q was not removed: open jobs (%d) use it", old.Name, open),
			seeOpen(old.Name).Preceded("ask again when they are closed; "))
	}
	if refusal := ruled(v, old.Name, "removed"); refusal != nil {
		return job.Change{}, refusal
	}
	return job.Change{Catalog: &job.CatalogChange{Name: old.Name, Old: old}, Answer: job.Answer{Catalog: old}}, nil
}

// seeOpen says how to list a catalog's open jobs. Waiting alone may not do: an UNKNOWN job keeps its lock until an
// operator releases it.
func seeOpen(catalog string) remedy.Step {
	return remedy.Run("list them with", remedy.Lancemaster("job", "list", "--open", "--catalog", catalog))
}

// moveCatalog moves a catalog and those below its root in one step. The old and the new root may contain each other, so
// after half a move nobody could tell which catalogs have arrived.
func moveCatalog(v job.View, p job.Position, h job.Header, old *catalog.Catalog, to string) (change job.Change, refusal *refuse.Refusal) {
	if old.Root == "" || to == "" || catalog.StoreFor(old, old.Root) != catalog.StoreFor(old, to) {
		return job.Change{}, refuse.Invalid("catalog %q can only move from one root to another in the same store", old.Name)
	}
	var moved []string
	owners := map[string]string{} // by root
	for _, c := range v.Catalogs() {
		root, inside := uri.Rebase(c.Root, old.Root, to)
		if other, taken := owners[root]; taken && root != "" {
			return job.Change{}, refuse.With(refuse.CodeAlreadyExists, fmt.Sprintf("catalogs %q and %q would both have the root %s", other, c.Name, root),
				"move the tables back, remove the catalog that has this root today, and move them again")
		}
		owners[root] = c.Name
		if !inside {
			continue
		}
		next := c.Clone()
		next.Root = root
		next.Revision = c.Revision + 1
		next.UpdatedAt = h.At
		next.UpdatedBy = h.Actor
		if refusal := catalog.Check(next); refusal != nil {
			return job.Change{}, refusal
		}
		moved = append(moved, c.Name)
		if entry := (job.CatalogChange{Name: c.Name, Old: c, New: next}); c.Name == old.Name {
			change.Catalog = &entry
			change.Answer = job.Answer{Catalog: next}
		} else {
			change.Nested = append(change.Nested, entry)
		}
	}
	if change.Jobs, refusal = moveJobs(v, p, h, moved, old.Root, to); refusal != nil {
		return job.Change{}, refusal
	}
	return change, nil
}

// moveJobs makes the open jobs of some catalogs follow their tables. Should another table stand there, the worker finds no
// version of the job's admission in it, and builds or drops nothing.
func moveJobs(v job.View, p job.Position, h job.Header, catalogs []string, from, to string) (changes []job.JobChange, _ *refuse.Refusal) {
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		locator, inside := uri.Rebase(r.Target.Locator, from, to)
		if !inside || !slices.Contains(catalogs, r.Target.Catalog) {
			continue
		}
		target := r.Target
		target.Locator = locator
		if refusal := refuse.CheckName("the moved URI", target.Locator); refusal != nil {
			return nil, refusal
		}
		if other, held := v.FenceOwner(target.Fence()); held && r.HoldsFence() {
			return nil, refuse.With(refuse.CodeInUse, fmt.Sprintf("catalog %q was not moved: jobs %d and %d would change the same index", target.Catalog, id, other),
				"let one of them end under the old path first")
		}
		changes = append(changes, transition(r, p, h, job.EventMoved, "the root of its catalog has moved", func(r *job.Record) { r.Target = target }))
	}
	return changes, nil
}

// ruled refuses to change a catalog under its rules. They would count for other tables then.
func ruled(v job.View, catalog, what string) *refuse.Refusal {
	rules := rule.In(v, catalog)
	if len(rules) == 0 {
		return nil
	}
	return refuse.New(refuse.CodeInUse, fmt.Sprintf("catalog %q was not %s: rules keep its tables (%d)", catalog, what, len(rules)),
		remedy.Run("remove them first with", remedy.Lancemaster("rule", "remove", rules[0])))
}
