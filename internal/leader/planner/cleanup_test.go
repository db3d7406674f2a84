package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestCleanupsKeepPaceWithTheRetention(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	due := func(keep, since time.Duration, catchUp time.Time) bool {
		plan := For(Input{
			Rule:     &rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(keep)},
			Manifest: &lance.Dataset{Version: 9, Timestamp: now},
			Record:   &job.TableRecord{Newest: []job.LatestJob{{Mutation: mutation.Cleanup, At: times.MillisOf(now.Add(-since))}}},
			Evidence: Evidence{CatchUp: catchUp},
			Settings: job.NewLive().Settings(), Now: now,
		})
		return slices.ContainsFunc(plan.Tasks, func(c Task) bool { return c.Mutation == mutation.Cleanup && c.Due(now) })
	}
	for _, c := range []struct{ keep, underUp, underRun time.Duration }{
		{30 * day, day, day / 2},
		{7 * day, day, day / 2},
		{28 * time.Hour, 4 * time.Hour, 2 * time.Hour},
		{140 * time.Minute, time.Hour, 10 * time.Minute},
		{14 * time.Minute, 14 * time.Minute, time.Minute},
	} {
		for pause, catchUp := range map[time.Duration]time.Time{c.underUp: {}, c.underRun: now} {
			if due(c.keep, pause-time.Second, catchUp) || !due(c.keep, pause+time.Second, catchUp) {
				t.Errorf("with a retention of %v, the next cleanup is not due after %v", c.keep, pause)
			}
		}
	}
}

func TestTheFilesOfRetiredVersionsGoAtOneTimeForAllTables(t *testing.T) {
	midnight := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		retired, due time.Duration
		hours        string
		catchUp      time.Time
	}{
		"an early table": {retired: time.Minute, due: 4 * time.Hour},
		"a late table":   {retired: 3 * time.Hour, due: 4 * time.Hour},
		"in a run":       {retired: time.Hour, due: time.Hour, catchUp: midnight},
		"within hours":   {retired: time.Hour, due: 100 * time.Minute, hours: "00:00-02:00"},
		"at their end":   {retired: time.Hour, due: time.Hour, hours: "00:00-01:10"},
	} {
		now := midnight.Add(c.retired)

		plan := For(Input{
			Rule:     &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention, Hours: c.hours, Never: []string{"VERIFY"}},
			Manifest: &lance.Dataset{Version: 9, Timestamp: now},
			Status:   &job.PlannerStatus{RetiredAt: times.MillisOf(now)},
			Evidence: Evidence{CatchUp: c.catchUp},
			Settings: job.NewLive().Settings(), Now: now,
		})

		if tasks := plan.Tasks; len(tasks) != 1 || tasks[0].Options.Step != job.StepFiles || !tasks[0].At.Time().Equal(midnight.Add(c.due)) {
			t.Errorf("%s: the tasks are %+v", name, tasks)
		}
	}
}

func TestTheLongerRetentionCountsUnlessTheRuleSetsOne(t *testing.T) {
	const day = times.Duration(24 * time.Hour)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		rule      rule.Rule
		own, want times.Duration
		warns     bool
	}{
		"the rule's is shorter":  {rule: rule.Rule{KeepVersions: 7 * day}, own: 90 * day, want: 7 * day, warns: true},
		"the rule's is longer":   {rule: rule.Rule{KeepVersions: 100 * day}, own: 90 * day, want: 100 * day},
		"a deadline leaves time": {rule: rule.Rule{EraseWithin: 30 * day, FreshHandles: true}, own: 14 * day, want: 14 * day},
		"a deadline leaves none": {rule: rule.Rule{EraseWithin: 30 * day, FreshHandles: true}, own: 90 * day, want: 7 * day, warns: true},
	} {
		c.rule.Tables = "lake/t"

		plan := For(Input{
			Rule: &c.rule, Manifest: &lance.Dataset{Version: 9, Timestamp: now, Retention: c.own},
			Settings: job.NewLive().Settings(), Now: now,
		})

		i := slices.IndexFunc(plan.Tasks, func(task Task) bool { return task.Mutation == mutation.Cleanup })
		if i < 0 || plan.Tasks[i].Options.OlderThan != c.want || len(plan.Warnings) > 0 != c.warns {
			t.Errorf("%s: the plan has %+v and the warnings %v", name, plan.Tasks, plan.Warnings)
		}
	}
}
