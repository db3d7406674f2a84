package tables

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/rest"
)

// A person waits for the trial of a REST catalog, and for the search for its root.
const (
	tryTime  = 5 * time.Second
	rootTime = 20 * time.Second
)

// withClient works with a catalog's REST namespace. The headers are resolved each time, so that a key can be rotated.
func (r *Reader) withClient(ctx context.Context, c *catalog.Catalog, work func(*rest.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, secretTime)
	defer cancel()
	headers := map[string]string{}
	for _, o := range c.Options {
		name, isHeader := strings.CutPrefix(o.Key, catalog.OptionRESTHeader)
		if !isHeader {
			continue
		}
		value, err := r.resolver.Resolve(ctx, o.Ref)
		if err != nil {
			return &lance.Error{Code: lance.Unreadable, REST: true, Reason: fmt.Sprintf("the option %s of catalog %q cannot be resolved: %v", o.Key, c.Name, err), Step: remedy.Do(giveSecret)}
		}
		headers[name] = value
	}
	client, err := rest.New(c.REST(), headers)
	if err != nil {
		return err
	}
	defer client.Close()
	return work(client)
}

// tryREST tries the access to a catalog's REST namespace, if it has one.
func (r *Reader) tryREST(ctx context.Context, c *catalog.Catalog) error {
	if c.REST() == "" {
		return checkRoot(c)
	}
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()
	return r.withClient(ctx, c, func(client *rest.Client) error { return client.Try(ctx) })
}

// checkRoot fails for a URL that is stored as a root. Nobody has said that it is a namespace, so it is
// not contacted.
func checkRoot(c *catalog.Catalog) error {
	if c == nil || !catalog.IsHTTP(c.Root) {
		return nil
	}
	return &lance.Error{
		Code: lance.NotLocal, Reason: "the root " + c.Root + " is in no store that masters read, and no REST namespace was listed there",
		Step: remedy.Run("if it is a Lance REST namespace, this lists it or says why not",
			remedy.Lancemaster("catalog", "update", c.Name, "--option", catalog.OptionREST+"="+c.Root)),
	}
}

// FindRoot returns the deepest folder that holds all tables of a catalog's REST namespace. The error is a *refuse.Refusal,
// or one of package lance.
func (r *Reader) FindRoot(ctx context.Context, c *catalog.Catalog) (root string, err error) {
	ctx, cancel := context.WithTimeout(ctx, rootTime)
	defer cancel()
	how := "give the tables' bucket or folder as the root, with --option " + safetext.Quoted(catalog.OptionREST+"="+c.REST())
	var l restListing
	r.fill(ctx, c, &l, nil)
	if ctx.Err() != nil {
		return "", refuse.With(refuse.CodeDatasetUnreadable, "the REST catalog was not listed in time, so its tables' root is not known", how)
	}
	if l.err != nil {
		return "", l.err
	}
	var first string
	for _, t := range l.tables {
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
