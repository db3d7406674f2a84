package keyring

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/test/await"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
)

const life = 15 * time.Minute

// leader vends keys to a ring without a server, in virtual time.
type leader struct {
	ring *Ring

	mu                     sync.Mutex
	err                    error
	keys, failed, refusals int
}

func keyOf(n int) storage.Options {
	key := storage.Options{storage.S3KeyID: fmt.Sprint("id-", n), storage.S3Secret: fmt.Sprint("secret-", n), storage.S3Endpoint: "theirs"}
	key.SetExpiry(time.Now().Add(life))
	return key
}

func (l *leader) locked(work func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	work()
}

func start(t *testing.T) *leader {
	l := &leader{}
	first := keyOf(0)
	first[storage.S3Endpoint] = "first"
	l.ring = newRing(Config{
		Options: first,
		Renew: func(context.Context) (key storage.Options, err error) {
			l.locked(func() {
				if err = l.err; err == nil {
					l.keys++
					key = keyOf(l.keys)
				}
			})
			return key, err
		},
		Failed:  func(error) { l.locked(func() { l.failed++ }) },
		Refused: func(error) { l.locked(func() { l.refusals++ }) },
	})
	go l.ring.keepRenewing(t.Context())
	return l
}

// waits reports whether a call returns only once time has passed. It may go on waiting.
func waits(call func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		call()
	}()
	synctest.Wait()
	select {
	case <-done:
		return false
	default:
		return true
	}
}

func TestAKeyIsRenewedAtHalfOfItsLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t)
		await.Pass(2*life + time.Second)
		options, err := l.ring.Current(t.Context())
		if err != nil || options[storage.S3KeyID] != "id-4" || options[storage.S3Endpoint] != "first" || len(l.ring.secrets) != 10 {
			t.Errorf("got %v, and the secrets %v: %v", options, l.ring.secrets, err)
		}
	})
}

func TestAJobWaitsOutAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t)
		l.locked(func() { l.err = errors.New("the catalog is away") })
		current := func() { _, _ = l.ring.Current(t.Context()) }
		lasting := func() { _ = l.ring.AwaitLasting(t.Context()) }
		await.Pass(life * 2 / 3)
		if waits(current) || waits(lasting) || l.ring.Lack() != nil {
			t.Error("the job waits although its key is good")
		}
		await.Pass(life / 6)
		if waits(current) || !waits(lasting) {
			t.Error("near the end of its key, a job must go on, but begin no commit")
		}
		await.Pass(10 * life)
		if !waits(current) || l.ring.Lack() == nil {
			t.Error("the job got a key that has expired")
		}
		l.locked(func() { l.err = nil })
		await.Pass(longestPause + time.Second)
		if waits(lasting) || l.failed != 1 || l.refusals != 0 {
			t.Errorf("after the outage, %d failures and %d refusals were told", l.failed, l.refusals)
		}
	})
}

func TestARefusalCountsOnceTheKeyHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t)
		l.locked(func() { l.err = &RefusedError{Cause: "denied"} })
		for _, step := range []struct {
			after    time.Duration
			refusals int
		}{{life - time.Second, 0}, {longestPause, 1}, {life, 1}} {
			await.Pass(step.after)
			l.locked(func() {
				if l.refusals != step.refusals {
					t.Errorf("%d refusals were told, want %d", l.refusals, step.refusals)
				}
			})
		}
	})
}

func TestOnlyTheJobsProcessGetsTheKey(t *testing.T) {
	r, err := Open(t.Context(), Config{Options: keyOf(0)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	given := r.ForProcess()
	if text := fmt.Sprint(given); strings.Contains(text, "secret-0") || given[storage.S3Secret] == "" {
		t.Errorf("the process begins with %s", text)
	}
	for token, served := range map[string]bool{"": false, "guess": false, given[optionToken]: true} {
		request, answer := httptest.NewRequestWithContext(t.Context(), http.MethodPost, given[optionURL], nil), httptest.NewRecorder()
		request.Header.Set("Authorization", token)
		r.server.ServeHTTP(answer, request)
		if strings.Contains(answer.Body.String(), "secret-0") != served {
			t.Errorf("with the token %q: %d %s", token, answer.Code, answer.Body)
		}
	}
}
