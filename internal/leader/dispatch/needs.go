package dispatch

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// needs is all that decides which backends can do a job. Jobs with equal needs share one search for a backend.
type needs struct {
	short    bool
	local    bool // the table is in the master's file system
	worker   bool // only a lancemaster worker will do
	writes   bool
	nullable bool
	memory   int64          // that was too little
	mutation string         // that a worker must announce; empty: all do it
	index    indextype.Type // to build; empty: none
	engine   string
}

func needsOf(rec *job.Record) needs {
	spec := &rec.Spec
	n := needs{
		short: rec.Short(), local: uri.Scheme(rec.Target.Locator) == "file",
		worker: rec.OnlySettles() || len(spec.Inherited()) > 0, nullable: rec.Snapshot.Nullable(), writes: !spec.Mutation.Def().ReadOnly,
	}
	if spec.Mutation.Upkeep() {
		n.mutation = spec.Mutation.String()
	}
	if rec.Settling != "" {
		return n
	}
	n.memory = rec.Memory
	n.worker = n.worker || spec.Goal.Binding() || spec.Extended || spec.GuardsKeys
	if spec.Mutation.Builds() {
		n.index, n.engine = spec.IndexType, spec.Engine
	}
	return n
}

// TooSmall reports whether the job has already failed with as much memory as a worker has.
func TooSmall(w *backendapi.WorkerInfo, rec *job.Record) bool {
	return w != nil && rec.Settling == "" && atMost(w, rec.Memory)
}

func asksForPermits(w *backendapi.WorkerInfo, rec *job.Record) bool {
	return w != nil && (rec.NeedsPermits() || rec.WaitsForHolds())
}

func atMost(w *backendapi.WorkerInfo, memory int64) bool {
	return w.JobMemory > 0 && w.JobMemory <= memory
}

// Unable says why a backend cannot do a job; empty when it can. w is what a worker says of itself; others only say that
// they live. alone: there is no other backend.
func Unable(w *backendapi.WorkerInfo, rec *job.Record, settings settings.Settings, alone bool) string {
	n := needsOf(rec)
	return n.unmet(w, settings.NullableColumnsAllowed, alone)
}

const unseen = "does not see this master's files"

// unmet is Unable. nullable: backends that are no workers take nullable columns.
func (n *needs) unmet(w *backendapi.WorkerInfo, nullable, alone bool) string {
	switch {
	case w == nil:
		return n.unmetPlain(nullable, alone)
	case atMost(w, n.memory):
		return fmt.Sprintf("has too little memory: the job needs more than %d MiB", n.memory>>20)
	case n.local && !w.LocalFiles:
		return unseen
	case n.writes && !mayWrite(w):
		return fmt.Sprintf("has %s, with which it only checks indexes; run it from this release, with pylance %s", w.Engine, readers.Pylance)
	case n.beyondCleanup(w):
		return "only cleans up"
	case n.mutation != "" && !slices.Contains(w.Mutations, n.mutation):
		return "is too old to do " + n.mutation
	case n.engine != "" && !w.Runs(n.engine):
		return "does not build with " + n.engine
	case n.index != "" && !slices.Contains(w.IndexTypes, n.index):
		return "builds no " + string(n.index)
	}
	return ""
}

// beyondCleanup keeps builds and drops, which no worker has to announce, from one that announces nothing but cleanups.
func (n *needs) beyondCleanup(w *backendapi.WorkerInfo) bool {
	return n.mutation == "" && slices.Equal(w.Mutations, []string{mutation.Cleanup.String()})
}

// mayWrite reports whether a worker offers more than checks. One without the pylance of its own release does not.
func mayWrite(w *backendapi.WorkerInfo) bool {
	return len(w.Mutations) == 0 || slices.ContainsFunc(w.Mutations, func(name string) bool {
		kind, _ := mutation.Parse(name)
		return !kind.Def().ReadOnly
	})
}

// unmetPlain is unmet for a backend that is no lancemaster worker.
func (n *needs) unmetPlain(nullable, alone bool) string {
	switch {
	case n.worker:
		return "is no lancemaster worker, and the job needs one"
	case n.index != "" && n.index.Announced():
		return "does not say that it builds " + string(n.index)
	case n.local && !alone:
		return unseen
	case n.nullable && !nullable:
		return "takes no nullable columns, by the setting admission.nullable_columns"
	case n.engine != "":
		return "does not build with " + n.engine
	}
	return ""
}
