package holder

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

const (
	// renewTime bounds one renewal, so that a master that hangs leaves time to find the next one.
	renewTime = 2 * hold.Renewal
	// noticeTime bounds a call to a master that the hold can do without.
	noticeTime = 3 * time.Second
)

// Journal is the [Lease] of tables that are named through a master's catalogs.
type Journal struct {
	Master  *client.Client
	Request api.NewHold
	Note    func(format string, args ...any)

	sent, answered, taken, granted bool
	ahead                          time.Duration // how far the master's clock is ahead of ours
}

// Renew implements [Lease]. Once it has said that a hold has ended, it takes that again.
func (j *Journal) Renew(ctx context.Context, grant bool) (waitsFor string, _ error) {
	if !grant || j.granted {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, renewTime)
		defer cancel()
	}
	if j.taken {
		state, err := j.Master.RenewHold(ctx, j.Request.ID)
		if !hasCode(err, refuse.CodeNotFound) {
			j.note(state)
			return state.WaitsFor, err
		}
		j.taken = false
		if j.granted {
			return "", errEnded
		}
	}
	state, err := j.Master.TakeHold(ctx, j.Request)
	j.sent = j.sent || !isRefusal(err)
	j.taken = err == nil
	j.note(state)
	if err == nil && !j.answered {
		j.answered = true
		for _, name := range state.Missing {
			j.Note("note: there is no table %s yet; one that the command creates there is held from the start", name)
		}
	}
	return state.WaitsFor, err
}

func (j *Journal) note(state api.HoldState) {
	if state.Granted && !j.granted {
		j.granted = true
		j.ahead = time.Until(state.Since.Time().Add(time.Duration(state.Age)))
		if state.Age > 0 { // it is cut to seconds
			j.ahead += clockSlack
		}
	}
}

// Release implements [Lease].
func (j *Journal) Release(ctx context.Context) error {
	if !j.sent {
		return nil
	}
	err := j.Master.ReleaseHold(ctx, j.Request.ID)
	if !j.taken { // most likely there is none
		return nil
	}
	return err
}

func hasCode(err error, code refuse.Code) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Code == code
}

// isRefusal reports whether a call has certainly changed nothing.
func isRefusal(err error) bool {
	_, answered := errors.AsType[*api.Problem](err)
	return answered && !hasCode(err, refuse.CodeOutcomeUnknown) && !hasCode(err, refuse.CodeUnavailable)
}

// Notice is the [Lease] that tells the master of a place, if it has one now or later. The lease files bind its workers in any
// case, so only a master that is too old for them fails the hold.
type Notice struct {
	Place Place
	// Session returns a new one, to find the master with.
	Session func() *local.Session
	Request api.NewHold // without its tables
	Note    func(format string, args ...any)

	journal *Journal // nil while no master is known
	found   bool     // one ever was
	warned  bool
}

// Renew implements [Lease].
func (n *Notice) Renew(ctx context.Context, grant bool) (waitsFor string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, noticeTime)
	defer cancel()
	var err error
	if n.journal == nil {
		err = n.findMaster(ctx)
	}
	if n.journal != nil {
		waitsFor, err = n.journal.Renew(ctx, grant)
	}
	if errors.Is(err, errEnded) { // no gap, since the files have held
		waitsFor, err = n.journal.Renew(ctx, grant)
	}
	if err == nil {
		return waitsFor, nil
	}
	if grant && !n.warned {
		n.Note("note: the master of %s was not told of the hold, whose lease files bind its workers all the same: %v", n.Place, err)
		n.warned = true
	}
	if n.journal != nil { // it may come back at another address
		n.journal.Master.Close()
		n.journal = nil
	}
	return "", nil
}

func (n *Notice) findMaster(ctx context.Context) error {
	s := n.Session()
	s.Folder = n.Place.Folder
	found, err := s.FindRunningMaster(ctx)
	if !found {
		return err
	}
	n.found = true
	request := n.Request
	request.Tables = []string{strings.TrimSuffix(string(s.Folder)+"/"+n.Place.Pattern, "/")}
	n.journal = &Journal{Master: s.Master, Request: request, Note: func(string, ...any) {}} // the files are what holds
	return nil
}

// Release implements [Lease].
func (n *Notice) Release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, noticeTime)
	defer cancel()
	if n.journal == nil && n.found {
		_ = n.findMaster(ctx) // the last renewal has failed
	}
	if n.journal != nil {
		_ = n.journal.Master.ReleaseHold(ctx, n.Request.ID) // a master that has stopped ends it after its next start
		n.journal.Master.Close()
	}
	return nil
}
