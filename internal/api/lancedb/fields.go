package lancedb

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// fields are what a route takes beside the fields that name its target. Every other field is refused: the protocols
// grow, and an ignored field may have the call act on something else than was meant.
type fields struct {
	query, body []string
	// ownBody says that the handler refuses the unknown fields of the body itself.
	ownBody bool
	// version says that the route only reads a table, so it may be asked for the latest version by number.
	version bool
}

// targetFields may name a call's target, in the query or in the body.
var targetFields = []string{"id", "index_name", "database", "branch", "tag", "version"}

// targetHeaders are the headers that name one, as fields. Other headers pass: proxies add their own.
var targetHeaders = map[string]string{
	"X-Lancedb-Database": "database", "X-Lancedb-Database-Prefix": "a database prefix",
	"X-Lancedb-Branch": "branch", "X-Lancedb-Tag": "tag", "X-Lancedb-Version": "version",
}

// checkFields refuses a request with a field that the route would ignore.
func (c *call) checkFields(takes fields, body []byte) error {
	given, err := c.otherFields(takes, body)
	if err != nil {
		return err
	}
	// Sorted, so that the database is known before the table is opened for its version.
	for _, name := range slices.Sorted(maps.Keys(given)) {
		for _, value := range given[name] {
			if err := c.checkField(takes, name, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// otherFields collects what the route's handler does not read, from the query, the headers and the body.
func (c *call) otherFields(takes fields, body []byte) (url.Values, error) {
	given, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return nil, invalid("the query cannot be read: %v", err)
	}
	maps.DeleteFunc(given, func(name string, _ []string) bool { return name == "delimiter" || slices.Contains(takes.query, name) })
	for header, name := range targetHeaders {
		given[name] = append(given[name], c.r.Header.Values(header)...)
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(body, &object); err != nil && len(bytes.TrimSpace(body)) > 0 {
		return nil, invalid("the request is no JSON object: %v", err)
	}
	for name, raw := range object {
		taken := takes.ownBody || name == "identity" || name == "context" || slices.Contains(takes.body, name)
		if !taken || slices.Contains(targetFields, name) {
			given.Add(name, c.asText(raw))
		}
	}
	return given, nil
}

// asText spells a JSON value as it would stand in a URL; null is empty.
func (c *call) asText(raw json.RawMessage) string {
	var text string
	var parts []string
	switch {
	case json.Unmarshal(raw, &text) == nil:
		return text
	case json.Unmarshal(raw, &parts) == nil:
		return strings.Join(parts, c.delimiter())
	}
	return string(raw)
}

func (c *call) delimiter() string { return cmp.Or(c.r.URL.Query().Get("delimiter"), "$") }

func (c *call) checkField(takes fields, name, value string) error {
	switch {
	case value == "", name == "branch" && value == "main", name == "id" && c.samePlace(value):
		return nil
	case name == "database":
		return c.useDatabase(value)
	case name == "id":
		return agree(name, c.r.PathValue("id"), value)
	case name == "index_name" && c.r.PathValue("name") != "":
		return agree(name, indextype.NormalizeName(c.r.PathValue("name")), indextype.NormalizeName(value))
	case name == "version" && takes.version:
		t, err := c.inspect()
		if err == nil && value != strconv.FormatInt(t.Version, 10) {
			return invalid("only the newest version, %d, can be described here", t.Version).
				Then(remedy.Do("open the table at its storage for others"))
		}
		return err
	case name == "branch", name == "tag", name == "version":
		return invalid("%s cannot be chosen here: calls act on the newest version of the main branch", name).
			Then(remedy.Do("open the table at its storage for others"))
	}
	return invalid("%.64s cannot be chosen here", name).
		Then(remedy.Do("leave it out"))
}

// samePlace reports whether an id is another spelling of the path's, such as one with its catalog.
func (c *call) samePlace(id string) bool {
	if c.nameOf(id) == c.nameOf(c.r.PathValue("id")) {
		return true
	}
	catalog, name, err := c.place()
	if err != nil {
		return false
	}
	otherCatalog, otherName, err := c.placeOf(id)
	return err == nil && otherCatalog == catalog && otherName == name
}

// useDatabase makes a database that the request names the call's catalog.
func (c *call) useDatabase(name string) error {
	c.database = cmp.Or(c.database, name)
	return agree("database", c.database, cmp.Or(name, c.database))
}

func agree(field, one, other string) error {
	if one != other {
		return invalid("the request has two values for %s, %.64q and %.64q", field, one, other).
			Then(remedy.Do("give only one"))
	}
	return nil
}
