package rule

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestWhatEditsAskFor(t *testing.T) {
	const day = times.Duration(times.Day)
	asked := AskedBy([]Edit{
		{Rule: Rule{Tables: "lake/long", KeepVersions: 30 * day}, Replace: true},
		{Rule: Rule{Tables: "lake/**", KeepVersions: 7 * day}, Replace: true},
		{Rule: Rule{Tables: "pond/whole"}, Replace: true},
		{Rule: Rule{Tables: "lake/mended", Repair: true}},
		{Rule: Rule{Tables: "pond/**", Lag: day}},
		{Rule: Rule{Tables: "pond/erased", EraseWithin: 30 * day}},
	})
	for _, c := range []struct {
		table   string
		inForce Rule
		kind    mutation.Kind
		erase   bool
		want    bool
	}{
		{"lake/a", Rule{}, mutation.Cleanup, false, true},
		{"lake/a", Rule{KeepVersions: day}, mutation.Cleanup, false, false},
		{"lake/a", Rule{EraseWithin: 30 * day}, mutation.Cleanup, true, false},
		{"lake/a", Rule{Repair: true}, mutation.Repair, false, false},
		{"lake/long", Rule{}, mutation.Cleanup, false, false},
		{"lake/mended", Rule{Repair: true}, mutation.Repair, false, true},
		{"lake/mended", Rule{}, mutation.Cleanup, false, true},
		{"pond/whole", Rule{KeepVersions: 7 * day}, mutation.Cleanup, false, false},
		{"pond/a", Rule{}, mutation.Cleanup, false, false},
		{"pond/erased", Rule{EraseWithin: 30 * day}, mutation.Compact, true, true},
	} {
		if got := AskedFor(asked, c.table).Covers(&c.inForce, c.kind, c.erase); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}
