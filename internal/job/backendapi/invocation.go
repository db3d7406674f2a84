// Package backendapi has the calls of a master to a backend, and their answers, independent of Thrift.
package backendapi

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/expiry"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Invocation is the one dispatch of a job in full, as it goes to a backend. It carries secrets. They live in memory
// between preparing and sending, and printing or encoding the value never shows them.
type Invocation struct {
	Record            *job.Record // the job, as it was before this dispatch
	DispatchRevision  job.Revision
	InvocationID      string
	ProcessEpoch      int64
	DeadlineAt        times.Millis
	StorageOptions    map[string]string
	Secret            string          // 32 hexadecimal digits
	Spared            job.Spared      // by a CLEANUP; a VERIFY and a REPAIR have only Versions
	Mark              *job.AuthorMark // nil: the job leaves none
	Others            Others
	Recalls           *Recalls // nil: nothing is known, or the job changes no index
	AsksForPermits    bool     // also if the job has no mandate
	AcceptsClientBugs bool     // the table's rule does
	Where             redaction.Filter
}

// String names the invocation without its secrets.
func (i Invocation) String() string {
	return fmt.Sprintf("invocation(%s)", i.InvocationID)
}

// Format keeps every verb, %+v and %#v among them, from reaching the fields.
func (i Invocation) Format(s fmt.State, _ rune) { _, _ = fmt.Fprint(s, i.String()) }

// LogValue keeps slog from reaching the fields.
func (i Invocation) LogValue() slog.Value { return slog.StringValue(i.String()) }

// MarshalText keeps encoders from reaching the fields, slog's JSON of a list among
// them.
func (i Invocation) MarshalText() ([]byte, error) { return []byte(i.String()), nil }

// Reply is a backend's complete answer to an invocation.
type Reply struct {
	Status   int32 // the status number as sent
	Messages []string
}

// HeartbeatRequest is what the leader tells a backend. It carries the shared
// token, which no way of printing the value shows.
type HeartbeatRequest struct {
	Backend    job.BackendID
	ClusterID  int32
	Epoch      int64  // incarnation << 40 | term
	ReportHost string // where this master's report service listens
	ReportPort int32
	Token      string
	Cancelled  []string // ids of invocations that a worker is to stop
	Abandoned  []string // those of them whose jobs were cancelled
}

// String names the heartbeat without its token.
func (h HeartbeatRequest) String() string {
	return fmt.Sprintf("heartbeat(backend %d, epoch %d)", h.Backend, h.Epoch)
}

// Format keeps every verb from reaching the token.
func (h HeartbeatRequest) Format(s fmt.State, _ rune) { _, _ = fmt.Fprint(s, h.String()) }

// LogValue keeps slog from reaching the token.
func (h HeartbeatRequest) LogValue() slog.Value { return slog.StringValue(h.String()) }

// MarshalText keeps encoders from reaching the token.
func (h HeartbeatRequest) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// HeartbeatReply is a backend's answer.
type HeartbeatReply struct {
	Status       int32
	Messages     []string
	ProcessEpoch int64  // be_start_time; 0 when the backend sent none
	RemoteAddr   string // the resolved IP:port that answered
	BePort       int32
	Version      string
	Certificate  expiry.Life // zero without TLS
	Worker       *WorkerInfo // nil: it is none of our workers
}

// WorkerInfo is what a worker says of itself.
type WorkerInfo struct {
	IndexTypes []indextype.Type `json:"index_types"`
	Mutations  []string         `json:"mutations,omitzero" doc:"what it does to tables"`
	Slots      int32            `json:"slots" doc:"how many builds it runs at once"`
	ShortSlots int32            `json:"short_slots,omitzero" doc:"how many other jobs it runs beside them; missing: all jobs share the slots"`
	Engine     string           `json:"engine"`
	JobMemory  int64            `json:"job_memory_bytes,omitzero" doc:"how much memory a job may use; missing: it is not limited"`
	LocalFiles bool             `json:"local_files" doc:"whether it sees the master's files"`
	Protocol   int32            `json:"protocol,omitzero" doc:"rises when workers learn something that jobs depend on"`
	Jobs       []Progress       `json:"jobs"`
}

// Runs reports whether the worker builds with an engine. One may have several, as in "pylance VERSION, ray".
func (w *WorkerInfo) Runs(engine string) bool {
	return slices.Contains(strings.Fields(w.Engine), engine)
}

// Has reports whether the worker has accepted an invocation and not yet reported it.
func (w *WorkerInfo) Has(invocation string) bool {
	return slices.ContainsFunc(w.Jobs, func(p Progress) bool { return p.InvocationID == invocation })
}

// Progress is how far a worker is with a job.
type Progress struct {
	InvocationID string         `json:"-"`
	Stage        string         `json:"stage"`
	Done         int64          `json:"done,omitzero"`
	Total        int64          `json:"total,omitzero" doc:"missing: not known"`
	Unit         string         `json:"unit,omitzero"`
	Memory       int64          `json:"memory_bytes,omitzero"`
	Left         times.Duration `json:"left,omitzero" doc:"the time until the stage ends at its present pace"`
}
