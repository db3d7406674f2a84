// Package keyring keeps the vended key of one job valid, and hands it to the job's process.
//
// Lance renews a key by itself if it has a namespace to ask. So a ring serves one on the loopback address, for that job alone.
// While there is no valid key it holds back its answer: Lance then waits in the middle of its work, and loses none.
package keyring

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// A key is renewed when half of its time is left. After a failure that goes on, within these pauses.
const (
	shortestPause = 250 * time.Millisecond
	longestPause  = 5 * time.Second
)

// RefusedError says that a job gets no new key, however often it asks.
type RefusedError struct{ Cause, Action string }

func (e *RefusedError) Error() string { return "its key has expired, and was not renewed: " + e.Cause }

// Config is what a ring needs.
type Config struct {
	Options storage.Options // of the job, with its first key
	// Renew asks for a new key once. Any error but a *RefusedError may pass.
	Renew func(context.Context) (storage.Options, error)
	// Failed is told the first error after each key.
	Failed func(error)
	// Refused is called if the key has expired, and a new one is refused. The ring then gives up.
	Refused func(error)
}

// Ring has the key of one job.
type Ring struct {
	cfg     Config
	server  *server
	end     context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	key     storage.Options
	life    time.Duration // that the key had left when it came
	renewed chan struct{} // closed when key is replaced
	failure error         // of the last renewal
	secrets []string      // of all keys so far
}

// Open starts to renew and to serve the key. The caller closes the ring.
func Open(ctx context.Context, cfg Config) (*Ring, error) {
	r := newRing(cfg)
	ctx, r.end = context.WithCancel(ctx)
	var err error
	if r.server, err = listen(ctx, r); err != nil {
		r.end()
		return nil, err
	}
	r.running.Go(r.server.serve)
	r.running.Go(func() { r.keepRenewing(ctx) })
	return r, nil
}

func newRing(cfg Config) *Ring {
	r := &Ring{cfg: cfg, renewed: make(chan struct{})}
	r.put(cfg.Options.Key())
	return r
}

// Close ends the renewals and the server.
func (r *Ring) Close() {
	r.end()
	r.server.close()
	r.running.Wait()
}

func (r *Ring) put(key storage.Options) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.key = key
	r.life = r.left()
	r.failure = nil
	for name, value := range key {
		if name != storage.Expiry && !slices.Contains(r.secrets, value) {
			r.secrets = append(r.secrets, value)
		}
	}
	close(r.renewed)
	r.renewed = make(chan struct{})
}

// left returns for how long the key may still be used. The caller holds r.mu.
func (r *Ring) left() time.Duration {
	expires, _ := r.key.Expires()
	return time.Until(expires)
}

func (r *Ring) isLasting() bool { return r.left() > r.life/4 }

func (r *Ring) keepRenewing(ctx context.Context) {
	for {
		select {
		case <-time.After(r.pause()):
		case <-ctx.Done():
			return
		}
		key, err := r.cfg.Renew(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			r.put(key.Key())
			continue
		}
		first, expired := r.fail(err)
		if first {
			r.cfg.Failed(err)
		}
		if _, refused := errors.AsType[*RefusedError](err); refused && expired {
			r.cfg.Refused(err)
			return
		}
	}
}

func (r *Ring) pause() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	left := r.left()
	if r.failure == nil {
		return max(left/2, shortestPause)
	}
	return min(max(left.Abs()/2, shortestPause), longestPause)
}

func (r *Ring) fail(err error) (first, expired bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first = r.failure == nil
	r.failure = err
	return first, r.left() <= 0
}

// Current returns the job's options with a valid key, and waits for one if need be.
func (r *Ring) Current(ctx context.Context) (storage.Options, error) { return r.await(ctx, false) }

// AwaitLasting waits for a key with a quarter of its time left. A change that is checked then is not held up by its expiry.
func (r *Ring) AwaitLasting(ctx context.Context) error {
	_, err := r.await(ctx, true)
	return err
}

func (r *Ring) await(ctx context.Context, lasting bool) (storage.Options, error) {
	for {
		r.mu.Lock()
		key, valid, renewed := r.key, r.left() > 0 && (!lasting || r.isLasting()), r.renewed
		r.mu.Unlock()
		if valid {
			options := r.cfg.Options.WithoutKey()
			maps.Copy(options, key)
			return options, nil
		}
		select {
		case <-renewed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Lack says why the job may have to wait for a key, or nil.
func (r *Ring) Lack() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left() > 0 && r.isLasting() {
		return nil
	}
	return r.failure
}

// Secrets returns all parts of all keys that the job has had.
func (r *Ring) Secrets() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append(slices.Clone(r.secrets), r.server.token)
}
