package tables

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// Within returns a Finder that refuses the tables outside of a scope. A table counts by its own name, wherever a link
// or an address has led to it. read gives the state.
func (find Finder) Within(scope rule.Scope, read func(func(*job.Live))) Finder {
	if scope == "" {
		return find
	}
	return func(ctx context.Context, table, in string) (Found, error) {
		found, err := find(ctx, table, in)
		var name string
		read(func(l *job.Live) {
			if err == nil {
				name = found.FullName(l.Catalogs())
			} else if locator, refusal := catalog.Locate(l, table); refusal == nil { // why it was not found is a secret, too
				name = catalog.TableName(l.Catalogs(), locator)
			}
		})
		if !scope.Has(name) {
			return Found{}, scope.Excludes(table)
		}
		return found, err
	}
}
