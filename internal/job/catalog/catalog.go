// Package catalog describes the named places where tables live: their roots, storage options and refreshers, the store
// identity that locks go by, and the names that they give to tables.
package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Catalog is a named place where datasets live.
type Catalog struct {
	Name string `cbor:"1,keyasint" json:"name"`
	// Root is where its tables are: a normalized locator, above the names that CATALOG/NAME stands for. It may be empty.
	Root      string       `cbor:"9,keyasint,omitzero" json:"root,omitzero"`
	Store     string       `cbor:"2,keyasint,omitzero" json:"store,omitzero"`   // explicit store identity; empty: derived, see StoreFor
	Options   []Option     `cbor:"3,keyasint,omitzero" json:"options,omitzero"` // sorted by key, no duplicates
	Refresher Refresher    `cbor:"4,keyasint,omitzero" json:"refresher,omitzero"`
	Revision  int64        `cbor:"5,keyasint" json:"revision"` // 1 at creation, one more with each change
	CreatedAt times.Millis `cbor:"6,keyasint" json:"created_at"`
	UpdatedAt times.Millis `cbor:"7,keyasint" json:"updated_at"`
	UpdatedBy string       `cbor:"8,keyasint" json:"updated_by"`
}

// Option is one storage option of a catalog: a literal value, or a reference
// (file:PATH or env:NAME) that each master resolves when it sends.
type Option struct {
	Key   string `cbor:"1,keyasint" json:"key"`
	Value string `cbor:"2,keyasint,omitzero" json:"value,omitzero" max:"4096"` // literal; empty when Ref is set
	Ref   string `cbor:"3,keyasint,omitzero" json:"ref,omitzero" max:"4096"`   // reference; empty when Value is set
}

// Option returns the option with a key, or the zero value.
func (c *Catalog) Option(key string) Option {
	if i := slices.IndexFunc(c.Options, func(o Option) bool { return o.Key == key }); i >= 0 {
		return c.Options[i]
	}
	return Option{}
}

// Change adds or replaces options, removes those that are given without a value, and sorts them all.
func (c *Catalog) Change(options ...Option) {
	c.Options = slices.Clone(c.Options)
	for _, o := range options {
		c.Options = slices.DeleteFunc(c.Options, func(old Option) bool { return old.Key == o.Key })
		if o.Value != "" || o.Ref != "" {
			c.Options = append(c.Options, o)
		}
	}
	slices.SortStableFunc(c.Options, func(a, b Option) int { return strings.Compare(a.Key, b.Key) })
}

// Unnamed is the catalog of the tables that are in none. Nothing is sent with their jobs,
// so workers use the credentials of their environment, and nothing is refreshed.
var Unnamed = Catalog{Refresher: Refresher{Kind: RefresherNone}}

// Clone returns a copy that may be changed.
func (c *Catalog) Clone() *Catalog {
	next := *c
	next.Options = slices.Clone(c.Options)
	next.Refresher.Frontends = slices.Clone(c.Refresher.Frontends)
	return &next
}

// Normalized returns a copy with the stored spelling of its root and its refresher.
func (c *Catalog) Normalized(level int32) (*Catalog, *refuse.Refusal) {
	next := c.Clone()
	if c.Root != "" {
		root, refusal := uri.Parse(c.Root)
		if refusal != nil {
			return nil, refusal
		}
		if level < levelStores && strings.ContainsAny(c.Root, "%#?") { // as given: older masters refuse that
			return nil, refuse.AboveLevel("a root with %, # or ?", levelStores, level)
		}
		next.Root = root
	}
	if next.Refresher.Kind == "" {
		next.Refresher.Kind = RefresherNone
	}
	return next, nil
}

// Same reports whether two catalogs say the same.
func Same(a, b *Catalog) bool {
	return a.Root == b.Root && a.Store == b.Store && slices.Equal(a.Options, b.Options) && sameRefresher(a.Refresher, b.Refresher)
}

// SamePlace reports whether two catalogs have the same root in the same store.
func (c *Catalog) SamePlace(o *Catalog) bool {
	return c.Root == o.Root && c.Store == o.Store && (c.Store != "" || endpoint(c) == endpoint(o))
}

// NotFound refuses the name of a catalog that does not exist.
func NotFound(name string) *refuse.Refusal {
	return refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no catalog %+q", safetext.Clipped(name)), remedy.Run("see", remedy.Lancemaster("catalog", "list")))
}
