package namespace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

// A person waits for the trial of a REST catalog, and for the search for its root.
const (
	tryTime  = 10 * time.Second
	rootTime = 20 * time.Second
)

// Try lists the namespace, has it vend a key for one table, and reads there. With keys of its own, it lists the root.
func (s *Source) Try(ctx context.Context) (remark string, err error) {
	within, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()
	id, err := s.client.Try(within)
	if err != nil {
		return "", err
	}
	var t table
	if id != nil {
		if t, err = s.describeID(within, id); err != nil {
			return "", err
		}
	}
	if t.locator == "" || t.MayBeEmpty || !s.has(t.locator) {
		return s.tryRoot(ctx)
	}
	access, err := s.Access(within, t.target(), source.Fresh)
	if err == nil {
		remark, err = s.env.Reader.FS.Try(ctx, t.locator, access.Options)
		err = access.Explain(err)
	}
	if err != nil {
		return "", &lance.Error{Code: lance.Unreadable, OfCatalog: true, Reason: "its table " + t.name + " was tried", Err: withoutTable(err), Step: lance.NextOf(err)}
	}
	if access.Vended() || s.catalog.Follows() {
		return remark, nil
	}
	return s.folders.Try(ctx)
}

// tryRoot is for a namespace without a table to try. Whether it vends keys is not known then.
func (s *Source) tryRoot(ctx context.Context) (remark string, err error) {
	if s.catalog.Follows() {
		return "", nil
	}
	return s.folders.Try(ctx)
}

// Answers reports whether a namespace is at the catalog's URL, and takes its key.
func Answers(ctx context.Context, secrets source.Resolver, c *catalog.Catalog) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()
	_, err := New(source.Env{Secrets: secrets}, c).client.Try(ctx)
	if lance.StoreDown(err) {
		return false, err
	}
	return err == nil, nil
}

func withoutTable(err error) error {
	if failure, ok := errors.AsType[*lance.Error](err); ok {
		plain := *failure
		plain.Dataset = ""
		return &plain
	}
	return err
}

// complete gives a REST catalog the root of its tables. A malformed one is refused before anything is sent.
//
// Releases have stored any URL as a root. Without a REST option, one that shows no namespace is still stored as it is.
func complete(ctx context.Context, env source.Env, c *catalog.Catalog) error {
	next := c.Clone()
	err := findRoot(ctx, env, next)
	if err == nil {
		*c = *next
	} else if !c.HasRESTOptions() {
		return nil
	}
	return err
}

func findRoot(ctx context.Context, env source.Env, c *catalog.Catalog) error {
	if refusal := c.NormalizeREST(env.Catalogs()); refusal != nil {
		return refusal
	}
	if c.REST() == "" || c.Root != "" {
		return nil
	}
	if refusal := c.NormalizeDynamoDB(); refusal != nil {
		return refusal
	}
	slices.SortFunc(c.Options, func(a, b catalog.Option) int { return strings.Compare(a.Key, b.Key) })
	normal, refusal := c.Normalized(job.CurrentLevel)
	if refusal == nil {
		refusal = catalog.Check(normal)
	}
	if refusal != nil {
		return refusal
	}
	root, err := New(env, normal).root(ctx)
	c.Root = root
	return err
}

// root returns the deepest folder that holds all tables. A catalog that follows its namespace needs none, and takes the URL.
func (s *Source) root(ctx context.Context) (string, error) {
	within, cancel := context.WithTimeout(ctx, rootTime)
	defer cancel()
	how := "give the tables' bucket or folder as the root, with --option " + safetext.Quoted(catalog.OptionREST+"="+s.catalog.REST())
	var l listing
	s.fill(within, &l, nil)
	root, refusal := commonFolder(l.tables, how)
	if within.Err() != nil {
		refusal = refuse.With(refuse.CodeDatasetUnreadable, "the REST catalog was not listed in time, so its tables' root is not known", how)
	}
	switch {
	case l.err == nil && refusal == nil:
		return root, nil
	case s.catalog.Follows() && (l.err == nil || s.answers(ctx)):
		return s.catalog.REST(), nil
	case l.err != nil && within.Err() == nil:
		return "", l.err
	}
	return "", refusal
}

// answers reports whether the namespace takes the key, and has a table. Then it is merely large, or partly closed.
func (s *Source) answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, tryTime/2)
	defer cancel()
	id, err := s.client.Try(ctx)
	return err == nil && id != nil
}

func commonFolder(tables []table, how string) (root string, _ *refuse.Refusal) {
	var first string
	for _, t := range tables {
		if t.locator == "" || catalog.IsHTTP(t.locator) || parent(t.locator) == "" {
			continue
		}
		if first == "" {
			first = t.locator
			root = parent(first)
		}
		for !strings.HasPrefix(t.locator, root+"/") {
			root = parent(root)
			if root == "" {
				return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("the tables of the REST catalog have no common root: %s and %s", first, t.locator),
					"create a catalog for each place: "+how)
			}
		}
	}
	if root == "" {
		return "", refuse.With(refuse.CodeInvalid, "the REST catalog has no table whose location tells their root", how)
	}
	return root, nil
}

// parent returns the folder around a locator, or nothing for a bucket or a top-level folder.
func parent(locator string) string {
	folder := locator[:max(strings.LastIndexByte(locator, '/'), 0)]
	if len(folder) <= len(uri.Scheme(locator)+"://") {
		return ""
	}
	return folder
}
