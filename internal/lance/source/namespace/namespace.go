// Package namespace is the kind of catalog whose tables a Lance REST namespace names, and for which it may vend keys.
package namespace

import (
	"context"
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/rest"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/lance/source/folder"
)

// Kind takes the catalogs with the option rest.uri.
var Kind = source.Kind{
	Open: func(env source.Env, c *catalog.Catalog) source.Source {
		if c.REST() == "" {
			return nil
		}
		return New(env, c)
	},
	Complete: complete,
}

// Source is such a catalog.
type Source struct {
	env     source.Env
	catalog *catalog.Catalog
	client  *rest.Client
	folders *folder.Source // the store as the catalog's own options reach it

	listings listings
	keys     keys
	machine  machineKeys
}

var _ source.Registry = (*Source)(nil)

// New returns the source of a catalog that has a namespace.
func New(env source.Env, c *catalog.Catalog) *Source {
	s := &Source{env: env, catalog: c, folders: folder.New(env, c)}
	s.client = rest.New(c.REST(), s.login)
	return s
}

func (s *Source) login(ctx context.Context) (rest.Login, error) {
	login := rest.Login{Headers: map[string]string{}}
	oauth := map[string]*string{
		catalog.OptionOAuthClient: &login.OAuth.ID, catalog.OptionOAuthSecret: &login.OAuth.Secret,
		catalog.OptionOAuthScope: &login.OAuth.Scope, catalog.OptionOAuthURI: &login.OAuth.URL,
	}
	for _, o := range s.catalog.Options {
		header, isHeader := strings.CutPrefix(o.Key, catalog.OptionRESTHeader)
		if !isHeader && oauth[o.Key] == nil {
			continue
		}
		value, err := source.Value(ctx, s.env.Secrets, o)
		if err != nil {
			why := fmt.Sprintf("the option %s of catalog %q cannot be resolved: %v", o.Key, s.catalog.Name, err)
			return rest.Login{}, &lance.Error{Code: lance.Unreadable, OfCatalog: true, Reason: why, Step: source.GiveSecret}
		}
		if isHeader {
			login.Headers[header] = value
		} else {
			*oauth[o.Key] = value
		}
	}
	return login, nil
}
