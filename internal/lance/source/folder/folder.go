// Package folder is the kind of catalog whose tables are the folders below its root. Its own storage options open them all.
package folder

import (
	"cmp"
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

// Kind takes every catalog.
var Kind = source.Kind{Open: func(env source.Env, c *catalog.Catalog) source.Source { return New(env, c) }}

// Source is such a catalog.
type Source struct {
	env     source.Env
	catalog *catalog.Catalog
}

// New returns the folders of a catalog of any kind.
func New(env source.Env, c *catalog.Catalog) *Source { return &Source{env, c} }

// options returns what opens a locator.
func (s *Source) options(ctx context.Context, locator string) (map[string]string, error) {
	if uri.Scheme(locator) == uri.SchemeFile {
		return nil, nil //nolint:nilnil // a disk needs none
	}
	options, err := source.StorageOptions(ctx, s.env.Secrets, s.catalog)
	if err != nil && !lance.EndedBy(ctx, err) {
		err = &lance.Error{Code: lance.Unreadable, Dataset: locator, Reason: "cannot open its store", Err: err}
	}
	return options, err
}

// Access is the same for all tables.
func (s *Source) Access(ctx context.Context, table job.Target, _ source.Need) (source.Access, error) {
	options, err := s.options(ctx, table.Locator)
	return source.Access{Options: options}, err
}

// List is [discover.Finder.List].
func (s *Source) List(ctx context.Context, below string, effort discover.Effort) (source.Listing, error) {
	options, err := s.options(ctx, below)
	if err != nil {
		return source.Listing{}, err
	}
	root := below
	if s.catalog.Root != "" && uri.Within(below, s.catalog.Root) {
		root = s.catalog.Root
	}
	tables, err := s.env.Finder.List(ctx, root, below, options, effort)
	return source.Listing{Tables: tables}, cmp.Or(s.checkRoot(), err)
}

// Resolve is [discover.Finder.Resolve].
func (s *Source) Resolve(ctx context.Context, name string) (discover.Table, error) {
	options, err := s.options(ctx, name)
	if err != nil {
		return discover.Table{}, err
	}
	return s.env.Finder.Resolve(ctx, s.catalog.Root, name, options)
}

// Describe is [discover.Finder.Describe].
func (s *Source) Describe(ctx context.Context, locator string) (discover.Table, error) {
	options, err := s.options(ctx, locator)
	if err != nil {
		return discover.Table{}, err
	}
	return s.env.Finder.Describe(ctx, s.catalog.Root, locator, options)
}

// Clones searches all folders below the root.
func (s *Source) Clones(ctx context.Context, earlier discover.Survey) discover.Survey {
	options, err := s.options(ctx, s.catalog.Root)
	if err != nil {
		return discover.Survey{Doubt: err}
	}
	return s.env.Finder.ClonesAgain(ctx, s.catalog.Root, options, earlier)
}

// Try lists a little of the root.
func (s *Source) Try(ctx context.Context) (remark string, err error) {
	options, err := source.StorageOptions(ctx, s.env.Secrets, s.catalog)
	if err != nil {
		return "", &lance.Error{Code: lance.Unreadable, Reason: err.Error(), Step: source.GiveSecret}
	}
	if err := s.checkRoot(); err != nil || s.catalog.Root == "" {
		return "", err
	}
	return s.env.Reader.FS.Try(ctx, s.catalog.Root, options)
}

// checkRoot fails for a URL that is stored as a root. Nobody has said that it is a namespace, so it is not contacted.
func (s *Source) checkRoot() error {
	c := s.catalog
	if !catalog.IsHTTP(c.Root) {
		return nil
	}
	return &lance.Error{
		Code: lance.NotLocal, Reason: "the root " + c.Root + " is in no store that masters read, and no REST namespace was listed there",
		Step: remedy.Run("if it is a Lance REST namespace, this lists it or says why not",
			remedy.Lancemaster("catalog", "update", c.Name, "--option", catalog.OptionREST+"="+c.Root)),
	}
}
