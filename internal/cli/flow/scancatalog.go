package flow

import (
	"context"
	"strings"
	"sync"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/lance/source/namespace"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

// scanned is what a scan reads: a folder, or a REST catalog.
type scanned interface {
	// find is [discover.Finder.Find].
	find(ctx context.Context, sizes bool, found func(discover.Found)) error
	// address returns a table as another command takes it.
	address(locator string) string
	// options opens a table that was found. If that fails, so does the reading.
	options(ctx context.Context, locator string) map[string]string
	clones(ctx context.Context) []discover.Clone
}

func newScanned(s *Session, reader *inspect.Reader) (scanned, error) {
	finder := discover.NewFinder(reader)
	finder.Audit = true
	c, err := s.RESTCatalog()
	if c == nil {
		return scannedFolder{s.Folder, finder}, err
	}
	env := source.Env{Catalogs: func() []*catalog.Catalog { return []*catalog.Catalog{c} }, Secrets: dispatch.NewReferences(), Reader: reader, Finder: finder}
	return &scannedCatalog{below: string(s.Folder), source: namespace.New(env, c), finder: finder, addresses: map[string]string{}}, nil
}

// searchedOnce shares one search for clones among all tables.
type searchedOnce struct {
	scanned
	once  sync.Once
	found []discover.Clone
}

func (s *searchedOnce) clones(ctx context.Context) []discover.Clone {
	s.once.Do(func() { s.found = s.scanned.clones(ctx) })
	return s.found
}

type scannedFolder struct {
	folder local.Folder
	finder *discover.Finder
}

func (f scannedFolder) find(ctx context.Context, sizes bool, found func(discover.Found)) error {
	return f.finder.Find(ctx, string(f.folder), nil, sizes, found)
}

func (scannedFolder) address(locator string) string { return local.Folder(locator).String() }

func (scannedFolder) options(context.Context, string) map[string]string { return nil }

func (f scannedFolder) clones(ctx context.Context) []discover.Clone {
	around := f.folder
	if parent, ok := around.Parent(); ok && around.IsTable() {
		around = parent
	}
	return f.finder.Clones(ctx, string(around), nil).Clones
}

type scannedCatalog struct {
	below     string
	source    source.Source
	finder    *discover.Finder
	addresses map[string]string // by locator; complete before the first table is read
}

func (c *scannedCatalog) find(ctx context.Context, sizes bool, found func(discover.Found)) error {
	listed, err := c.source.List(ctx, c.below, discover.Effort{})
	if len(listed.Tables) == 0 && err == nil && !strings.HasSuffix(c.below, lance.Suffix) { // it may be one table
		listed, err = c.source.List(ctx, c.below+lance.Suffix, discover.Effort{})
	}
	if len(listed.Tables) == 0 && lance.CodeOf(err) != "" {
		return exit.With(exit.Failed, "%v", err).Next(lance.NextOf(err).Or(remedy.Do("check the URL")).Next)
	}
	for _, t := range listed.Tables {
		c.addresses[t.Locator] = t.Place()
	}
	if err != nil {
		found(discover.Found{Table: discover.Table{Locator: c.below}, Err: err})
	}
	for _, stray := range listed.Strays {
		found(discover.Found{Table: discover.Table{Locator: stray.Locator, Aside: stray.Why}})
	}
	inParallel(len(listed.Tables), readsAtOnce, func(i int) { found(c.read(ctx, listed.Tables[i], sizes)) })
	return ctx.Err()
}

func (c *scannedCatalog) read(ctx context.Context, t discover.Table, sizes bool) discover.Found {
	if t.Aside.Code != "" {
		return discover.Found{Table: t}
	}
	found, err := source.Read(ctx, c.source, job.Target{Locator: t.Locator}, func(access source.Access) (discover.Found, error) {
		found := c.finder.Read(ctx, t, access.Options, sizes)
		return found, found.Err
	})
	found.Table = t
	found.Err = err
	return found
}

func (c *scannedCatalog) address(locator string) string {
	if address := c.addresses[locator]; address != "" {
		return address
	}
	return locator
}

func (c *scannedCatalog) options(ctx context.Context, locator string) map[string]string {
	access, _ := c.source.Access(ctx, job.Target{Locator: locator}, source.Cached)
	return access.Options
}

func (c *scannedCatalog) clones(ctx context.Context) []discover.Clone {
	return c.source.Clones(ctx, discover.Survey{}).Clones
}
