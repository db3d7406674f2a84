package catalog

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// UnknownOption is a storage option that Lance ignores.
type UnknownOption struct {
	Key     string
	Nearest string // of the known names; empty if none is near
}

// UnknownOptions returns the options that the catalog's kind of store does not have. Where the names are not known here,
// it returns none.
func (c *Catalog) UnknownOptions() (unknown []UnknownOption) {
	providers := c.providers()
	_, inStore := storage.Parse(c.Root)
	if c.Root != "" && !inStore && uri.Scheme(c.Root) != uri.SchemeFile || (storage.Location{Provider: providers[0]}).Canonical(c.literals()).On(storage.OpenDAL) {
		return nil
	}
	for _, o := range c.StorageOptions() {
		if o.Key != OptionDynamoDB && !slices.ContainsFunc(providers, func(p *storage.Provider) bool { return p.Knows(o.Key) }) {
			unknown = append(unknown, UnknownOption{o.Key, nearestOption(safetext.Lower(o.Key), providers)})
		}
	}
	return unknown
}

func nearestOption(key string, providers []*storage.Provider) (nearest string) {
	least := len(key)*2/3 + 1
	for _, p := range providers {
		for _, name := range p.Spellings() {
			if d := safetext.EditDistance(key, name); d < least {
				nearest = name
				least = d
			}
		}
	}
	return nearest
}
