package job

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Target says which table and index a job is about.
type Target struct {
	Catalog   string `cbor:"1,keyasint" json:"catalog"`
	Store     string `cbor:"2,keyasint" json:"store"` // the store identity in force at admission
	Database  string `cbor:"3,keyasint" json:"database"`
	Table     string `cbor:"4,keyasint" json:"table"`
	Provider  string `cbor:"5,keyasint" json:"provider"`
	Locator   string `cbor:"6,keyasint" json:"locator"`    // normalized
	IndexName string `cbor:"7,keyasint" json:"index_name"` // display spelling; empty for a job that is about no single index
	IndexKey  string `cbor:"8,keyasint" json:"index_key"`  // normalized spelling, or what else the job keeps to itself; see FenceName

	Name string `cbor:"9,keyasint,omitzero" json:"name,omitzero" level:"2" doc:"CATALOG/NAME, if a namespace calls the table otherwise than its folder"`
}

// FenceKey identifies a same-name fence.
type FenceKey struct{ Store, Provider, Locator, IndexKey string }

// TableKey identifies a dataset, the scope of the per-table quota.
type TableKey struct{ Store, Locator string }

// Fence returns the key of the fence this target needs.
func (t Target) Fence() FenceKey {
	return FenceKey{Store: t.Store, Provider: t.Provider, Locator: t.Locator, IndexKey: t.IndexKey}
}

// TableKey returns the scope of the per-table quota this target counts against.
func (t Target) TableKey() TableKey { return TableKey{Store: t.Store, Locator: t.Locator} }

// DisplayName is how the table is named on the command line.
func (t Target) DisplayName() string {
	switch {
	case t.Name != "":
		return t.Name
	case t.Catalog == "":
		return t.Locator
	case t.Database == defaultDatabase:
		return t.Catalog + "/" + t.Table
	}
	return t.Catalog + "/" + t.Database + "/" + t.Table
}

const defaultDatabase = "default"

// FindTable finds a table and the catalog that it belongs to. in names the catalog of an address that is below no
// catalog's root; it may be empty. The Target has no index yet.
func FindTable(v catalog.View, table, in string) (Target, *refuse.Refusal) {
	locator, refusal := catalog.Locate(v, table)
	if refusal != nil {
		return Target{}, refusal
	}
	c := catalog.Above(v.Catalogs(), locator)
	if in != "" {
		if c, refusal = catalogNamed(v.Catalog(in), in, c); refusal != nil {
			return Target{}, refusal
		}
	}
	if c == nil && !v.Settings().AnyAddress {
		return Target{}, catalog.NoneAbove()
	}
	return targetAt(c, locator), nil
}

// catalogNamed returns the catalog that a caller names beside an address. A root decides before the caller does, so
// that an address is in one catalog only.
func catalogNamed(c *catalog.Catalog, name string, above *catalog.Catalog) (*catalog.Catalog, *refuse.Refusal) {
	switch {
	case c == nil:
		return nil, catalog.NotFound(name)
	case above != nil && above.Name != name:
		return nil, refuse.With(refuse.CodeInvalid, fmt.Sprintf("the address belongs to catalog %q, not to %q", above.Name, name), "leave the catalog out")
	case above == nil && c.ConfinedToRoot():
		return nil, refuse.With(refuse.CodeInvalid, fmt.Sprintf("the address is not below the root of catalog %q", name),
			"leave the catalog out, or choose another one")
	}
	return c, nil
}

// TargetIn returns the table at a locator, with the names that its catalog gives it.
func TargetIn(all []*catalog.Catalog, locator string) Target {
	return targetAt(catalog.Above(all, locator), locator)
}

// targetAt derives database and table, which refreshers use, from the place below the catalog's root.
func targetAt(c *catalog.Catalog, locator string) Target {
	t := Target{Store: catalog.StoreFor(c, locator), Database: defaultDatabase, Provider: Provider, Locator: locator}
	name := locator[strings.LastIndexByte(locator, '/')+1:]
	if c != nil {
		t.Catalog = c.Name
		if below, inside := strings.CutPrefix(locator, c.Root+"/"); inside && c.Root != "" {
			name = below
		}
	}
	name = uri.UnescapePath(name)
	if i := strings.LastIndexByte(name, '/'); i >= 0 {
		t.Database = name[:i]
		name = name[i+1:]
	}
	t.Table = name
	if short := strings.TrimSuffix(name, uri.DatasetSuffix); short != "" {
		t.Table = short
	}
	return t
}

// TargetAs returns the table at a locator, with the names of its alias: the locator that it would have if namespaces were
// folders. An alias that is empty, or lies outside of the table's catalog, does not count.
func TargetAs(all []*catalog.Catalog, locator, alias string) Target {
	c := catalog.Owner(all, locator, alias)
	if c == nil || !strings.HasPrefix(alias, c.Root+"/") {
		return targetAt(c, locator)
	}
	t := targetAt(c, alias)
	t.Locator = locator
	t.Store = catalog.StoreFor(c, locator)
	t.Name = catalog.NameIn(c, alias)
	return t
}

// FullName is what people call the table.
func (t Target) FullName(all []*catalog.Catalog) string {
	if t.Name != "" {
		return t.Name
	}
	return catalog.TableName(all, t.Locator)
}

// PlacesOf returns a table's locator, and those that its names would have if namespaces were folders.
func PlacesOf(all []*catalog.Catalog, locator string, names ...string) []string {
	places := []string{locator}
	for _, name := range names {
		in, rest, _ := strings.Cut(name, "/")
		if i := slices.IndexFunc(all, func(c *catalog.Catalog) bool { return c.Name == in }); i >= 0 && rest != "" {
			places = append(places, uri.Below(all[i].Root, rest+uri.DatasetSuffix))
		}
	}
	return places
}
