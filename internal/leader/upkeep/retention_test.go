package upkeep

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (w *world) fragmented() {
	for range 60 {
		w.write("t", 10)
	}
	w.wait(30 * day)
}

func TestOnlyARetentionStartsCompactionAndCleanup(t *testing.T) {
	for name, c := range map[string]struct {
		rule             rule.Rule
		compacts, cleans bool
	}{
		"no retention": {},
		"forever":      {rule: rule.Rule{KeepVersions: times.Forever}, compacts: true},
		"a retention":  {rule.Rule{KeepVersions: rule.UsualRetention}, true, true},
		"a deadline":   {rule.Rule{EraseWithin: times.Duration(30 * day), FreshHandles: true}, true, true},
	} {
		play(t, func(w *world) {
			w.fragmented()
			c.rule.Tables = "lake/**"

			w.keepAsItIs(c.rule)
			w.wait(hour)
			if !c.cleans {
				w.wait(40 * day)
			}

			jobs, advice := w.jobs(), w.service.Overview().RetentionAdvice("")
			if jobs["compact t"] > 0 != c.compacts || jobs["cleanup t"] > 0 != c.cleans || len(advice) > 0 == c.compacts {
				t.Errorf("%s: the jobs are %v, and the advice is %v", name, jobs, advice)
			}
			if v := w.show("t"); !c.compacts && (v.Condition != report.Healthy || len(v.Findings.Actionable()) > 0) {
				t.Errorf("%s: the table is %s, with %+v", name, v.Condition, v.Findings)
			}
		})
	}
}

func TestAnUpgradeNamesTheRetentionThatARuleHad(t *testing.T) {
	for name, c := range map[string]struct {
		rule rule.Rule
		own  time.Duration
		want string
	}{
		"the default":         {want: "7d"},
		"a table's own":       {own: 90 * day, want: "90d"},
		"a shorter one":       {own: day, want: "7d"},
		"never cleanup":       {rule: rule.Rule{Never: []string{"CLEANUP"}}, want: "forever"},
		"never compact":       {rule: rule.Rule{Never: []string{"COMPACT"}}, want: "7d"},
		"neither":             {rule: rule.Rule{Never: []string{"COMPACT", "CLEANUP"}}},
		"a retention already": {rule: rule.Rule{KeepVersions: times.Duration(hour)}},
	} {
		playWith(t, job.OldestLevel, hour, func(w *world) {
			w.write("t", 10)
			w.write("u", 10)
			w.locked(func() { w.tables["s3://lake/u.lance"].Retention = times.Duration(c.own) })
			c.rule.Tables = "lake/**"
			w.keepAsItIs(c.rule)

			w.must(job.RaiseLevel{Header: w.head(job.ActorSystem), Level: job.CurrentLevel, Defaults: settings.LevelDefaults(job.OldestLevel, job.CurrentLevel)})
			w.wait(2 * day)
			w.keepAsItIs(rule.Rule{Tables: "lake/t"})
			w.wait(hour)

			var commands []string
			for _, n := range w.service.Overview().RetentionAdvice("") {
				if n.Code == reason.RetentionNeeded {
					commands = append(commands, strings.TrimPrefix(n.Command.String(), "lancemaster keep 'lake/**' --keep-versions "))
				}
			}
			if got := strings.Join(commands, "; "); got != c.want {
				t.Errorf("%s: the advice is %q, want %q", name, got, c.want)
			}
		})
	}
}
