package job

import (
	"fmt"
	"strings"
)

const (
	datasetSuffix   = ".lance"
	defaultDatabase = "default"
)

// catalogs is what names of tables depend on.
type catalogs interface {
	Catalog(name string) *Catalog
	Catalogs() []*Catalog
	Settings() Settings
}

// Locate returns the address of what a caller calls a table: catalog/name, an address with a scheme, or an absolute path.
func Locate(v catalogs, table string) (string, *Refusal) {
	if refusal := checkName("the table", table); refusal != nil {
		return "", refusal
	}
	if !IsAddress(table) {
		name, rest, _ := strings.Cut(strings.TrimRight(table, "/"), "/")
		address, refusal := datasetIn(v.Catalog(name), name, rest)
		if refusal != nil {
			return "", refusal
		}
		table = address
	}
	locator, refusal := normalizeLocator(table)
	return Respell(v.Catalogs(), locator), refusal
}

// FindTable finds a table and the catalog that it belongs to. in names the catalog of an address that is below no
// catalog's root; it may be empty. The Target has no index yet.
func FindTable(v catalogs, table, in string) (Target, *Refusal) {
	locator, refusal := Locate(v, table)
	if refusal != nil {
		return Target{}, refusal
	}
	c := CatalogAbove(v.Catalogs(), locator)
	if in != "" {
		if c, refusal = catalogNamed(v.Catalog(in), in, c); refusal != nil {
			return Target{}, refusal
		}
	}
	if c == nil && !v.Settings().AnyAddress {
		return Target{}, noCatalogAbove()
	}
	return targetAt(c, locator), nil
}

// IsAddress reports whether a table is given by its address or path, and not as CATALOG/NAME.
func IsAddress(table string) bool {
	return strings.HasPrefix(table, "/") || strings.Contains(table, "://")
}

// datasetIn returns the address of a table that is named by its catalog and its place there.
func datasetIn(c *Catalog, catalog, name string) (string, *Refusal) {
	switch {
	case name == "" || catalog == "" || catalog == "." || catalog == "..":
		return "", refuse(CodeInvalid, fmt.Sprintf("%+q names no table", clipped(catalog)),
			"write CATALOG/NAME, an address like s3://bucket/items.lance, or an absolute path")
	case c == nil:
		return "", refuse(CodeNotFound, fmt.Sprintf("there is no catalog %+q", clipped(catalog)),
			"see: lancemaster catalog list; if you meant a file's path, begin it with /")
	case c.Root == "":
		return "", refuse(CodeInvalid, fmt.Sprintf("catalog %q has no root, so its tables have no names", catalog),
			"give the catalog a root, or name the table by its address")
	}
	return Below(c.Root, strings.TrimSuffix(name, datasetSuffix)+datasetSuffix), nil
}

// CatalogAbove returns the catalog that an address belongs to: the one with the longest root above it, or nil.
func CatalogAbove(catalogs []*Catalog, locator string) *Catalog {
	var found *Catalog
	for _, c := range catalogs {
		if c.Root != "" && strings.HasPrefix(locator, c.Root+"/") && (found == nil || len(c.Root) > len(found.Root)) {
			found = c
		}
	}
	return found
}

// catalogNamed returns the catalog that a caller names beside an address. A root decides before the caller does, so
// that an address is in one catalog only.
func catalogNamed(c *Catalog, name string, above *Catalog) (*Catalog, *Refusal) {
	switch {
	case c == nil:
		return nil, noCatalog(name)
	case above != nil && above.Name != name:
		return nil, refuse(CodeInvalid, fmt.Sprintf("the address belongs to catalog %q, not to %q", above.Name, name), "leave the catalog out")
	case above == nil && c.Root != "":
		return nil, refuse(CodeInvalid, fmt.Sprintf("the address is not below the root of catalog %q", name),
			"leave the catalog out, or choose another one")
	}
	return c, nil
}

func noCatalogAbove() *Refusal {
	return refuse(CodeNotFound, "the address is below no catalog's root",
		"add one with: lancemaster catalog create NAME ROOT; or allow all: lancemaster settings set admission.any_address=true")
}

// TargetIn returns the table at a locator, with the names that its catalog gives it.
func TargetIn(all []*Catalog, locator string) Target {
	return targetAt(CatalogAbove(all, locator), locator)
}

// targetAt derives database and table, which refreshers use, from the place below the catalog's root.
func targetAt(c *Catalog, locator string) Target {
	t := Target{Store: StoreFor(c, locator), Database: defaultDatabase, Provider: Provider, Locator: locator}
	name := locator[strings.LastIndexByte(locator, '/')+1:]
	if c != nil {
		t.Catalog = c.Name
		if c.Root != "" {
			name = strings.TrimPrefix(locator, c.Root+"/")
		}
	}
	name = UnescapePath(name)
	if i := strings.LastIndexByte(name, '/'); i >= 0 {
		t.Database, name = name[:i], name[i+1:]
	}
	t.Table = name
	if short := strings.TrimSuffix(name, datasetSuffix); short != "" {
		t.Table = short
	}
	return t
}
