package catalog

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// A Lance REST namespace is stored as options of its catalog. The root stays a place in a store if one has all its tables.
// Otherwise it is the namespace's URL, and only the base of their names.
const (
	// OptionREST is the URL of the namespace that names the catalog's tables.
	OptionREST = restPrefix + "uri"
	// OptionRESTHeader is followed by the name of a header that is sent to the namespace.
	OptionRESTHeader = restPrefix + "header."
	// OptionRESTFollow is true or false; see [Catalog.Follows].
	OptionRESTFollow = restPrefix + "follow"

	// The client credentials of OAuth 2. Without OptionOAuthURI, the namespace itself issues the tokens.
	OptionOAuthClient = restPrefix + "oauth.client_id"
	OptionOAuthSecret = restPrefix + "oauth.client_secret"
	OptionOAuthScope  = restPrefix + "oauth.scope"
	OptionOAuthURI    = restPrefix + "oauth.uri"

	restPrefix = "rest."
)

var oauthOptions = []string{OptionOAuthClient, OptionOAuthSecret, OptionOAuthScope, OptionOAuthURI}

// REST returns the URL of the catalog's REST namespace, or nothing.
func (c *Catalog) REST() string { return c.Option(OptionREST).Value }

// Follows reports whether the catalog has the tables of its service that lie below no catalog's root, too, and prefers vended
// keys to those of the machines.
func (c *Catalog) Follows() bool { return c.Option(OptionRESTFollow).Value == "true" && c.REST() != "" }

// StorageOptions returns the options that are meant for the store. Those of a REST namespace stay with the masters.
func (c *Catalog) StorageOptions() []Option {
	if !c.HasRESTOptions() {
		return c.Options
	}
	return slices.DeleteFunc(slices.Clone(c.Options), Option.forREST)
}

// HasRESTOptions reports whether any option is meant for a REST namespace.
func (c *Catalog) HasRESTOptions() bool { return slices.ContainsFunc(c.Options, Option.forREST) }

func (o Option) forREST() bool { return strings.HasPrefix(safetext.Lower(o.Key), restPrefix) }

// IsHTTP reports whether a normalized locator is the URL of a service.
func IsHTTP(locator string) bool {
	scheme := uri.Scheme(locator)
	return scheme == "http" || scheme == "https"
}

// NormalizeREST moves a root that is a URL into the option, and leaves it to the caller to find the tables' root. A stored URL
// stays if the catalog has no REST option, or still follows its namespace. This is no part of the transition.
func (c *Catalog) NormalizeREST(all []*Catalog) *refuse.Refusal {
	root, _ := uri.Parse(c.Root) // the transition refuses a malformed one
	old := slices.IndexFunc(all, func(old *Catalog) bool { return old.Name == c.Name && old.Root == root })
	stored := old >= 0
	if !c.HasRESTOptions() && (stored || !IsHTTP(root)) {
		return nil
	}
	if followed := stored && all[old].Follows(); IsHTTP(root) && (!followed || !c.Follows()) {
		c.Root = ""
		if !stored || c.REST() == "" {
			c.Change(Option{Key: OptionREST, Value: root})
		}
		if !followed && c.Option(OptionRESTFollow).Key == "" {
			c.Change(Option{Key: OptionRESTFollow, Value: "true"})
		}
	}
	return c.checkREST()
}

func (c *Catalog) checkREST() *refuse.Refusal {
	for _, o := range c.Options {
		if refusal := c.checkRESTOption(o); refusal != nil {
			return refusal
		}
	}
	if refusal := c.checkOAuth(); refusal != nil {
		return refusal
	}
	return c.checkRESTAddress()
}

func (c *Catalog) checkRESTOption(o Option) *refuse.Refusal {
	const how = "give a header as --option " + OptionRESTHeader + "NAME=env:VARIABLE or =file:PATH"
	what := fmt.Sprintf("option %+q", safetext.Clipped(o.Key))
	key := safetext.Lower(o.Key)
	name, isHeader := strings.CutPrefix(o.Key, OptionRESTHeader)
	switch {
	case isHeader && !isHeaderName(name):
		return refuse.With(refuse.CodeInvalid, what+" names no HTTP header", how)
	case isHeader && o.Ref == "": // no list of names tells every header that carries a key
		return refuse.With(refuse.CodeInvalid, what+" may be a secret, and secrets are not stored", how)
	case o.Key == OptionRESTFollow && o.Value != "true" && o.Value != "false":
		return refuse.Invalid("%s must be true or false", what)
	case isHeader, o.Key == OptionREST, o.Key == OptionRESTFollow, slices.Contains(oauthOptions, o.Key):
	case o.forREST():
		known := slices.Concat([]string{OptionREST, OptionRESTFollow, OptionRESTHeader + "NAME"}, oauthOptions)
		return refuse.With(refuse.CodeInvalid, what+" is unknown", "a REST catalog has "+strings.Join(known, ", "))
	case strings.HasPrefix(key, "header."), strings.HasPrefix(key, storage.HeaderPrefix) && c.Root == "": // as pylance spells them
		return refuse.With(refuse.CodeInvalid, what+" would be sent to workers, and not to the REST catalog", how)
	}
	return nil
}

func (c *Catalog) checkRESTAddress() *refuse.Refusal {
	if !isService(c.REST()) {
		return refuse.With(refuse.CodeInvalid, "a REST catalog needs a URL without a user, a query or a fragment",
			"give --option "+OptionREST+"=https://HOST/PATH, or remove all options that begin with "+restPrefix)
	}
	signsIn := slices.ContainsFunc(c.Options, func(o Option) bool { return strings.HasPrefix(o.Key, OptionRESTHeader) || o.Key == OptionOAuthSecret })
	if signsIn && c.isUnencrypted(c.REST()) {
		return refuse.With(refuse.CodeInvalid, "the headers would reach the REST catalog unencrypted", useHTTPS)
	}
	return nil
}

func (c *Catalog) checkOAuth() *refuse.Refusal {
	const how = "give --option " + OptionOAuthClient + "=ID and --option " + OptionOAuthSecret + "=env:VARIABLE or =file:PATH"
	has := func(key string) bool { return c.Option(key).Key != "" }
	switch issuer := c.Option(OptionOAuthURI).Value; {
	case !slices.ContainsFunc(oauthOptions, has):
	case !has(OptionOAuthClient) || !has(OptionOAuthSecret):
		return refuse.With(refuse.CodeInvalid, "OAuth needs a client ID and its secret", how)
	case slices.ContainsFunc(c.Options, func(o Option) bool { return strings.EqualFold(o.Key, OptionRESTHeader+"Authorization") }):
		return refuse.With(refuse.CodeInvalid, "OAuth sets the header Authorization itself", "remove that header, or the options of OAuth")
	case has(OptionOAuthURI) && !isService(issuer):
		return refuse.Invalid("the option %s must be a URL without a user, a query or a fragment", OptionOAuthURI)
	case has(OptionOAuthURI) && c.isUnencrypted(issuer):
		return refuse.With(refuse.CodeInvalid, "the client secret would reach "+OptionOAuthURI+" unencrypted", useHTTPS)
	}
	return nil
}

const useHTTPS = "use https, or give --option allow_http=true"

func isService(address string) bool {
	locator, _ := uri.Parse(address) // empty if it is malformed
	parsed, err := url.Parse(address)
	return err == nil && IsHTTP(locator) && parsed.Host != ""
}

// isUnencrypted reports whether requests to a service would leave the machine as plain text, without the catalog's leave.
func (c *Catalog) isUnencrypted(service string) bool {
	allowed := (storage.Location{Provider: c.providers()[0]}).Canonical(c.literals()).On(storage.AllowHTTP)
	parsed, err := url.Parse(service)
	return err == nil && parsed.Scheme == "http" && !allowed && !storage.Loopback(parsed.Hostname())
}

// ByURL returns the catalog whose namespace a normalized URL is at or below, and the name that it stands for below that. Of
// several with one namespace, it prefers one that follows it.
func ByURL(catalogs []*Catalog, address string) (found *Catalog, name string) {
	longest := ""
	for _, c := range catalogs {
		service, _ := uri.Parse(c.REST())
		if service == "" || !uri.Within(address, service) || len(service) < len(longest) || service == longest && (found.Follows() || !c.Follows()) {
			continue
		}
		found = c
		longest = service
	}
	if below := strings.TrimPrefix(address, longest); found != nil && below != "" {
		name = found.Name + uri.UnescapePath(below)
	}
	return found, name
}

// OfREST returns a catalog that follows the namespace at a URL, which is its root. For the options, see [Catalog.Change].
func OfREST(name, address string, options []Option) (*Catalog, *refuse.Refusal) {
	c := &Catalog{Name: name, Root: address, Refresher: Refresher{Kind: RefresherNone}}
	c.Change(options...)
	if refusal := c.NormalizeREST(nil); refusal != nil {
		return nil, refusal
	}
	if !c.Follows() {
		return nil, refuse.With(refuse.CodeInvalid, "with "+OptionRESTFollow+"=false, no table is below the URL", "leave that option out")
	}
	c.Root = c.REST()
	return c, cmp.Or(c.NormalizeDynamoDB(), Check(c))
}

func isHeaderName(name string) bool {
	good := name != ""
	for i := range len(name) {
		good = good && (safetext.IsAlnum(name[i]) || strings.IndexByte("_.-", name[i]) >= 0)
	}
	return good
}

// ParseLocation returns the locator of a table's location, as the catalog spells it. A location that commits through
// DynamoDB is refused unless the catalog uses the same DynamoDB table.
func (c *Catalog) ParseLocation(location string) (string, *refuse.Refusal) {
	if path, isDynamoDB := strings.CutPrefix(location, schemeDynamoDB); isDynamoDB {
		path, same := strings.CutSuffix(path, "?"+OptionDynamoDB+"="+c.literals()[OptionDynamoDB])
		if !same {
			return "", refuse.With(refuse.CodeInvalid, "it commits through a DynamoDB table that the catalog does not name", "set the option "+OptionDynamoDB)
		}
		location = schemeS3 + path
	}
	locator, refusal := uri.Parse(location)
	if refusal != nil {
		return "", refusal
	}
	return Respell([]*Catalog{c}, locator), nil
}

// restServices spells out where the options of a REST namespace are sent. A root that is a URL becomes that namespace.
func (c *Catalog) restServices() string {
	root, _ := uri.Parse(c.Root) // a malformed one is refused later
	if !IsHTTP(root) || root == c.REST() {
		root = ""
	}
	return fmt.Sprintf("%q %q %q", root, c.Option(OptionREST), c.Option(OptionOAuthURI))
}
