package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// Table is what a namespace says of a table.
type Table struct {
	ID       []string `json:"-"`        // its namespaces, and its name
	Location string   `json:"location"` // empty if the namespace does not describe it
	Managed  bool     `json:"managed_versioning"`
	// MayBeEmpty says that the table is only declared, or has another format. That is a hint: a writer need not tell the namespace.
	MayBeEmpty bool `json:"-"`

	foreign bool // the namespace refuses to describe it, since it is no Lance table
}

// Listing is the content of a namespace, at all depths.
type Listing struct {
	Tables     []Table // sorted by ID, also those that are listed but not described, unless they are no Lance tables
	Namespaces [][]string
	Complete   bool // every namespace was listed
}

// Describe asks for one table. One that does not exist is no error, nor is one that is no Lance table.
func (c *Client) Describe(ctx context.Context, id []string) (Table, error) {
	t, _, err := c.DescribeAccess(ctx, id, false)
	return t, err
}

// DescribeAccess also returns the table's storage options. With vend it asks for a key among them; some servers send one unasked.
func (c *Client) DescribeAccess(ctx context.Context, id []string, vend bool) (_ Table, options map[string]string, _ error) {
	body, err := json.Marshal(map[string]any{"id": id, "vend_credentials": vend, "check_declared": !vend})
	if err != nil {
		return Table{}, nil, err
	}
	// Without the details, the server need not open the table, which may be damaged.
	query := url.Values{"load_detailed_metadata": {"false"}, "check_declared": {strconv.FormatBool(!vend)}}
	r := request{kind: "table", id: id, operation: "describe", query: query, body: body, vends: vend}
	answer := struct {
		Table
		Options    map[string]string `json:"storage_options"`
		Declared   bool              `json:"is_only_declared"`
		Properties map[string]any    `json:"properties"`
	}{Table: Table{ID: id}}
	switch err := c.call(ctx, r, &answer); {
	case errors.Is(err, errForeign), errors.Is(err, errInvalid) && c.disowns(ctx, id):
		return Table{ID: id, foreign: true}, nil, nil
	case errors.Is(err, errNotFound), errors.Is(err, errUnsupported) && len(id) > 1:
	case err != nil:
		return Table{}, nil, err
	case answer.Location == "":
		return Table{}, nil, c.failure("gives no location for "+r.String(), checkServer)
	}
	format, _ := answer.Properties["format"].(string)
	answer.MayBeEmpty = answer.Declared || format != "" && !strings.EqualFold(format, "lance")
	return answer.Table, answer.Options, nil
}

// disowns reports whether the server says that it has no Lance table with an ID. A 400 alone may have any cause.
func (c *Client) disowns(ctx context.Context, id []string) bool {
	body, err := json.Marshal(map[string]any{"id": id})
	if err == nil {
		err = c.call(ctx, request{kind: "table", id: id, operation: "exists", query: url.Values{}, body: body}, new(any))
	}
	return errors.Is(err, errNotFound)
}

// Try lists namespaces up to the first that has a table, and returns that table's ID, if it finds one soon.
func (c *Client) Try(ctx context.Context) (id []string, _ error) {
	const mostNamespaces = 16
	found, err := c.children(ctx, nil)
	if err != nil {
		return nil, err
	}
	left := found.namespaces
	for n := 0; len(found.tables) == 0 && len(left) > 0 && n < mostNamespaces; n++ {
		found, _ = c.children(ctx, left[0]) // the key may be meant for other namespaces
		left = append(found.namespaces, left[1:]...)
	}
	if len(found.tables) == 0 {
		return nil, nil
	}
	return found.tables[0], nil
}

// List describes all tables, except for those that known returns; it may be nil. What could not be read is in the error, and so
// is a table that is listed but not described. The others are found all the same, unless the server is down.
func (c *Client) List(ctx context.Context, known func(id []string) (Table, bool)) (Listing, error) {
	ids, namespaces, failure := c.walk(ctx)
	if fatal(failure) {
		return Listing{}, failure
	}
	tables, failures, err := c.describeAll(ctx, ids, known)
	if err != nil {
		return Listing{}, err
	}
	listing := Listing{Namespaces: namespaces, Complete: failure == nil}
	second := c.listAgain()
	for i, t := range tables {
		if t.foreign {
			continue
		}
		if t.Location == "" {
			dropped, err := second.lacksTable(ctx, t.ID)
			if err != nil {
				return Listing{}, err
			}
			if dropped {
				continue
			}
			failure = cmp.Or(failure, failures[i], c.undescribed(t.ID))
		}
		listing.Tables = append(listing.Tables, t)
	}
	return listing, failure
}

// describeAll returns a table and a failure for each ID. The last result is a fatal error.
func (c *Client) describeAll(ctx context.Context, ids [][]string, known func([]string) (Table, bool)) (tables []Table, failures []error, err error) {
	tables = make([]Table, len(ids))
	failures = make([]error, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for i, id := range ids {
		if known != nil {
			if t, isKnown := known(id); isKnown {
				tables[i] = t
				continue
			}
		}
		group.Go(func() error {
			tables[i], failures[i] = c.Describe(ctx, id)
			tables[i].ID = id
			if fatal(failures[i]) {
				return failures[i]
			}
			return nil
		})
	}
	err = group.Wait()
	return tables, failures, err
}

func (c *Client) undescribed(id []string) error {
	return c.failure("lists "+request{kind: "table", id: id}.String()+", but does not describe it", checkListed)
}

// fatal reports whether an error makes further requests pointless.
func fatal(err error) bool { return lance.StoreDown(err) || errors.Is(err, context.Canceled) }
