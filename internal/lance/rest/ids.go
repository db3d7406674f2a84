package rest

import (
	"context"
	"net/url"
	"slices"
	"strings"
)

// The protocol lists the names of a namespace's tables. Gravitino before 1.3 lists whole IDs, and SeaweedFS also those of
// the tables in the namespaces below.

// tablesIn returns the sorted IDs of the tables that a namespace lists.
func (c *Client) tablesIn(ctx context.Context, id []string) ([][]string, error) {
	delimiter := delimiterFor(id)
	entries, err := c.tableEntries(ctx, id, delimiter)
	rests, prefixed := cutPrefixes(entries, id, delimiter)
	if len(entries) == 0 || !prefixed {
		return below(id, entries), err
	}
	if slices.ContainsFunc(rests, func(rest string) bool { return strings.Contains(rest, delimiter) }) {
		if ids, err := c.wholeIDs(ctx, id, entries); ids != nil || err != nil {
			return ids, err
		}
	}
	if len(id) == 0 {
		return below(id, entries), nil
	}
	return c.likelier(ctx, below(id, entries), below(id, rests))
}

func (c *Client) tableEntries(ctx context.Context, id []string, delimiter string) ([]string, error) {
	return c.pages(ctx, request{kind: "namespace", id: id, operation: "table/list", query: url.Values{"include_declared": {"false"}}, delimiter: delimiter}, "tables")
}

// wholeIDs lists a namespace again, with a delimiter that is in none of its entries. If they then have that one, they are
// whole IDs, and it shows where their names end. Otherwise it returns nil. Its error is a fatal one.
func (c *Client) wholeIDs(ctx context.Context, id, entries []string) ([][]string, error) {
	delimiter := delimiterFor(slices.Concat(id, entries))
	entries, err := c.tableEntries(ctx, id, delimiter)
	if fatal(err) {
		return nil, err
	}
	rests, prefixed := cutPrefixes(entries, id, delimiter)
	if !prefixed || !slices.ContainsFunc(entries, func(entry string) bool { return strings.Contains(entry, delimiter) }) {
		return nil, nil
	}
	ids := make([][]string, len(rests))
	for i, rest := range rests {
		ids[i] = slices.Concat(id, strings.Split(rest, delimiter))
	}
	slices.SortFunc(ids, slices.Compare)
	return ids, nil
}

// likelier tells whole IDs from names that themselves begin like one. Only the first reading has the shortest ID as a table,
// and only the other the longest name. Its error is a fatal one.
func (c *Client) likelier(ctx context.Context, asNames, asIDs [][]string) ([][]string, error) {
	byLength := func(a, b []string) int { return len(a[len(a)-1]) - len(b[len(b)-1]) }
	if exists, err := c.describes(ctx, slices.MinFunc(asIDs, byLength)); exists || err != nil {
		return asIDs, err
	}
	if exists, err := c.describes(ctx, slices.MaxFunc(asNames, byLength)); exists || err != nil {
		return asNames, err
	}
	return asIDs, nil
}

// describes reports whether the server gives the location of a table. Its error is a fatal one.
func (c *Client) describes(ctx context.Context, id []string) (bool, error) {
	t, err := c.Describe(ctx, id)
	if fatal(err) {
		return false, err
	}
	return t.Location != "", nil
}

// cutPrefixes removes a namespace's ID from the front of some entries, and reports whether all of them have it.
func cutPrefixes(entries, id []string, delimiter string) (rests []string, prefixed bool) {
	prefix := strings.Join(append(slices.Clone(id), ""), delimiter)
	for _, entry := range entries {
		rest, found := strings.CutPrefix(entry, prefix)
		if !found {
			return nil, false
		}
		rests = append(rests, rest)
	}
	return rests, true
}

// below returns the IDs of some names in a namespace.
func below(id, names []string) (ids [][]string) {
	for _, name := range names {
		ids = append(ids, append(slices.Clone(id), name))
	}
	return ids
}
