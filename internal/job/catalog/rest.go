package catalog

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// A Lance REST namespace is stored as options, and the root stays a place in a store. So a URI alone still tells a table's
// catalog and lock, and an older client that updates the catalog does not drop the namespace.
const (
	// OptionREST is the URL of the namespace that names the catalog's tables.
	OptionREST = restPrefix + "uri"
	// OptionRESTHeader is followed by the name of a header that is sent to the namespace.
	OptionRESTHeader = restPrefix + "header."

	restPrefix = "rest."
	// levelREST is the feature level from which every master heeds these options, and keeps them from workers.
	levelREST = 4
)

// REST returns the URL of the catalog's REST namespace, or nothing.
func (c *Catalog) REST() string {
	for _, o := range c.Options {
		if o.Key == OptionREST {
			return o.Value
		}
	}
	return ""
}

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

// NormalizeREST moves a root that is a URL into the option, and leaves it to the caller to find the tables' root. A URL that
// an earlier release has stored stays until the catalog gets a REST option. This is no part of the transition.
func (c *Catalog) NormalizeREST(all []*Catalog, level int32) *refuse.Refusal {
	root, _ := uri.Parse(c.Root) // the transition refuses a malformed one
	stored := slices.ContainsFunc(all, func(old *Catalog) bool { return old.Name == c.Name && old.Root == root })
	if !c.HasRESTOptions() && (stored || !IsHTTP(root)) {
		return nil
	}
	if level < levelREST {
		return refuse.AboveLevel("a REST catalog", levelREST, level)
	}
	if IsHTTP(root) {
		c.Root = ""
		if !stored || c.REST() == "" {
			c.Options = slices.DeleteFunc(c.Options, func(o Option) bool { return o.Key == OptionREST })
			c.Options = append(c.Options, Option{Key: OptionREST, Value: root})
		}
	}
	for _, o := range c.Options {
		if refusal := c.checkRESTOption(o); refusal != nil {
			return refusal
		}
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
	case isHeader, o.Key == OptionREST:
	case o.forREST():
		return refuse.With(refuse.CodeInvalid, what+" is unknown", "a REST catalog has "+OptionREST+" and "+OptionRESTHeader+"NAME")
	case strings.HasPrefix(key, "header."), strings.HasPrefix(key, storage.HeaderPrefix) && c.Root == "": // as pylance spells them
		return refuse.With(refuse.CodeInvalid, what+" would be sent to workers, and not to the REST catalog", how)
	}
	return nil
}

func (c *Catalog) checkRESTAddress() *refuse.Refusal {
	address, _ := uri.Parse(c.REST()) // empty if it is malformed
	parsed, err := url.Parse(c.REST())
	if err != nil || !IsHTTP(address) || parsed.Host == "" {
		return refuse.With(refuse.CodeInvalid, "a REST catalog needs a URL without a user, a query or a fragment",
			"give --option "+OptionREST+"=https://HOST/PATH, or remove all options that begin with "+restPrefix)
	}
	hasHeader := slices.ContainsFunc(c.Options, func(o Option) bool { return strings.HasPrefix(o.Key, OptionRESTHeader) })
	allowed := (storage.Location{Provider: c.providers()[0]}).Canonical(c.literals()).On(storage.AllowHTTP)
	if hasHeader && parsed.Scheme == "http" && !allowed && !storage.Loopback(parsed.Hostname()) {
		return refuse.With(refuse.CodeInvalid, "the headers would reach the REST catalog unencrypted", "use https, or give --option allow_http=true")
	}
	return nil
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
