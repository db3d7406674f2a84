package catalog

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Other packages ask what a catalog can do, and never of what kind it is. The answers follow from its stored fields alone,
// so the state machine may depend on them.

// HasExternalTables reports whether the catalog also has the tables that its service lists outside of all catalogs' roots.
func (c *Catalog) HasExternalTables() bool { return c.Follows() }

// ConfinedToRoot reports whether all of the catalog's tables lie below its root. One without a root takes any address.
func (c *Catalog) ConfinedToRoot() bool { return c.Root != "" && !c.HasExternalTables() }

// NamesArePaths reports whether each table lies where its name says. Links on a disk, and a service, can lead a name elsewhere.
func (c *Catalog) NamesArePaths() bool { return c.REST() == "" && uri.Scheme(c.Root) != uri.SchemeFile }

// MayVendCredentials reports whether the catalog has a service that may issue keys for its tables.
func (c *Catalog) MayVendCredentials() bool { return c.REST() != "" }

// MayVendFor reports whether that service has a say in how the table at a locator is opened. A disk needs no key.
func (c *Catalog) MayVendFor(locator string) bool {
	return c.MayVendCredentials() && uri.Scheme(locator) != uri.SchemeFile
}

// NameLocator returns a locator that stands for CATALOG/NAME in the catalog's service, and at which no table lies.
func (c *Catalog) NameLocator(name string) string {
	return uri.Below(c.REST(), strings.TrimPrefix(name, c.Name+"/"))
}

// MayBeExternal reports whether CATALOG/NAME may stand for a table outside of that catalog's root.
func MayBeExternal(catalogs []*Catalog, name string) bool {
	return slices.ContainsFunc(catalogs, func(c *Catalog) bool { return c.HasExternalTables() && strings.HasPrefix(name, c.Name+"/") })
}
