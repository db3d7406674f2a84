package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// endpointKeys are the options that say where a store is, the first one found
// counts.
var endpointKeys = []string{
	"endpoint", "endpoint_url", "aws_endpoint", "aws_endpoint_url", "s3.endpoint",
	"azure_endpoint", "azure_storage_endpoint", "google_endpoint", "google_endpoint_url", "oss_endpoint",
}

// endpoint returns a catalog's endpoint option, lower-cased and without trailing
// slashes, or nothing.
func endpoint(c *Catalog) string {
	for _, key := range endpointKeys {
		for _, o := range c.Options {
			if safetext.Lower(o.Key) == key && o.Value != "" {
				return strings.TrimRight(safetext.Lower(o.Value), "/")
			}
		}
	}
	return ""
}

func isEndpoint(key string) bool {
	for _, k := range endpointKeys {
		if safetext.Lower(key) == k {
			return true
		}
	}
	return false
}

// StoreFor returns the store identity of a locator in a catalog. It is the one the catalog names, else its endpoint
// option, else the locator's scheme. file: is always the store of its own name unless the catalog says otherwise.
// Catalogs with the same identity share fences and quotas. c may be nil.
//
// Outside of its root, a catalog with external tables counts as none. So a locator alone always tells the identity.
func StoreFor(c *Catalog, locator string) string {
	scheme := uri.Scheme(locator)
	if c == nil || c.HasExternalTables() && !uri.Within(locator, c.Root) {
		return scheme
	}
	if c.Store != "" {
		return c.Store
	}
	if at := endpoint(c); at != "" && scheme != uri.SchemeFile {
		return at
	}
	return scheme
}

// MayShareStore reports whether the catalog may have tables in the store of another table.
func (c *Catalog) MayShareStore(catalog, store, locator string) bool {
	scheme := uri.Scheme(locator)
	externalThere := c.HasExternalTables() && scheme != uri.SchemeFile && (store == scheme || store == cmp.Or(c.Store, endpoint(c)))
	return catalog == c.Name || store == StoreFor(c, c.Root) || externalThere
}

// SharesNames reports whether a name in the catalog may stand for the table that another one has at the same address. Not if
// they name different stores, or if only a service knows the store of one.
func (c *Catalog) SharesNames(other *Catalog) bool {
	if c.HasExternalTables() || other.HasExternalTables() {
		return false
	}
	return c.server() == "" || other.server() == "" || c.server() == other.server() || StoreFor(c, c.Root) == StoreFor(other, other.Root)
}

// MayShareFiles is MayShareStore for the search for clones. Only its service knows the stores of external tables,
// so they may be any. of is the table's catalog, and may be nil.
func (c *Catalog) MayShareFiles(of *Catalog, store, locator string) bool {
	if of == nil {
		of = &Unnamed
	}
	inStore := uri.Scheme(locator) != uri.SchemeFile
	return c.MayShareStore(of.Name, store, locator) || inStore && (c.HasExternalTables() || of.HasExternalTables() && uri.Scheme(c.Root) != uri.SchemeFile)
}

// Locks and statuses go by store and locator. So that a table has one of each, all its spellings become one before they
// reach the journal. Nothing here is a part of a transition.

// place is a folder in a store, whatever its spelling.
type place struct {
	storage.Location
	prefix  string // scheme and authority, as they are spelled
	account string // in Azure; empty if only the machines' environments tell
}

// placeOf takes a normalized locator, and the catalog whose options open it, if there is one.
func placeOf(locator string, c *Catalog) (place, bool) {
	at, inStore := storage.Parse(locator)
	if !inStore {
		return place{}, false
	}
	p := place{Location: at, prefix: strings.TrimSuffix(locator, at.Path), account: at.Account()}
	if c != nil && at.Provider == storage.Azure {
		p.account = safetext.Lower(at.Canonical(c.literals())[storage.AzureAccount])
	}
	return p, true
}

func (c *Catalog) literals() map[string]string {
	values := make(map[string]string, len(c.Options))
	for _, o := range c.Options {
		values[o.Key] = o.Value
	}
	return values
}

func (p place) contains(other place) bool { return uri.Within(other.Path, p.Path) }

// namesakes returns the roots in buckets with the name of a place's, the deepest first.
func (p place) namesakes(catalogs []*Catalog) (roots []place) {
	for _, c := range catalogs {
		if root, ok := placeOf(c.Root, c); ok && root.Provider == p.Provider && root.Bucket == p.Bucket {
			roots = append(roots, root)
		}
	}
	slices.SortStableFunc(roots, func(a, b place) int { return cmp.Compare(len(b.Path), len(a.Path)) })
	return roots
}

// Respell returns a normalized locator as the catalog above it spells it: s3a:// may be s3:// there, and
// abfss://container@account.dfs.core.windows.net may be az://container. Below no catalog, it has the usual spelling.
func Respell(catalogs []*Catalog, locator string) string {
	p, inStore := placeOf(locator, nil)
	if !inStore || uri.Scheme(locator) == schemeDynamoDB {
		return locator
	}
	above := slices.DeleteFunc(p.namesakes(catalogs), func(root place) bool { return !root.contains(p) })
	if p.Provider == storage.Azure && p.account == "" && len(above) > 0 {
		// It means the account of the catalog that is written without one, too, or else the only one that there is.
		if i := slices.IndexFunc(above, func(root place) bool { return root.Host == "" }); i >= 0 {
			p.account = above[i].account
		} else if !slices.ContainsFunc(above, func(root place) bool { return root.account != above[0].account }) {
			p.account = above[0].account
		}
	}
	if i := slices.IndexFunc(above, func(root place) bool { return root.account == p.account }); i >= 0 {
		return above[i].prefix + p.Path
	}
	return p.String()
}

// NormalizeStore spells a new root as the other catalogs in its bucket do, and gives a catalog the store identity of those
// whose endpoint is another spelling of its own. What an update does not change stays as it is.
func (c *Catalog) NormalizeStore(all []*Catalog) {
	var old *Catalog
	var others []*Catalog
	for _, other := range all {
		if other.Name == c.Name {
			old = other
		} else {
			others = append(others, other)
		}
	}
	if root, refusal := uri.Parse(c.Root); refusal == nil && (old == nil || root != old.Root) {
		c.Root = c.spellRoot(root, others)
	}
	if old != nil && old.Store == c.Store && old.server() == c.server() && endpoint(old) == endpoint(c) {
		return
	}
	if old != nil && c.Store == old.Store && old.storeIsDerived() {
		c.Store = ""
	}
	if c.Store == "" {
		c.Store = c.sharedStore(others)
	}
}

func (c *Catalog) spellRoot(root string, others []*Catalog) string {
	p, inStore := placeOf(root, c)
	if !inStore {
		return root
	}
	namesakes := p.namesakes(others)
	spelled := p.String()
	if i := slices.IndexFunc(namesakes, func(n place) bool { return n.account == p.account }); i >= 0 {
		spelled = namesakes[i].prefix + p.Path
	}
	taken := slices.ContainsFunc(namesakes, func(n place) bool {
		return n.account != p.account && n.prefix+p.Path == spelled && (n.contains(p) || p.contains(n))
	})
	if taken && p.account != "" { // by a container of this name in another account
		p.Host = cmp.Or(p.Host, p.account+".dfs.core.windows.net")
		return p.String()
	}
	return spelled
}

// server stands for the endpoint that a catalog names, in any spelling.
func (c *Catalog) server() string {
	for _, p := range c.providers() {
		if at := (storage.Location{Provider: p}).Canonical(c.literals()).Endpoint(); at != "" {
			return storage.Server(at)
		}
	}
	return ""
}

// providers returns the kinds of stores in which a catalog's tables can be.
func (c *Catalog) providers() []*storage.Provider {
	if at, inStore := storage.Parse(c.Root); inStore {
		return []*storage.Provider{at.Provider}
	}
	return storage.Providers()
}

// storeIsDerived reports whether the store identity says no more than the endpoint.
func (c *Catalog) storeIsDerived() bool {
	return c.Store == "" || storage.Server(c.Store) == c.server() || c.Store == c.defaultStore() && endpoint(c) != ""
}

// defaultStore is the identity of a catalog at Amazon or Google that names no endpoint. It is empty for other catalogs.
func (c *Catalog) defaultStore() string {
	switch at := endpoint(c); {
	case at == "" || storage.Server(at) != "":
		return ""
	case strings.Contains(at, "googleapis"):
		return cmp.Or(uri.Scheme(c.Root), "gs")
	}
	return schemeS3
}

// sharedStore returns the identity that a catalog shares with others, or nothing if [StoreFor] derives that anyway.
func (c *Catalog) sharedStore(others []*Catalog) string {
	if uri.Scheme(c.Root) == uri.SchemeFile {
		return ""
	}
	for _, other := range others {
		if c.server() != "" && other.server() == c.server() && other.storeIsDerived() {
			if shared := cmp.Or(other.Store, endpoint(other), uri.Scheme(other.Root), schemeS3); shared != endpoint(c) {
				return shared
			}
			return ""
		}
	}
	if slices.ContainsFunc(others, func(other *Catalog) bool { return other.Store == "" && endpoint(other) == endpoint(c) }) {
		return "" // that one is of an earlier release, and goes by its endpoint
	}
	return c.defaultStore()
}
