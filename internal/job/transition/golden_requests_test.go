package transition_test

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// find prints what a caller's name of a table comes to.
func (s *scenario) find(a args) string {
	t, refusal := job.FindTable(s.state, a.text("table", a.words[len(a.words)-1]), a.text("in", ""))
	if refusal != nil {
		return s.refused(refusal)
	}
	return fmt.Sprintf("catalog %q, database %q, table %q, store %s: %s", t.Catalog, t.Database, t.Table, t.Store, t.Locator)
}

// choose prints the index that a column gets. A vector's type is that of its elements, as in is=float32 dim=768.
func (s *scenario) choose(a args) string {
	c := indextype.Column{Name: a.word(1), Type: a.text("is", ""), Dimension: int32(a.number("dim", 0)), Rows: a.number("rows", 1_000_000)}
	if c.Dimension > 0 {
		c.Type = "fixed_size_list of " + c.Type
	}
	given := map[string]string{}
	for _, p := range a.pairs {
		if key, ok := strings.CutPrefix(p.key, "p."); ok {
			given[key] = p.value
		}
	}
	kind, properties, refusal := indextype.Choose(a.text("type", ""), given, c, s.state.Settings(), a.has("workers"))
	if text := a.text("reader", ""); text != "" && refusal == nil {
		var reader readers.LanceVersion
		if err := reader.UnmarshalText([]byte(text)); err != nil {
			return err.Error()
		}
		refusal = (readers.Features{}).Check(reader, mutation.Create, kind)
	}
	if refusal != nil {
		return s.refused(refusal)
	}
	return strings.TrimSpace(string(kind) + " " + properties)
}
