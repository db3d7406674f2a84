// Package settings is the table of the replicated settings, with their defaults and bounds.
package settings

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Settings are the replicated settings in force, parsed.
type Settings struct {
	AdmissionEnabled           bool
	AnyAddress                 bool
	NullableColumnsAllowed     bool
	MaxUnresolvedPerTable      int
	MaxUnresolvedPerCatalog    int
	MaxUnresolvedGlobal        int
	MaxNumPartitions           int32
	MaxNumSubVectors           int32
	DispatchInterval           time.Duration
	ExecuteDeadline            time.Duration
	MaxExecuteDeadline         time.Duration
	MaxPerRound                int
	MaxInflightPerBackend      int
	DispatchPaused             bool
	SendWindow                 time.Duration
	RPCTimeout                 time.Duration
	HeartbeatInterval          time.Duration
	RefreshRetryInterval       time.Duration
	RetentionKeep              time.Duration
	LostAfter                  time.Duration
	MaxAttempts                int32
	RetentionInterval          time.Duration
	LocalDatasetsAllowed       bool
	LeaderChangeUnknown        bool // leader_change.running = unknown
	UnauthenticatedTermination bool
	UpkeepNotices              bool
	UpkeepInterval             time.Duration
	UpkeepPaused               bool
	UpkeepRequests             int    // a second
	WebhookURL                 string // itself, or a reference to it; empty: there is no webhook
	WebhookSecret              string // a reference
	WebhookEvents              string // separated by commas, sorted
}

// MaxSendWindow bounds dispatch.send_window. It is fixed because other rules
// (the inherited job's wait, the force release's) count on it.
const MaxSendWindow = 10 * time.Second

// Value is one setting's name and value in canonical spelling.
type Value struct {
	Name  string `cbor:"1,keyasint" json:"name"`
	Value string `cbor:"2,keyasint" json:"value"`
}

// MaxAttempts bounds job.max_attempts, and the attempts that are kept of a job beside one that settles.
const MaxAttempts = 20

// New parses settings over the defaults.
func New(values []Value) (Settings, *refuse.Refusal) {
	var s Settings
	for _, d := range defs {
		d.assign(&s, d.Default)
	}
	for _, v := range values {
		if refusal := Set(&s, v); refusal != nil {
			return s, refusal
		}
	}
	return s, nil
}

// Values returns every setting in canonical spelling, sorted by name.
func (s Settings) Values() []Value {
	values := make([]Value, len(defs))
	for i, d := range defs {
		values[i] = Value{Name: d.Name, Value: d.get(s)}
	}
	return values
}

// Get returns a setting in canonical spelling, or nothing if there is none of that name.
func (s Settings) Get(name string) string {
	if d, ok := find(name); ok {
		return d.get(s)
	}
	return ""
}

// Set changes a setting.
func Set(s *Settings, v Value) *refuse.Refusal {
	_, refusal := SetAt(s, math.MaxInt32, v)
	return refusal
}

// SetAt changes a setting that a feature level knows, and returns its value in canonical spelling.
func SetAt(s *Settings, level int32, v Value) (string, *refuse.Refusal) {
	canonical, refusal := Check(v.Name, v.Value)
	if refusal != nil {
		return "", refusal
	}
	d, _ := find(v.Name)
	if d.Level > level {
		return "", refuse.AboveLevel("setting "+d.Name, d.Level, level)
	}
	d.assign(s, canonical)
	return canonical, nil
}

// Validate refuses values that contradict each other, or that a feature level does not know.
func (s Settings) Validate(level int32) *refuse.Refusal {
	return cmp.Or(checkTogether(s), checkEvents(level, s))
}

// checkTogether holds the constraints between settings.
func checkTogether(s Settings) *refuse.Refusal {
	if s.ExecuteDeadline > s.MaxExecuteDeadline {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("dispatch.execute_deadline, %s, is above dispatch.max_execute_deadline, %s",
			times.FormatDuration(s.ExecuteDeadline), times.FormatDuration(s.MaxExecuteDeadline)),
			"lower the one or raise the other, in one change")
	}
	return nil
}
