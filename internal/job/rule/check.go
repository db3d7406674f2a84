package rule

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Bounds on rules.
const (
	MaxRules   = 1000
	MaxIndexes = 64
	maxText    = 16 << 10 // bytes of one rule; its history holds two
	minLag     = times.Duration(10 * time.Second)
	minVerify  = times.Duration(time.Minute)
)

// Check returns a rule in its stored spelling, or says what is wrong with it.
func Check(r Rule) (Rule, *refuse.Refusal) {
	catalog, rest, _ := strings.Cut(r.Tables, "/")
	r.Tables = strings.TrimSuffix(r.Tables, uri.DatasetSuffix)
	of := fmt.Sprintf("the rule for %+q", safetext.Clipped(r.Tables))
	switch {
	case catalog == "" || rest == "" || strings.ContainsAny(catalog, stars) || slices.ContainsFunc(strings.Split(rest, "/"), noName):
		return r, refuse.With(refuse.CodeInvalid, fmt.Sprintf("%+q does not say in which catalog which tables are", safetext.Clipped(r.Tables)), "write CATALOG/NAME, as lake/items or 'lake/**'")
	case strings.Count("/"+r.Tables+"/", "/**/") > 1: // to match more could take for ever
		return r, refuse.Invalid("%s has ** twice; once is enough", of)
	case r.textSize() > maxText:
		return r, refuse.Invalid("%s has %d bytes; at most %d are allowed", of, r.textSize(), maxText)
	}
	if refusal := refuse.CheckName("the pattern", r.Tables); refusal != nil {
		return r, refusal
	}
	checked := r
	for _, f := range fields {
		if f.check == nil || f.IsDefault(&r) {
			continue
		}
		f.stored.copy(&checked, &r) // a check may respell a list, which is the caller's
		if refusal := f.check(&checked, of); refusal != nil {
			return r, refusal
		}
	}
	return checked, nil
}

func (r *Rule) checkHours(of string) *refuse.Refusal {
	if _, ok := value.ReadWindow(r.Hours); !ok {
		return refuse.Invalid("%s has the hours %+q", of, safetext.Clipped(r.Hours)).
			Then(remedy.Do("write them as 22:00-06:00, in UTC"))
	}
	return nil
}

func checkFinite(d times.Duration, field, of string) *refuse.Refusal {
	if d == times.Forever {
		return refuse.Invalid("%s has %s %s, which only keep_versions takes", of, field, d).Then(remedy.Do("give a duration, or leave it out"))
	}
	return nil
}

// forbiddable are the kinds of jobs that never may list.
var forbiddable = []string{"optimize", "replace", "compact", "cleanup", "check", "verify"}

// checkNever checks the forbidden work, and stores it in one spelling.
func (r *Rule) checkNever(of string) *refuse.Refusal {
	for i, word := range r.Never {
		m, ok := mutation.Parse(safetext.Upper(word))
		if !ok || !slices.Contains(forbiddable, safetext.Lower(m.String())) {
			return refuse.Invalid("%s never does %+q; only OPTIMIZE, REPLACE, COMPACT, CLEANUP, CHECK and VERIFY can be left out", of, safetext.Clipped(word))
		}
		r.Never[i] = m.String()
	}
	return nil
}

func (r *Rule) textSize() int {
	size := len(r.Tables) + len(r.Hours) + len(strings.Join(r.Never, ""))
	for _, x := range r.Indexes {
		size += len(x.Column) + len(x.Name) + len(x.Type) + len(strings.Join(x.Set, "")) + len(strings.Join(x.Filters, ""))
	}
	for _, u := range r.Learned {
		size += len(u.Column) + len(strings.Join(u.Filters, ""))
	}
	return size
}

func (r *Rule) checkRows(of string) *refuse.Refusal {
	switch {
	case r.Rows < 0:
		return refuse.Invalid("%s has a negative number", of)
	case !(0 <= r.RowsShare && r.RowsShare <= 1):
		return refuse.Invalid("%s has a rows_share of %v; it is above 0 and at most 1", of, r.RowsShare)
	case r.RowsShare != 0 && r.Rows != 0:
		return refuse.Invalid("%s has both rows and rows_share", of).
			Then(remedy.Do("keep one"))
	}
	return nil
}

// checkIndexes checks the indexes of a rule, and stores their types in one spelling.
func checkIndexes(indexes []Index, of string) *refuse.Refusal {
	if len(indexes) > MaxIndexes {
		return refuse.Invalid("%s has %d indexes; at most %d are allowed", of, len(indexes), MaxIndexes)
	}
	names := map[string]bool{}
	for i := range indexes {
		x := &indexes[i]
		if refusal := checkIndex(x, of); refusal != nil {
			return refusal
		}
		key := safetext.Lower(x.IndexName())
		if names[key] {
			return refuse.Invalid("%s has the index %s twice", of, safetext.Printable(x.IndexName()))
		}
		names[key] = true
	}
	return nil
}

func checkIndex(x *Index, of string) *refuse.Refusal {
	if refusal := refuse.CheckName("the column of an index in "+of, x.Column); refusal != nil {
		return refusal
	}
	if name := x.IndexName(); len(name) > indextype.MaxIndexName || strings.HasPrefix(safetext.Lower(name), indextype.ReservedPrefix) {
		return refuse.Invalid("%s cannot have an index called %s: a name has at most %d bytes and does not begin with %s", of, safetext.Printable(name), indextype.MaxIndexName, indextype.ReservedPrefix).
			Then(remedy.Run("give the index another name in a rule file, see", remedy.Lancemaster("apply", "--help")))
	}
	if x.Type != "" {
		kind, ok := indextype.Parse(string(x.Type))
		if !ok {
			return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s has an index of the unknown type %+q", of, safetext.Clipped(string(x.Type))), "choose one of "+indextype.Names())
		}
		x.Type = kind
	}
	if refusal := (indextype.Goal{Recall: x.Recall, MaxSize: x.MaxSize, MaxShare: x.MaxShare, Filters: x.Filters}).CheckBounds(); refusal != nil {
		refusal.Message = of + ": " + refusal.Message
		return refusal
	}
	if x.Recall != 0 && !x.MayBeVector() {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s sets a recall target on the %s index of %+q, which is exact", of, x.Type, safetext.Clipped(x.Column)), "leave it out")
	}
	if len(x.Filters) == 0 {
		x.Filters = nil // an empty list would need the feature level
	} else if !x.MayBeVector() {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s sets filter columns on the %s index of %+q, which is exact", of, x.Type, safetext.Clipped(x.Column)), "leave them out")
	}
	for _, pair := range x.Set {
		if key, _, ok := strings.Cut(pair, "="); !ok || key == "" {
			return refuse.Invalid("%s sets %+q", of, safetext.Clipped(pair)).
				Then(remedy.Do("write it as metric=cosine"))
		}
		if advice, ok := x.Type.Accepts(pair); !ok {
			return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s sets %+q on %+q, which no index takes", of, safetext.Clipped(pair), safetext.Clipped(x.Column)), advice)
		}
	}
	return nil
}
