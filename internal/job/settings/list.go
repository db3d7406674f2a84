package settings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// The settings that transitions themselves change.
const (
	AdmissionEnabled = "admission.enabled"
	DispatchPaused   = "dispatch.paused"
)

const (
	maxQuota = 100_000
	// minInterval keeps a mistyped interval from making the master spin.
	minInterval = 100 * time.Millisecond
)

// defs are all settings this build knows, sorted by name.
var defs = []Def{
	flag("admission.any_address", "whether jobs are accepted for tables that are in no catalog",
		func(s *Settings) *bool { return &s.AnyAddress }),
	flag(AdmissionEnabled, "whether new jobs are accepted; jobs that exist are not affected",
		func(s *Settings) *bool { return &s.AdmissionEnabled }),
	number("admission.max_num_partitions", "4096", 1, 1<<20, "upper bound on num_partitions of a vector index",
		func(s *Settings) *int32 { return &s.MaxNumPartitions }),
	number("admission.max_num_sub_vectors", "256", 1, 1<<16, "upper bound on num_sub_vectors of a vector index",
		func(s *Settings) *int32 { return &s.MaxNumSubVectors }),
	number("admission.max_unresolved_global", "256", 1, maxQuota, "quota of unresolved jobs in the cluster; jobs of rules do not count",
		func(s *Settings) *int { return &s.MaxUnresolvedGlobal }),
	number("admission.max_unresolved_per_catalog", "64", 1, maxQuota, "quota of unresolved jobs in one catalog; jobs of rules do not count",
		func(s *Settings) *int { return &s.MaxUnresolvedPerCatalog }),
	number("admission.max_unresolved_per_table", "8", 1, maxQuota, "quota of unresolved jobs on one table",
		func(s *Settings) *int { return &s.MaxUnresolvedPerTable }),
	choice("admission.nullable_columns", "reject", [2]string{"reject", "allow"},
		"whether third-party backends may index nullable columns: reject or allow",
		func(s *Settings) *bool { return &s.NullableColumnsAllowed }),
	period("backend.heartbeat_interval", "5s", 10*time.Minute, "time between two heartbeats to a backend",
		func(s *Settings) *time.Duration { return &s.HeartbeatInterval }),
	period("backend.rpc_timeout", "1m", 10*time.Minute, "timeout of one call to a backend",
		func(s *Settings) *time.Duration { return &s.RPCTimeout }),
	period("dispatch.execute_deadline", "24h", 30*times.Day, "default time limit of a job",
		func(s *Settings) *time.Duration { return &s.ExecuteDeadline }),
	period("dispatch.interval", "10s", time.Hour, "longest time between two dispatch rounds",
		func(s *Settings) *time.Duration { return &s.DispatchInterval }),
	period("dispatch.max_execute_deadline", "24h", 30*times.Day, "the longest time limit that a job may request",
		func(s *Settings) *time.Duration { return &s.MaxExecuteDeadline }),
	number("dispatch.max_inflight_per_backend", "2", 1, 1000, "concurrent jobs on one third-party backend; workers report their own limit",
		func(s *Settings) *int { return &s.MaxInflightPerBackend }),
	number("dispatch.max_per_round", "16", 1, 10_000, "jobs sent in one dispatch.interval to backends other than lancemaster workers",
		func(s *Settings) *int { return &s.MaxPerRound }),
	flag(DispatchPaused, "whether the dispatch of PENDING jobs is paused; stops nothing else",
		func(s *Settings) *bool { return &s.DispatchPaused }),
	period("dispatch.send_window", "2s", MaxSendWindow,
		"a job is not sent if this much time has passed since its dispatch was journaled",
		func(s *Settings) *time.Duration { return &s.SendWindow }),
	number("job.max_attempts", "5", 1, MaxAttempts, "maximum attempts of a job on lancemaster workers",
		func(s *Settings) *int32 { return &s.MaxAttempts }),
	choice("leader_change.running", "keep", [2]string{"keep", "unknown"},
		"whether RUNNING jobs continue after a change of the leader (keep), or end UNKNOWN (unknown)",
		func(s *Settings) *bool { return &s.LeaderChangeUnknown }),
	flag("local_datasets.allowed", "whether file: tables are served; needs one master, and workers that see its files",
		func(s *Settings) *bool { return &s.LocalDatasetsAllowed }),
	period("refresh.retry_interval", "5m", times.Day, "time between a failed refresh and the next attempt",
		func(s *Settings) *time.Duration { return &s.RefreshRetryInterval }),
	flag("reports.unauthenticated_termination", "whether a backend's termination reports are accepted without the job's secret",
		func(s *Settings) *bool { return &s.UnauthenticatedTermination }),
	period("retention.interval", "1h", 7*times.Day, "time between two removals of old jobs",
		func(s *Settings) *time.Duration { return &s.RetentionInterval }),
	period("retention.keep", "168h", 3650*times.Day, "how long a job is kept after it has ended and released its lock and slot",
		func(s *Settings) *time.Duration { return &s.RetentionKeep }),
	flag("upkeep.change_notices", "declares that a change notice follows every write to an object store; quiet tables are then polled daily",
		func(s *Settings) *bool { return &s.UpkeepNotices }).since(9),
	period("upkeep.interval", "10m", times.Day, "least time between two rounds of maintenance on one table",
		func(s *Settings) *time.Duration { return &s.UpkeepInterval }),
	flag("upkeep.paused", "whether maintenance is paused: rules start no jobs, but tables are still polled",
		func(s *Settings) *bool { return &s.UpkeepPaused }),
	number("upkeep.requests_per_second", "50", 1, 10_000, "limit on requests to object stores for finding and polling tables; it applies per 10,000 tables, and stops growing at 100,000",
		func(s *Settings) *int { return &s.UpkeepRequests }),
	words("webhook.events", allEvents, webhookEvents, "the events that the webhook gets: "+strings.Join(webhookEvents, ", ")+"; the default value selects all of them, although it lists only four",
		func(s *Settings) *string { return &s.WebhookEvents }),
	plain("webhook.secret", "the key that signs the webhook's messages, as file:PATH or env:NAME on each master",
		reference, func(s *Settings) *string { return &s.WebhookSecret }),
	plain("webhook.url", "the webhook's URL; give file:PATH or env:NAME if the URL is a secret",
		webAddress, func(s *Settings) *string { return &s.WebhookURL }),
	period("worker.lost_after", "30s", time.Hour, "time that a worker may be silent before its jobs go to others",
		func(s *Settings) *time.Duration { return &s.LostAfter }),
}

// All returns every setting this build knows, sorted by name.
func All() []Def { return slices.Clone(defs) }

// Defaults returns the default of every setting that this build knows, sorted
// by name. What a command journals are those of some levels, see LevelDefaults.
func Defaults() []Value {
	values := make([]Value, len(defs))
	for i, d := range defs {
		values[i] = Value{Name: d.Name, Value: d.Default}
	}
	return values
}

func find(name string) (Def, bool) {
	i, ok := slices.BinarySearchFunc(defs, name, func(d Def, name string) int {
		return strings.Compare(d.Name, name)
	})
	if !ok {
		return Def{}, false
	}
	return defs[i], true
}

// Check returns the canonical spelling of a setting's value.
func Check(name, value string) (string, *refuse.Refusal) {
	d, ok := find(name)
	if !ok {
		return "", refuse.New(refuse.CodeInvalid, fmt.Sprintf("there is no setting %+q", safetext.Clipped(name)), remedy.Run("see their names with", remedy.Lancemaster("settings", "list")))
	}
	return d.check(value)
}
