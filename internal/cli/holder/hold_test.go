package holder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/test/await"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
)

// record keeps what happens to a hold.
type record struct {
	mu    sync.Mutex
	lines []string
}

func (r *record) add(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

func (r *record) count(part string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Count(strings.Join(r.lines, "\n"), part)
}

// timed is a lease that is granted from some time on, and whose store is down for a while.
type timed struct {
	*record
	name              string
	granted, down, up time.Time
}

func (l timed) Renew(context.Context, bool) (string, error) {
	l.add("renew %s", l.name)
	switch now := time.Now(); {
	case now.After(l.down) && now.Before(l.up):
		return "", errors.New("the store is down")
	case now.Before(l.granted):
		return "a worker is committing", nil
	}
	return "", nil
}

func (l timed) Release(context.Context) error {
	l.add("release %s", l.name)
	return nil
}

func TestTheWaitForTheGrantIsBoundedAndKeepsEarlierLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &record{}
		h := &Hold{Leases: []Lease{timed{record: r, name: "master"}, timed{record: r, name: "files", granted: time.Now().Add(time.Hour)}}, Timeout: time.Minute, Note: r.add}
		began := time.Now()

		err := h.Take(t.Context())
		h.Release(t.Context())

		failure, _ := errors.AsType[*exit.Error](err)
		if failure == nil || failure.Status != exit.TimedOut || !strings.Contains(err.Error(), "a worker is committing") || time.Since(began) > 66*time.Second {
			t.Errorf("after %s it ends with %v", time.Since(began), err)
		}
		if r.count("renew master") < 12 || r.count("waiting for the hold") != 1 || !slices.Equal(r.lines[len(r.lines)-2:], []string{"release files", "release master"}) {
			t.Errorf("it has done %q", r.lines)
		}
	})
}

func TestRenewalsThatFailAreToldAndTriedAgain(t *testing.T) {
	for outage, warnings := range map[time.Duration]int{15 * time.Second: 0, 100 * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			r := &record{}
			down := time.Now().Add(time.Minute)
			h := &Hold{Leases: []Lease{timed{record: r, down: down, up: down.Add(outage)}}, Timeout: time.Minute, Note: r.add}
			if err := h.Take(t.Context()); err != nil {
				t.Fatal(err)
			}

			await.Pass(5 * time.Minute)
			h.Release(t.Context())

			if r.count("the store is down") != warnings || r.count("is renewed, but may have ended") != min(warnings, 1) || r.count("renew ") < 60 {
				t.Errorf("after an outage of %s it has done %q", outage, r.lines)
			}
		})
	}
}

// witnessed is a lease under which a commit lands at some time.
type witnessed struct {
	timed
	commit time.Time
	ended  *time.Time // when somebody else ends it
}

func (l witnessed) Renew(ctx context.Context, grant bool) (string, error) {
	if !l.ended.IsZero() && time.Now().After(*l.ended) {
		*l.ended = time.Time{}
		return "", errEnded
	}
	return l.timed.Renew(ctx, grant)
}

func (l witnessed) landed(ctx context.Context, in gaps) ([]string, error) {
	if _, err := l.Renew(ctx, false); err != nil || !in.contain(l.commit) {
		return nil, err
	}
	return []string{"version 9"}, nil
}

func TestTheVerdictOnAHoldThatHasLapsed(t *testing.T) {
	for name, c := range map[string]struct {
		down, up, ended, commit int // in seconds; the job takes 302
		status                  int
	}{
		"an outage within the term":      {down: 60, up: 75, commit: 70},
		"a commit before the gap":        {down: 60, up: 160, commit: 70},
		"one after it":                   {down: 60, up: 160, commit: 200},
		"one in it":                      {down: 60, up: 160, commit: 120, status: exit.HoldBroken},
		"a gap up to the end of the job": {down: 60, up: 301, commit: 290, status: exit.HoldBroken},
		"a store that stays down":        {down: 60, up: 1000, status: exit.Unknown},
		"a hold that a master has ended": {ended: 61, commit: 63, status: exit.HoldBroken},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &record{}
			at := func(seconds int) time.Time { return time.Now().Add(time.Duration(seconds) * time.Second) }
			l := witnessed{timed{record: r, down: at(c.down), up: at(c.up)}, at(c.commit), new(time.Time)}
			if c.ended > 0 {
				*l.ended = at(c.ended)
			}
			h := &Hold{Leases: []Lease{l}, Timeout: time.Minute, Note: r.add}
			if err := h.Take(t.Context()); err != nil {
				t.Fatal(err)
			}

			await.Pass(302 * time.Second)
			verdict := cmp.Or(h.Verdict(t.Context()), &exit.Error{})

			if verdict.Status != c.status || strings.Contains(verdict.Error(), "version 9") != (c.status == exit.HoldBroken) {
				t.Errorf("%s: the verdict is %d, %v", name, verdict.Status, verdict)
			}
		})
	}
}
