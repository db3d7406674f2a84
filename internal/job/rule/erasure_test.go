package rule

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestADeadlineThatProtectionsRuleOutIsRefused(t *testing.T) {
	const day = times.Duration(times.Day)
	for want, r := range map[string]Rule{
		"":                        {EraseWithin: 9 * day, FreshHandles: true, Never: []string{"CHECK"}},
		"allow at least 9 days":   {EraseWithin: 8 * day, FreshHandles: true},
		"allow at least 62 days":  {EraseWithin: 30 * day, FreshHandles: true, KeepVersions: 60 * day},
		"works only in its hours": {EraseWithin: 12 * day, FreshHandles: true, Hours: "22:00-06:00"},
		"never compact":           {EraseWithin: 30 * day, FreshHandles: true, Never: []string{"COMPACT"}},
		"never replace":           {EraseWithin: 30 * day, FreshHandles: true, Never: []string{"REPLACE"}},
		"add --fresh-handles":     {EraseWithin: 30 * day},
	} {
		refusal := r.CheckDeadline()
		if (refusal == nil) != (want == "") || refusal != nil && !strings.Contains(refusal.Message+refusal.Next, want) {
			t.Errorf("%+v is refused with %v, want %q", r, refusal, want)
		}
	}
}

func TestANarrowerRuleKeepsTheDeadline(t *testing.T) {
	wide := Rule{Tables: "lake/**", EraseWithin: times.Duration(30 * times.Day), FreshHandles: true}
	if narrow := New("lake/items", []Rule{wide}, nil); narrow.EraseWithin != wide.EraseWithin {
		t.Errorf("the new rule is %+v", narrow)
	}
	if lost := new(Rule).Lacks(&wide); len(lost) != 1 || lost[0] != "erasure within 30 days" {
		t.Errorf("a rule without it lacks %q", lost)
	}
}
