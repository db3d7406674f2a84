// Package hold describes the holds that batch jobs take on tables. While one stands, the jobs that could harm a running
// statement wait.
package hold

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

const (
	// Level is the first feature level with holds.
	Level int32 = 7
	// Renewal is how often a holder renews its hold, and Term how long that lasts. The engine has the same for lease files.
	Renewal, Term = 5 * time.Second, 30 * time.Second
	// Long is the age from which people are told of a hold.
	Long = 6 * time.Hour

	// MaxScopes bounds the scopes of all holds together, and MaxHolder the bytes of a holder's text.
	MaxScopes, MaxHolder = 256, 200
)

// Hold is a hold, as the journal or a table's lease file has it.
type Hold struct {
	ID     string       `cbor:"1,keyasint"`
	Holder string       `cbor:"2,keyasint"`
	Since  times.Millis `cbor:"3,keyasint"`
	Scopes []Scope      `cbor:"4,keyasint"` // replaced, never changed
}

// Scope is a table or a folder of tables, which need not exist. It goes by its place, so no new catalog or name leads out of it.
type Scope struct {
	Name    string `cbor:"1,keyasint" max:"8192"` // for people
	Locator string `cbor:"2,keyasint" max:"8192"`
	Pattern string `cbor:"3,keyasint,omitzero"` // that the tables below must fit; empty for all
}

// Covers reports whether a table is in the scope. The suffix of a folder's name is optional.
func (s Scope) Covers(locator string) bool {
	table := strings.TrimSuffix(locator, uri.DatasetSuffix)
	if s.Pattern == "" {
		return uri.Within(locator, s.Locator) || table == strings.TrimSuffix(s.Locator, uri.DatasetSuffix)
	}
	name, below := strings.CutPrefix(table, s.Locator+"/")
	return below && (&rule.Rule{Tables: s.Pattern}).Fits(uri.UnescapePath(name))
}

// SplitPattern cuts a name or an address before its first part with a star. The pattern is empty if it has none.
func SplitPattern(tables string) (folder, pattern string, _ *refuse.Refusal) {
	parts := strings.Split(strings.TrimSuffix(tables, "/"), "/")
	first := slices.IndexFunc(parts, func(part string) bool { return (&rule.Rule{Tables: part}).Pattern() })
	if first < 0 {
		return tables, "", nil
	}
	pattern = strings.TrimSuffix(strings.Join(parts[first:], "/"), uri.DatasetSuffix)
	if _, refusal := rule.Check(rule.Rule{Tables: "catalog/" + pattern}); refusal != nil {
		return "", "", refuse.With(refuse.CodeInvalid, safetext.ShortQuote(pattern)+" is no pattern of tables", "write one like 'lake/logs_*', with ** at most once")
	}
	return strings.Join(parts[:first], "/"), pattern, nil
}

// Blocks reports whether a kind of job waits for holds: it moves or removes rows or files.
func Blocks(kind mutation.Kind) bool {
	return kind == mutation.Compact || kind == mutation.Cleanup || kind == mutation.Repair || kind == mutation.Undo || kind == mutation.Erase
}

var validID = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// CheckHolder refuses a holder's text that cannot be shown in one line.
func CheckHolder(holder string) *refuse.Refusal {
	if strings.TrimSpace(holder) == "" || len(holder) > MaxHolder || safetext.WithoutControls(holder) != holder {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("the holder must be one line of 1 to %d bytes", MaxHolder), "name the job, as in: nightly merge")
	}
	return nil
}

// Check refuses a hold that is malformed.
func (h Hold) Check() *refuse.Refusal {
	if !validID.MatchString(h.ID) {
		return refuse.With(refuse.CodeInvalid, "the id of a hold has 1 to 64 letters, digits, dashes and underscores", "choose another one, or leave it out")
	}
	if len(h.Scopes) == 0 || len(h.Scopes) > MaxScopes {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("a hold names 1 to %d tables, also by links", MaxScopes), "name a table, a folder of tables or a pattern")
	}
	return CheckHolder(h.Holder)
}

// Equal reports whether two are the same.
func (h Hold) Equal(other Hold) bool {
	return h.ID == other.ID && h.Since == other.Since && slices.Equal(h.Scopes, other.Scopes)
}

// Covers reports whether the hold is about a table that has any of some locators.
func (h Hold) Covers(locators ...string) bool {
	return slices.ContainsFunc(h.Scopes, func(s Scope) bool { return slices.ContainsFunc(locators, s.Covers) })
}

// Tables returns the names of the scopes.
func (h Hold) Tables() (names []string) {
	for _, s := range h.Scopes {
		if !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// String names the hold in a sentence.
func (h Hold) String() string { return fmt.Sprintf("hold %s of %s", h.ID, h.Holder) }

// List is a list of them, the oldest first. It is replaced, never changed.
type List []Hold

// Index returns the place of the hold with an id, or -1.
func (all List) Index(id string) int {
	return slices.IndexFunc(all, func(h Hold) bool { return h.ID == id })
}

// Equal reports whether two lists are the same.
func (all List) Equal(other List) bool { return slices.EqualFunc(all, other, Hold.Equal) }

// On returns those about a table that has any of some locators.
func (all List) On(locators ...string) (on List) {
	for _, h := range all {
		if h.Covers(locators...) {
			on = append(on, h)
		}
	}
	return on
}

// With adds those that are not in the list. One hold may be both in the journal and in files.
func (all List) With(more List) List {
	joined := slices.Clone(all)
	for _, h := range more {
		if joined.Index(h.ID) < 0 {
			joined = append(joined, h)
		}
	}
	slices.SortStableFunc(joined, func(a, b Hold) int { return cmp.Compare(a.Since, b.Since) })
	return joined
}

// Why says what work waits for, or nothing if the list is empty.
func (all List) Why() reason.Reason {
	switch len(all) {
	case 0:
		return reason.Reason{}
	case 1:
		return reason.TableHeld.Withf("the table is under %s", all[0])
	}
	return reason.TableHeld.Withf("the table is under %s, and %d more", all[0], len(all)-1)
}
