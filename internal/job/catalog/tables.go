package catalog

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Above returns the catalog that an address belongs to: the one with the longest root above it, or nil.
func Above(catalogs []*Catalog, locator string) *Catalog {
	var found *Catalog
	for _, c := range catalogs {
		if c.Root != "" && strings.HasPrefix(locator, c.Root+"/") && (found == nil || len(c.Root) > len(found.Root)) {
			found = c
		}
	}
	return found
}

// Owner returns the catalog of a table whose alias may be known: the one above it, else one that has named it as an
// external table, else nil.
func Owner(catalogs []*Catalog, locator, alias string) *Catalog {
	if c := Above(catalogs, locator); c != nil {
		return c
	}
	if c := Above(catalogs, alias); c != nil && c.HasExternalTables() {
		return c
	}
	return nil
}

// NoneAbove refuses an address that belongs to no catalog.
func NoneAbove() *refuse.Refusal {
	return refuse.New(refuse.CodeNotFound, "the address is below no catalog's root",
		remedy.Run("set admission.any_address=true to allow all addresses, or add a catalog with", remedy.Lancemaster("catalog", "create", "NAME", "ROOT")))
}

// TableName is what people call the table at a locator: CATALOG/NAME, or the locator itself if it has no such name. A
// namespace may have given it another name; see [Target.FullName].
func TableName(all []*Catalog, locator string) string {
	c := Above(all, locator)
	if c == nil {
		return locator
	}
	return NameIn(c, locator)
}

// NameIn is CATALOG/NAME for a locator below the root of a catalog.
func NameIn(c *Catalog, locator string) string {
	return c.Name + uri.UnescapePath(strings.TrimPrefix(strings.TrimSuffix(locator, uri.DatasetSuffix), c.Root))
}

// View is what names of tables depend on.
type View interface {
	Catalog(name string) *Catalog
	Catalogs() []*Catalog
	Settings() settings.Settings
}

// Locate returns the address of what a caller calls a table: catalog/name, an address with a scheme, or an absolute path.
func Locate(v View, table string) (string, *refuse.Refusal) {
	if refusal := refuse.CheckName("the table", table); refusal != nil {
		return "", refusal
	}
	if !uri.IsAddress(table) {
		name, rest, _ := strings.Cut(strings.TrimRight(table, "/"), "/")
		address, refusal := datasetIn(v.Catalog(name), name, rest)
		if refusal != nil {
			return "", refusal
		}
		table = address
	}
	locator, refusal := uri.Parse(table)
	return Respell(v.Catalogs(), locator), refusal
}

// datasetIn returns the address of a table that is named by its catalog and its place there.
func datasetIn(c *Catalog, catalog, name string) (string, *refuse.Refusal) {
	switch {
	case name == "" || catalog == "" || catalog == "." || catalog == "..":
		return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("%+q names no table", safetext.Clipped(catalog)),
			"write CATALOG/NAME, an address like s3://bucket/items.lance, or an absolute path")
	case c == nil:
		return "", refuse.With(refuse.CodeNotFound, fmt.Sprintf("there is no catalog %+q", safetext.Clipped(catalog)),
			"see: lancemaster catalog list; if you meant a file's path, begin it with /")
	case c.Root == "":
		return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("catalog %q has no root, so its tables have no names", catalog),
			"give the catalog a root, or name the table by its address")
	}
	return uri.Below(c.Root, strings.TrimSuffix(name, uri.DatasetSuffix)+uri.DatasetSuffix), nil
}
