package transition

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// changeSettings changes settings together: all of them or none.
func changeSettings(v job.View, p job.Position, c job.ChangeSettings) (job.Change, *refuse.Refusal) {
	if len(c.Values) == 0 {
		return job.Change{}, refuse.Invalid("no setting was named")
	}
	level := v.Cluster().Level
	before := v.Settings()
	after := before
	var change job.Change
	for i, s := range c.Values {
		if i > 0 && c.Values[i-1].Name >= s.Name {
			return job.Change{}, refuse.Invalid("settings are given sorted by name, each once")
		}
		value, refusal := settings.SetAt(&after, level, s)
		if refusal != nil {
			return job.Change{}, refusal
		}
		old := before.Get(s.Name)
		if old == value {
			continue
		}
		change.Settings = append(change.Settings, job.SettingChange{
			Name: s.Name, Old: old, New: value, At: c.At, Actor: c.Actor, Reset: c.Reset,
		})
	}
	if refusal := after.Validate(level); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := checkQuarantined(v, before, after); refusal != nil {
		return job.Change{}, refusal
	}
	if before.WebhookURL == "" && after.WebhookURL != "" {
		cluster := v.Cluster()
		cluster.Told = p.Index // a webhook hears what happens from now on
		change.Cluster = &cluster
	}
	change.Answer.Existing = len(change.Settings) == 0
	return change, nil
}

// checkQuarantined keeps a setting from putting a restored or recovered cluster back to work. Reopening it asks more of
// the operator.
func checkQuarantined(v job.View, before, after settings.Settings) *refuse.Refusal {
	opens := !before.AdmissionEnabled && after.AdmissionEnabled
	resumes := before.DispatchPaused && !after.DispatchPaused
	if !v.Cluster().Quarantined || !opens && !resumes {
		return nil
	}
	return refuse.With(refuse.CodeQuarantined,
		"admission stays closed and dispatch paused: the cluster was restored or recovered and has not been reopened",
		"make sure that every master of the older incarnation is stopped and that every backend was restarted"+
			" after that, then reopen the cluster")
}

// told moves the webhook's place in the log.
func told(v job.View, p job.Position, c job.Told) (job.Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if c.Event > p.Index {
		return job.Change{}, refuse.Invalid("event %d has not happened: the log is at %d", c.Event, p.Index)
	}
	if c.Event <= cluster.Told {
		return job.Change{Answer: job.Answer{Existing: true}}, nil
	}
	cluster.Told = c.Event
	return job.Change{Cluster: &cluster}, nil
}
