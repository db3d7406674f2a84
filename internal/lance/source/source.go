// Package source says what a kind of catalog does: it lists tables, locates one, and gives access to it.
//
// Each kind is a package below this one, and one line in leader/tables/kinds.go. The errors are those of package lance.
package source

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// Kind is a kind of catalog.
type Kind struct {
	// Open returns the source of a stored catalog, or nil if that is of another kind. It sends no request.
	Open func(Env, *catalog.Catalog) Source
	// Complete checks a catalog that is about to be stored, and adds what its user may leave out. It leaves one of another
	// kind as it is. Its error may also be a *refuse.Refusal. It may be nil.
	Complete func(ctx context.Context, env Env, c *catalog.Catalog) error
}

// Env is what all sources of one process share.
type Env struct {
	Catalogs func() []*catalog.Catalog
	Secrets  Resolver
	Reader   *inspect.Reader
	Finder   *discover.Finder
}

// Source is one catalog, as it is at one revision. It may be used by several at once.
type Source interface {
	// List finds the tables at and below a locator, and those whose names put them there. What could not be listed is in the
	// error; the others are found all the same.
	List(ctx context.Context, below string, effort discover.Effort) (Listing, error)
	// Resolve finds the table of a name, which is given as ROOT/NAME.lance.
	Resolve(ctx context.Context, name string) (discover.Table, error)
	// Describe says what the table at a locator is called, and whether it is set aside.
	Describe(ctx context.Context, locator string) (discover.Table, error)
	// Access returns the way to a table's files.
	Access(ctx context.Context, table job.Target, need Need) (Access, error)

	// Clones finds the tables that use files of others; see [discover.Finder.ClonesAgain].
	Clones(ctx context.Context, earlier discover.Survey) discover.Survey
	// Try returns why the catalog cannot be read. If it can, but not as its options say, the remark tells.
	Try(ctx context.Context) (remark string, err error)
}

// Registry is a Source whose service has a say about tables, wherever they lie and however they were reached.
type Registry interface {
	Source
	// Names returns what tells the names of a table in its last listing. That is fetched at most once.
	Names(ctx context.Context) func(locator string) []string
	// CheckUnmanaged refuses to change a table whose versions the service manages, or may manage. The error may also be a
	// *refuse.Refusal.
	CheckUnmanaged(ctx context.Context, table job.Target) (Verdict, error)
}

// Verdict is that of a registry which does not refuse to change a table.
type Verdict struct {
	Described bool  // it has the table, and so knows
	Doubt     error // why the table may be one of its own all the same; it counts unless some registry has described it
}

// Listing is what a catalog has.
type Listing struct {
	Tables []discover.Table // sorted by name
	Strays []Stray
}

// Stray is a name that no table goes by.
type Stray struct {
	Name    string // CATALOG/NAME
	Locator string // of the name, and of no table
	Why     reason.Reason
}

// AnotherName says why a table is set aside under a second name.
func AnotherName(of string) reason.Reason {
	return reason.TableSkipped.Withf("it is another name of %s, which rules go by", of)
}
