package explain

import (
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

// State reads what has been applied on this node.
type State interface {
	Read(show func(*job.Live))
	// Settings returns for each setting the change that set it.
	Settings() ([]job.SettingChange, error)
	// History returns what is kept of a job's events, oldest first, and how many are not.
	History(id job.ID) ([]job.Event, int64, error)
}

// Dispatcher tells what the leader's dispatcher remembers of a job.
type Dispatcher interface {
	Explain(rec *job.Record) (dispatch.Explanation, bool)
}

// Liveness tells what the heartbeats of the present term know of a backend.
type Liveness interface {
	Status(id job.BackendID) (backends.Status, bool)
}

// Config is what an Explainer needs, all of it.
type Config struct {
	State      State
	Dispatcher Dispatcher
	Liveness   Liveness
	Members    func() int // of the Raft configuration
	// ReleasableIn returns how long it is until an UNKNOWN job can be force released.
	ReleasableIn func(*job.Record) time.Duration
	Now          func() time.Time
}

// Explainer explains jobs. It keeps no state of its own.
type Explainer struct{ cfg Config }

// New returns an Explainer.
func New(cfg Config) *Explainer { return &Explainer{cfg} }

// Explain says why a job is where it is, the most important reason first: what it waits for and, if it has ended, how.
func (e *Explainer) Explain(rec *job.Record) []Reason {
	x := e.look(rec)
	switch rec.State {
	case job.StatePending:
		x.pending()
	case job.StateRunning:
		if rec.Dispatch.Settles {
			x.attempts()
		} else {
			x.running()
		}
	case job.StateUnknown:
		x.unknown()
	case job.StateCommitted, job.StateNotCommitted:
		x.outcome()
		x.known()
	}
	if !rec.Open() && !rec.OwesLateRefresh() {
		x.say(Closed, nothing, "it is finished and locks nothing")
	}
	return x.reasons
}

// explanation is one explanation in the making, and what it is made from.
type explanation struct {
	e        *Explainer
	rec      *job.Record
	now      time.Time
	settings settings.Settings
	// quarantined: the cluster was restored or recovered and not reopened.
	quarantined bool
	catalog     *catalog.Catalog
	backends    []*job.Backend
	holds       hold.List                       // that it waits for
	holders     map[job.BackendID][]*job.Record // the jobs that hold its slots
	memory      dispatch.Explanation
	changes     map[string]job.SettingChange
	reasons     []Reason
}

func (e *Explainer) look(rec *job.Record) *explanation {
	x := &explanation{e: e, rec: rec, now: e.cfg.Now(), holders: map[job.BackendID][]*job.Record{}, changes: map[string]job.SettingChange{}}
	e.cfg.State.Read(func(live *job.Live) {
		x.settings, x.quarantined = live.Settings(), live.Cluster().Quarantined
		x.catalog = live.Catalog(rec.Target.Catalog)
		x.backends = live.Backends()
		x.holds = live.HoldsAgainst(rec)
		for _, r := range live.Jobs() {
			if r.HoldsSlot() {
				x.holders[r.Dispatch.BackendID] = append(x.holders[r.Dispatch.BackendID], r)
			}
		}
	})
	x.memory, _ = e.cfg.Dispatcher.Explain(rec)
	// Who changed a setting is a courtesy: without it the rest is as true.
	if changes, err := e.cfg.State.Settings(); err == nil {
		for _, c := range changes {
			x.changes[c.Name] = c
		}
	}
	return x
}

// nothing is the step of a reason that asks for none.
var nothing remedy.Step

func (x *explanation) say(code Code, next remedy.Step, format string, args ...any) {
	x.reasons = append(x.reasons, Reason{Code: code, Message: fmt.Sprintf(format, args...), Step: next})
}

// detail adds the protocol's terms to the newest reason.
func (x *explanation) detail(format string, args ...any) {
	x.reasons[len(x.reasons)-1].Detail = fmt.Sprintf(format, args...)
}

// runner names who has the job.
func (x *explanation) runner() string {
	if x.rec.Dispatch.Settles {
		return fmt.Sprintf("worker %d", x.rec.Dispatch.BackendID)
	}
	return fmt.Sprintf("backend %d", x.rec.Dispatch.BackendID)
}

// since says who put a setting to its value and when, where anybody did.
func (x *explanation) since(name string) string {
	c, ok := x.changes[name]
	if !ok || c.Old == "" {
		return ""
	}
	return fmt.Sprintf(", since %s by %s", at(c.At), c.Actor)
}

func at(m times.Millis) string { return clock(time.UnixMilli(int64(m))) }

func clock(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// span is a duration as people read it: to the second, or to the millisecond below.
func span(d time.Duration) string {
	if d < 0 {
		d = 0
	}
	if d >= time.Second {
		return times.FormatDuration(d.Round(time.Second))
	}
	return times.FormatDuration(d.Round(time.Millisecond))
}

func address(b *job.Backend) string {
	return net.JoinHostPort(b.Address.Host, strconv.Itoa(int(b.Address.BePort)))
}
