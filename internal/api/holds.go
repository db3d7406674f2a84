package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (s *Server) registerHolds() {
	repeat := remedy.Do("send it again, with the same id")
	register(s, operation{id: "list-holds", method: http.MethodGet, path: "/holds", role: authz.RoleRead, access: reads,
		summary: "List the holds that were taken through this API"}, s.listHolds)
	register(s, operation{id: "take-hold", method: http.MethodPost, path: "/holds", role: authz.RoleOperate, access: writes,
		summary: "Hold tables for a batch job, which may start once the hold is granted", lost: repeat}, s.takeHold)
	register(s, operation{id: "renew-hold", method: http.MethodPost, path: "/holds/{id}/renew", role: authz.RoleOperate, access: reads,
		summary: "Give a hold a new term, and say whether it is granted"}, s.renewHold)
	register(s, operation{id: "release-hold", method: http.MethodDelete, path: "/holds/{id}", role: authz.RoleOperate, access: writes,
		summary: "End a hold, if it still stands", lost: repeat}, s.releaseHold)
}

// NewHold asks for a hold.
type NewHold struct {
	ID     string   `json:"id,omitzero" doc:"makes the call repeatable, and adds tables to a hold that stands; default: a random one"`
	Holder string   `json:"holder,omitzero" doc:"one line for people, without secrets; default: the caller's name"`
	Tables []string `json:"tables" maxItems:"256" doc:"names, catalogs, addresses of tables or folders, and patterns; they need not exist yet"`
}

// HoldState is a hold in the journal.
type HoldState struct {
	report.TableHold
	Granted  bool           `json:"granted" doc:"no job that could harm the holder can commit any more"`
	WaitsFor string         `json:"waits_for,omitzero" doc:"why it is not granted yet"`
	Term     times.Duration `json:"term" doc:"how long it stands without a renewal"`
	Missing  []string       `json:"missing,omitzero" doc:"when it is taken: those of the tables at which there is none yet"`
}

// Holds are those in the journal, the oldest first.
type Holds struct {
	Holds []HoldState `json:"holds"`
}

// NewHoldID returns a random one.
func NewHoldID() string { return strings.ToLower(rand.Text()[:12]) }

func (s *Server) holdState(l hold.Hold) HoldState {
	now := s.cfg.Now()
	state := HoldState{TableHold: report.HoldOf(l, now), Term: times.Duration(hold.Term)}
	s.cfg.State.Read(func(live *job.Live) { state.WaitsFor = live.GrantAwaits(l, times.MillisOf(now)) })
	state.Granted = state.WaitsFor == ""
	return state
}

func (s *Server) listHolds(context.Context, *struct{}) (Holds, error) {
	var all hold.List
	s.cfg.State.Read(func(l *job.Live) { all = l.Cluster().Holds })
	out := Holds{Holds: []HoldState{}}
	for _, l := range all {
		out.Holds = append(out.Holds, s.holdState(l))
	}
	return out, nil
}

func (s *Server) takeHold(ctx context.Context, in *struct{ Body NewHold }) (HoldState, error) {
	take := job.TakeHold{Hold: cmp.Or(in.Body.ID, NewHoldID()), Holder: cmp.Or(in.Body.Holder, actor(ctx))}
	var missing []string
	for _, name := range in.Body.Tables {
		scopes, exists, err := s.cfg.Scopes(ctx, name)
		if err != nil {
			return HoldState{}, admission.DatasetRefusal(err)
		}
		take.Scopes = append(take.Scopes, scopes...)
		if !exists {
			missing = append(missing, scopes[0].Name)
		}
	}
	if refusal := (hold.Hold{ID: take.Hold, Holder: take.Holder, Scopes: take.Scopes}).Check(); refusal != nil {
		return HoldState{}, refusal
	}
	take.Header = s.header(ctx)
	if _, err := s.cfg.Journal.Propose(ctx, take); err != nil {
		return HoldState{}, err
	}
	l, stands, err := s.cfg.Holds.Renew(take.Hold)
	if err != nil || !stands { // the leader has changed, or an earlier hold with this id is just ending
		return HoldState{}, problem(refuse.CodeUnavailable, "the hold was not confirmed", "send it again, with the same id")
	}
	state := s.holdState(l)
	state.Missing = missing
	return state, nil
}

type holdID struct {
	ID string `path:"id" maxLength:"64"`
}

func (s *Server) renewHold(_ context.Context, in *holdID) (HoldState, error) {
	l, stands, err := s.cfg.Holds.Renew(in.ID)
	if err != nil {
		return HoldState{}, err
	}
	if !stands {
		return HoldState{}, problem(refuse.CodeNotFound, fmt.Sprintf("there is no hold %s: it has ended, or was never taken", safetext.ShortQuote(in.ID)), "take it again")
	}
	return s.holdState(l), nil
}

func (s *Server) releaseHold(ctx context.Context, in *holdID) (done, error) {
	return done{true}, s.cfg.Holds.Release(ctx, s.header(ctx), in.ID)
}

// addHolds says which holds a job waits for.
func (s *Server) addHolds(j *Job) {
	var held hold.List
	s.cfg.State.Read(func(l *job.Live) { held = l.HoldsAgainst(&j.Record) })
	if s.cfg.HoldFiles != nil && j.Waiting() && j.WaitsForHolds() {
		held = held.With(s.cfg.HoldFiles(j.ID))
	}
	j.Why = held.Why().Or(j.Why)
	for _, l := range held {
		j.Holds = append(j.Holds, l.ID)
	}
}

// warnOfHolds names the oldest hold, if that has lasted long.
func warnOfHolds(holds []report.TableHold, warn warner) {
	if len(holds) > 0 && time.Duration(holds[0].Age) > hold.Long {
		warn(alert.HoldLasts, WarnHoldLasts, remedy.Do("see whether that job hangs, and stop it if it does"),
			"no compaction or cleanup is done for %s: held %s", report.FirstNames(holds[0].Tables), holds[0].Text())
	}
}
