package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// Bounds on a listing, against a server that never comes to an end.
const (
	maxNames = 200_000
	maxDepth = 16
	pageSize = "1000"
)

// Table is what a namespace says of a table.
type Table struct {
	ID       []string `json:"-"`        // its namespaces, and its name
	Location string   `json:"location"` // empty if there is no such table
	Managed  bool     `json:"managed_versioning"`
}

// Listing is the content of a namespace, at all depths.
type Listing struct {
	Tables     []Table // sorted by ID
	Namespaces [][]string
}

// Describe asks for one table. One that does not exist is no error.
func (c *Client) Describe(ctx context.Context, id []string) (Table, error) {
	body, err := json.Marshal(map[string]any{"id": id, "vend_credentials": false})
	if err != nil {
		return Table{}, err
	}
	// Without the details, the server need not open the table, which may be damaged.
	r := request{kind: "table", id: id, operation: "describe", query: url.Values{"load_detailed_metadata": {"false"}}, body: body}
	t := Table{ID: id}
	switch err := c.call(ctx, r, &t); {
	case errors.Is(err, errNotFound), errors.Is(err, errUnsupported) && len(id) > 1:
	case err != nil:
		return Table{}, err
	case t.Location == "":
		return Table{}, c.failure("gives no location for "+r.String(), checkServer)
	}
	return t, nil
}

// Try lists the root namespace, and returns why that fails.
func (c *Client) Try(ctx context.Context) error {
	_, _, err := c.children(ctx, nil)
	return err
}

// List describes all tables. What could not be read is in the error; the others are found all the same, unless the server
// is down.
func (c *Client) List(ctx context.Context) (Listing, error) {
	ids, namespaces, failure := c.walk(ctx)
	if fatal(failure) {
		return Listing{}, failure
	}
	slices.SortFunc(ids, slices.Compare)
	tables := make([]Table, len(ids))
	failures := make([]error, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for i, id := range ids {
		group.Go(func() error {
			tables[i], failures[i] = c.Describe(ctx, id)
			if fatal(failures[i]) {
				return failures[i]
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return Listing{}, err
	}
	tables = slices.DeleteFunc(tables, func(t Table) bool { return t.ID == nil })
	return Listing{Tables: tables, Namespaces: namespaces}, cmp.Or(failure, cmp.Or(failures...))
}

// fatal reports whether an error makes further requests pointless.
func fatal(err error) bool { return lance.StoreDown(err) || errors.Is(err, context.Canceled) }

// walk returns the IDs of all tables and namespaces. It goes depth first, to reach the bound soon if there is no bottom.
func (c *Client) walk(ctx context.Context) (tables, namespaces [][]string, failure error) {
	for stack := [][]string{nil}; len(stack) > 0; {
		id := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if len(id) > maxDepth {
			return nil, nil, c.failure(fmt.Sprintf("nests namespaces more than %d deep", maxDepth), checkServer)
		}
		own, inner, err := c.children(ctx, id)
		if fatal(err) {
			return nil, nil, err
		}
		if dropped := len(id) > 0 && errors.Is(err, errNotFound); !dropped {
			failure = cmp.Or(failure, err)
		}
		tables = append(tables, own...)
		namespaces = append(namespaces, inner...)
		stack = append(stack, inner...)
		if len(tables)+len(namespaces) > maxNames {
			return nil, nil, c.tooMany()
		}
	}
	return tables, namespaces, failure
}

func (c *Client) tooMany() error {
	return c.failure(fmt.Sprintf("lists more than %d names", maxNames), "use a key that sees fewer tables")
}

// children lists one namespace. A server may support only tables or only namespaces at a level, but must support one.
func (c *Client) children(ctx context.Context, id []string) (tables, namespaces [][]string, err error) {
	namespaces, outer := c.pages(ctx, request{kind: "namespace", id: id, operation: "list", query: url.Values{}}, "namespaces")
	if fatal(outer) {
		return nil, nil, outer
	}
	tables, err = c.pages(ctx, request{kind: "namespace", id: id, operation: "table/list", query: url.Values{"include_declared": {"false"}}}, "tables")
	switch {
	case errors.Is(outer, errUnsupported):
		return tables, nil, err
	case errors.Is(err, errUnsupported):
		return nil, namespaces, outer
	}
	return tables, namespaces, cmp.Or(err, outer)
}

// pages follows the page tokens of a list, and returns the IDs of the names in a field.
func (c *Client) pages(ctx context.Context, r request, field string) (ids [][]string, err error) {
	r.query.Set("limit", pageSize)
	var all []string
	seen := map[string]bool{}
	for {
		names, token, err := c.page(ctx, r, field)
		if err != nil {
			return nil, err
		}
		all = append(all, names...)
		if token == "" {
			break
		}
		if seen[token] {
			return nil, c.failure("repeats a page token for "+r.String(), checkServer)
		}
		if max(len(all), len(seen)) > maxNames {
			return nil, c.tooMany()
		}
		seen[token] = true
		r.query.Set("page_token", token)
	}
	slices.Sort(all)
	for _, name := range slices.Compact(all) { // pages overlap if the list changes meanwhile
		ids = append(ids, append(slices.Clone(r.id), name))
	}
	return ids, nil
}

// page reads one page. An answer without the field comes from another service, and is no empty list.
func (c *Client) page(ctx context.Context, r request, field string) (names []string, token string, err error) {
	answer := map[string]json.RawMessage{"page_token": []byte("null")}
	if err := c.call(ctx, r, &answer); err != nil {
		return nil, "", err
	}
	if json.Unmarshal(answer[field], &names) != nil || json.Unmarshal(answer["page_token"], &token) != nil {
		return nil, "", c.malformed(r)
	}
	return names, token, nil
}
