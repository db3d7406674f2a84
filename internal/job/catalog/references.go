package catalog

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// Reference is one use that a catalog makes of a secret of the machines. Two are equal if the same secret goes the same way.
type Reference struct {
	Place string // for people: the option, or the field of the refresher
	Names string // the file or the variable, or else the service to which the machine's credentials go
	// SentTo is the service that gets it. It is empty for a storage option, which every worker gets.
	SentTo string
}

// References returns all that the catalog has.
func (c *Catalog) References() (all []Reference) {
	for _, o := range c.Options {
		r := Reference{Place: "the option " + o.Key, Names: o.Ref}
		switch {
		case o.Ref != "" && o.forREST():
			r.SentTo = c.restServices()
		case o.Ref != "":
		case storage.ReachesSecret(o.Key):
			r.Names = o.Value
		default:
			continue
		}
		all = append(all, r)
	}
	r := c.Refresher
	if r.PasswordRef != "" {
		all = append(all, Reference{Place: "the refresher's password", Names: r.PasswordRef, SentTo: fmt.Sprintf("%q %q %q %t", r.Kind, r.URL, r.Frontends, r.TLS)})
	}
	if r.CARef != "" {
		all = append(all, Reference{Place: "the refresher's CA bundle", Names: r.CARef})
	}
	return all
}
