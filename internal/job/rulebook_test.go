package job_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestWhatARuleForbids(t *testing.T) {
	type r = rule.Rule
	type edit = func(*job.Record)
	const (
		day                      = times.Duration(24 * time.Hour)
		none                     = -1 // as a retention; a rule that names none gets 7 days here
		night                    = "22:00-06:00"
		create, compact, cleanup = mutation.Create, mutation.Compact, mutation.Cleanup
	)
	never := func(kind string) r { return r{Never: []string{kind}} }
	index := func(x ...rule.Index) r { return r{Indexes: x} }
	learned := func(metric string, limits ...int64) r {
		return r{Learned: []rule.Use{{Column: "vec", Metrics: []string{metric}, Limits: limits}}}
	}
	vec := rule.Index{Column: "Vec"}
	running := func(j *job.Record) { j.State = job.StateRunning }
	erases := func(j *job.Record) { j.Spec.Erase = true }
	reclaims := func(j *job.Record) { j.Spec.Origin.Rule, j.Spec.Options = "", job.Options{Reclaim: true} }
	requested := func(j *job.Record) { j.Spec.Origin.Rule, j.Spec.HeedRules = "", true }
	older := func(j *job.Record) { j.Spec.Mandate = nil }
	for name, c := range map[string]struct {
		kind     mutation.Kind
		was, now r
		edit     edit
		says     string
	}{
		"another lag":                {cleanup, r{}, r{Lag: day}, nil, ""},
		"never":                      {compact, r{}, never("COMPACT"), nil, "never compact"},
		"never another kind":         {compact, r{}, never("CLEANUP"), nil, ""},
		"a table that cleans itself": {compact, r{}, never("CLEANUP"), func(j *job.Record) { j.Spec.Mandate.AutoCleanup = true }, "own cleanup"},
		"a longer retention":         {cleanup, r{}, r{KeepVersions: 8 * day}, nil, "8 days"},
		"a shorter retention":        {cleanup, r{}, r{KeepVersions: day}, nil, ""},
		"no retention":               {cleanup, r{}, r{KeepVersions: none}, nil, "no retention"},
		"no retention, a compaction": {compact, r{}, r{KeepVersions: none}, running, "no retention"},
		"no retention, an optimize":  {mutation.Optimize, r{}, r{KeepVersions: none}, nil, ""},
		"no retention, a request":    {compact, r{KeepVersions: none}, r{KeepVersions: none}, requested, ""},
		"the retention of a request": {compact, r{}, r{KeepVersions: none}, requested, "no retention"},
		"forever":                    {cleanup, r{}, r{KeepVersions: times.Forever}, nil, "forever"},
		"forever, a compaction":      {compact, r{}, r{KeepVersions: times.Forever}, nil, ""},
		"open handles":               {cleanup, r{FreshHandles: true}, r{}, nil, "open handles"},
		"an older reader":            {compact, r{}, r{OldestReader: readers.Lance(3, 0)}, nil, "readable by"},
		"a newer reader":             {compact, r{OldestReader: readers.Lance(3, 0)}, r{}, nil, ""},
		"no deadline":                {compact, r{EraseWithin: day}, r{}, erases, "no deadline"},
		"no repair":                  {mutation.Repair, r{Repair: true}, r{}, nil, "only when asked"},
		"a repair's verification":    {mutation.Verify, r{}, r{Repair: true, Never: []string{"VERIFY"}}, nil, ""},
		"new hours":                  {compact, r{}, r{Hours: night}, running, "only from"},
		"hours end while it waits":   {compact, r{Hours: night}, r{Hours: night}, nil, "only from"},
		"hours end while it runs":    {compact, r{Hours: night}, r{Hours: night}, running, ""},
		"no index":                   {create, index(vec), r{}, nil, "this index"},
		"another metric":             {create, index(vec), index(rule.Index{Column: "Vec", Set: []string{"metric=dot"}}), nil, "this index"},
		"one more index":             {create, index(vec), index(rule.Index{Column: "id"}, vec), nil, ""},
		"nothing learned":            {create, learned("l2"), r{}, nil, "this index"},
		"another learned metric":     {create, learned("l2"), learned("dot"), nil, "this index"},
		"a learned limit":            {create, learned("l2"), learned("l2", 50), nil, ""},
		"no rule":                    {mutation.Check, r{}, r{Tables: "lake/other"}, nil, "no rule"},
		"a narrower rule":            {cleanup, r{}, r{Tables: "lake/t"}, nil, ""},
		"a second name":              {cleanup, r{}, r{}, func(j *job.Record) { j.Spec.Mandate.OtherNames = []string{"lake/link"} }, "lake/link"},
		"an inner catalog":           {cleanup, r{}, r{}, func(j *job.Record) { j.Target.Locator = "s3://b/in/t.lance" }, "no rule"},
		"reclaim, a retention":       {cleanup, r{KeepVersions: none}, r{KeepVersions: day}, reclaims, "keeps versions"},
		"reclaim, no retention":      {cleanup, r{KeepVersions: day}, r{KeepVersions: none}, reclaims, ""},
		"reclaim, overridden":        {cleanup, never("CLEANUP"), never("CLEANUP"), reclaims, ""},
		"reclaim, no rule":           {cleanup, r{}, r{Tables: "lake/other"}, reclaims, ""},
		"reclaim, an erasure":        {compact, r{}, never("REPLACE"), func(j *job.Record) { reclaims(j); erases(j) }, "never replace"},
		"a person's job":             {cleanup, r{}, never("CLEANUP"), func(j *job.Record) { j.Spec = job.Spec{Mutation: cleanup} }, ""},
		"an older job":               {cleanup, r{}, r{}, older, ""},
		"an older job, any change":   {cleanup, r{}, r{UpdatedAt: 1}, older, "has changed"},
	} {
		c.was.Tables = "lake/**"
		c.was.KeepVersions = max(c.was.Keeps(), 0)
		c.now.KeepVersions = max(c.now.Keeps(), 0)
		if c.now.Tables == "" {
			c.now.Tables = c.was.Tables
		}
		book := job.Rulebook{
			Rules: []*r{&c.now, {Tables: "lake/link", Never: []string{"CLEANUP"}}}, ClosedHours: []string{night},
			Catalogs: []*catalog.Catalog{{Name: "inner", Root: "s3://b/in"}, {Name: "lake", Root: "s3://b"}},
		}
		j := &job.Record{State: job.StatePending, Target: job.TargetIn(book.Catalogs, "s3://b/t.lance")}
		j.Spec = job.Spec{Mutation: c.kind, Column: "vec", Origin: job.Origin{Rule: c.was.Tables}, Options: job.Options{OlderThan: c.was.Keeps()}}
		j.Spec.Mandate = &job.Mandate{Rule: j.Excerpt(&c.was)}
		if c.edit != nil {
			c.edit(j)
		}
		if why := book.Forbids(j); !strings.Contains(why, c.says) || c.says == "" && why != "" {
			t.Errorf("%s: %q, want %q", name, why, c.says)
		}
	}
}

func TestOldEntriesAreReplayedWithTheRetentionThatTheyImplied(t *testing.T) {
	for _, own := range []*rule.Rule{{Tables: "lake/**"}, {Tables: "lake/**", KeepVersions: rule.UsualRetention}} {
		book := job.Rulebook{Rules: []*rule.Rule{own, {Tables: "lake/link"}}, Catalogs: []*catalog.Catalog{{Name: "lake", Root: "s3://b"}}}
		j := &job.Record{State: job.StatePending, Target: job.TargetIn(book.Catalogs, "s3://b/t.lance")}
		j.Spec = job.Spec{Mutation: mutation.Compact, Origin: job.Origin{Rule: own.Tables}, Mandate: &job.Mandate{Rule: *own, OtherNames: []string{"lake/link"}}}

		today := book.Forbids(j)
		book.ImpliesRetention = true

		if then := book.Forbids(j); today == "" || then != "" {
			t.Errorf("under %+v, the objection is %q today, and was %q", own, today, then)
		}
	}
}
