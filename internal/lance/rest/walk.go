package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
)

// Bounds on a listing, against a server that never comes to an end.
const (
	maxNames = 200_000
	maxDepth = 16
	pageSize = "1000"
)

// content is what one namespace lists.
type content struct {
	depth      int
	tables     [][]string
	namespaces [][]string
	// refusal is the answer of a server that lists no tables here; see checkRefusals.
	refusal error
}

// walk returns the IDs of all tables, sorted, and of all namespaces. It goes depth first, to reach the bound soon if there is no bottom.
func (c *Client) walk(ctx context.Context) (tables, namespaces [][]string, failure error) {
	var listed []content
	distinct := map[string][]string{}
	second := c.listAgain()
	for stack := [][]string{nil}; len(stack) > 0; {
		id := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if len(id) > maxDepth {
			return nil, nil, c.failure(fmt.Sprintf("nests namespaces more than %d deep", maxDepth), checkServer)
		}
		found, err := c.children(ctx, id)
		if fatal(err) {
			return nil, nil, err
		}
		if err == nil {
			listed = append(listed, found)
		} else if len(id) > 0 {
			dropped, down := second.lacksNamespace(ctx, id)
			if down != nil {
				return nil, nil, down
			}
			if dropped {
				continue
			}
		}
		failure = cmp.Or(failure, err)
		for _, table := range found.tables { // a namespace may also list the tables of those below it
			distinct[fmt.Sprintf("%q", table)] = table
		}
		namespaces = append(namespaces, found.namespaces...)
		stack = append(stack, found.namespaces...)
		if len(distinct)+len(namespaces) > maxNames {
			return nil, nil, c.tooMany()
		}
	}
	if refusal := checkRefusals(listed); refusal != nil && (len(namespaces) > 0 || !c.isEmpty(ctx)) {
		failure = cmp.Or(failure, refusal)
	}
	return slices.SortedFunc(maps.Values(distinct), slices.Compare), namespaces, failure
}

// isEmpty reports whether the server says that it has no table at all. One without namespaces may refuse to list its root.
func (c *Client) isEmpty(ctx context.Context) bool {
	tables, err := c.pages(ctx, request{kind: "table", query: url.Values{}}, "tables")
	return err == nil && len(tables) == 0
}

// checkRefusals returns a refusal to list tables that may hide some. "Unsupported" is believed of a server that lists tables
// elsewhere. A 400 is believed only at a depth that has namespaces and lists no tables, as Gravitino's upper two do.
func checkRefusals(listed []content) error {
	listsTables := map[int]bool{}
	hasNamespaces := map[int]bool{}
	for _, n := range listed {
		if n.refusal == nil {
			listsTables[n.depth] = true
		}
		if len(n.namespaces) > 0 {
			hasNamespaces[n.depth] = true
		}
	}
	for _, n := range listed {
		onlyNamespaces := hasNamespaces[n.depth] && !listsTables[n.depth]
		notHere := errors.Is(n.refusal, errUnsupported) && len(listsTables) > 0
		if n.refusal != nil && !onlyNamespaces && !notHere {
			return n.refusal
		}
	}
	return nil
}

func (c *Client) tooMany() error {
	return c.failure(fmt.Sprintf("lists more than %d names", maxNames), "use a key that sees fewer tables")
}

// children lists one namespace. A server may support only tables or only namespaces at a level, but must support one.
func (c *Client) children(ctx context.Context, id []string) (content, error) {
	namespaces, outer := c.namespacesIn(ctx, id)
	if fatal(outer) {
		return content{}, outer
	}
	tables, err := c.tablesIn(ctx, id)
	found := content{depth: len(id), tables: tables, namespaces: namespaces}
	switch {
	case errors.Is(outer, errUnsupported):
		return found, err
	case errors.Is(err, errUnsupported), errors.Is(err, errInvalid):
		found.refusal = err
		return found, outer
	}
	return found, cmp.Or(err, outer)
}

func (c *Client) namespacesIn(ctx context.Context, id []string) ([][]string, error) {
	names, err := c.pages(ctx, request{kind: "namespace", id: id, operation: "list", query: url.Values{}}, "namespaces")
	return below(id, names), err
}

// secondListing tells a name that was dropped since it was listed from one that the server fails on. It lists each namespace
// once, so a name that is dropped after that counts until the next walk. Its errors are fatal ones.
type secondListing struct {
	client *Client
	lists  map[string]secondList // by kind and namespace
}

func (c *Client) listAgain() *secondListing {
	return &secondListing{client: c, lists: map[string]secondList{}}
}

type secondList struct {
	ids [][]string // sorted
	err error
}

func (s *secondListing) lacksTable(ctx context.Context, id []string) (bool, error) {
	return s.lacks(ctx, "tables", id, s.client.tablesIn)
}

func (s *secondListing) lacksNamespace(ctx context.Context, id []string) (bool, error) {
	return s.lacks(ctx, "namespaces", id, s.client.namespacesIn)
}

func (s *secondListing) lacks(ctx context.Context, kind string, id []string, list func(context.Context, []string) ([][]string, error)) (bool, error) {
	parent := id[:len(id)-1]
	key := fmt.Sprintf("%s %q", kind, parent)
	l, asked := s.lists[key]
	if !asked {
		l.ids, l.err = list(ctx, parent)
		s.lists[key] = l
	}
	switch {
	case fatal(l.err):
		return false, l.err
	case l.err != nil && len(parent) > 0: // it may have gone with its namespace
		return s.lacksNamespace(ctx, parent)
	}
	_, listed := slices.BinarySearchFunc(l.ids, id, slices.Compare)
	return l.err == nil && !listed, nil
}

// pages follows the page tokens of a list, and returns the entries of a field, sorted.
func (c *Client) pages(ctx context.Context, r request, field string) ([]string, error) {
	r.query.Set("limit", pageSize)
	var all []string
	seen := map[string]bool{}
	for {
		names, token, err := c.page(ctx, r, field)
		if err != nil && len(seen) > 0 && !fatal(err) { // no caller may take this for a list that does not apply
			return nil, c.failure("fails on a later page for "+r.String(), checkServer)
		}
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
	return slices.Compact(all), nil // pages overlap if the list changes meanwhile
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
