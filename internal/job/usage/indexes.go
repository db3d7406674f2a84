package usage

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Index is what calls need to know of one.
type Index struct {
	Column  string
	Type    indextype.Type
	BuiltAt times.Millis // 0: not known
}

func (x Index) isOn(column string) bool { return rule.Use{Column: x.Column}.IsOf(column) }

// Serves reports whether a call counts as indexed if it uses this index. For a search, only the searched column counts.
func (x Index) Serves(c Call) bool {
	switch c.Kind {
	case Search:
		return x.Type.IsVector() && x.isOn(c.Column)
	case Text:
		return x.Type == indextype.Inverted && (c.Column == "" || x.isOn(c.Column))
	default:
		return x.filters(c)
	}
}

func (x Index) filters(c Call) bool {
	isOnColumn := func(condition predicate.Condition) bool { return x.isOn(condition.Column) }
	return !x.Type.IsVector() && x.Type != indextype.Inverted && !c.Postfilter && slices.ContainsFunc(c.Conditions, isOnColumn)
}

// LeavesUnused reports whether a log has shown calls, and none of them can have used an index. The counts do not say whether
// a prefilter or an upsert has used one, so those get the benefit of the doubt once the index is there.
func (s Seen) LeavesUnused(x Index) bool {
	mayHaveUsed := func(c Call) bool {
		switch {
		case c.Kind == Upsert:
			return rule.UseIn(s.Learned, x.Column).Key && c.LastAt >= x.BuiltAt
		case x.Serves(c) && !c.FromHistory:
			return c.Indexed > 0
		}
		return x.filters(c) && c.LastAt >= x.BuiltAt
	}
	isLogged := func(c Call) bool { return !c.FromHistory }
	return x.Type != "" && slices.ContainsFunc(s.Calls, isLogged) && !slices.ContainsFunc(s.Calls, mayHaveUsed)
}
