package app

import (
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// A node judges itself by its own metrics, as the alert rules do. It tells the other masters, so that an operator may ask any.

// Codes of warnings about a node.
const (
	warnDisk       members.WarningCode = "DISK"
	warnLog        members.WarningCode = "LOG"
	warnDispatcher members.WarningCode = "DISPATCHER"
	warnReload     members.WarningCode = "RELOAD"
)

const longLog = 100_000 // entries since the newest Raft snapshot

// lookAtSelf keeps what is wrong with this node for selfReport.
func (a *App) lookAtSelf() {
	own := a.ownMetrics()
	out := []members.Warning{}
	warn := func(c alert.Condition, code members.WarningCode, next remedy.Step, format string, args ...any) {
		w := members.NewWarning(c, code, next, "%s: %s", a.cfg.NodeID, fmt.Sprintf(format, args...))
		w.Member = a.cfg.NodeID
		out = append(out, w)
	}
	for _, file := range []struct{ metric, what string }{
		{"tls_reload_success", "a file of tls.*"}, {"tokens_file_reload_success", "the file of http.tokens_file"}, {"config_last_reload_successful", "the configuration"},
	} {
		if ok, known := own[file.metric]; known && ok == 0 {
			warn(alert.ReloadFailed, warnReload, remedy.Run("correct it before a restart", remedy.Lancemaster("config", "check")), "%s was changed and cannot be used; the one before still counts", file.what)
		}
	}
	if source := a.certs.source; source != nil {
		if life := source.Life(); life.Soon(a.clock()) {
			c, next := api.CertificateVerdict(life, life.Urgent(a.clock()))
			warn(c, api.WarnCertificate, next, "its certificate %s", life.Ends())
		}
	}
	if size := own["data_filesystem_size_bytes"]; size > 0 {
		if free := own["data_filesystem_avail_bytes"] / size; free < alert.LittleDisk {
			c := alert.DiskNearlyFull
			if free < alert.NoDisk {
				c = alert.DiskFull
			}
			warn(c, warnDisk, remedy.Do("free space, or make the file system larger"), "only %.0f%% of the disk with its data directory is free, %.1f GB",
				100*free, own["data_filesystem_avail_bytes"]/1e9)
		}
	}
	if entries := own["raft_last_log_index"] - own["raft_snapshot_index"]; entries > longLog {
		warn(alert.Minor, warnLog, remedy.Do("its log says why; it needs free disk space"), "it has made no Raft snapshot for %.0f entries", entries)
	}
	var interval time.Duration
	a.machine.Read(func(l *job.Live) { interval = l.Settings().DispatchInterval })
	if idle := own["dispatch_last_round_age_seconds"]; idle > max(alert.LongestRound, 2*interval).Seconds() {
		step := remedy.Run("see its log, and let another master lead", remedy.Lancemaster("cluster", "transfer-leader"))
		warn(alert.DispatcherStuck, warnDispatcher, step, "its dispatcher has not moved for %.0f s, so no job is sent", idle)
	}
	a.warnings.Store(&out)
}

// ownMetrics are the node's gauges without their prefix; of those with labels, the least.
func (a *App) ownMetrics() map[string]float64 {
	out := map[string]float64{}
	families, err := a.registry.Gather()
	if err != nil {
		a.log.Warn("this node's metrics cannot be read whole", "error", err.Error())
	}
	const prefix = "lancemaster_"
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			if g := m.GetGauge(); g != nil && len(name) > len(prefix) {
				if least, known := out[name[len(prefix):]]; !known || g.GetValue() < least {
					out[name[len(prefix):]] = g.GetValue()
				}
			}
		}
	}
	return out
}
