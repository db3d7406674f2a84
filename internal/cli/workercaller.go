package cli

import (
	"context"
	"net"
	"strings"
	"sync/atomic"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/localuser"
	"github.com/lancemaster/lancemaster/internal/smallfile"
	"github.com/lancemaster/lancemaster/internal/worker"
)

// workerCaller makes a worker's calls to the masters, one at a time. A worker outlives its credentials, so it reads
// their files again.
type workerCaller struct {
	access access
	cfg    client.Config
}

// trustMasters returns the users of this machine whose masters the worker serves without TLS, and has it register with no
// others. Besides its own and root, that is the user who first gets its token, and not one who takes the port later.
func (w *workerCaller) trustMasters(named bool) localuser.Trust {
	const nobody = -1
	hasToken := w.cfg.Token != ""
	var first atomic.Int64
	first.Store(nobody)
	masters := localuser.Trust(func(uid int) bool { return localuser.Own(uid) || int64(uid) == first.Load() })
	w.cfg.Dial = localuser.Trust(func(uid int) bool {
		if hasToken && (named || local.MayServe(uid)) {
			first.CompareAndSwap(nobody, int64(uid))
		}
		return masters(uid)
	}).Dialer(&net.Dialer{Timeout: client.DialTimeout})
	return masters
}

// Register registers the worker. It changes to a new token in the file only once the old one is refused, since the
// worker's entry belongs to the old one until then.
func (w *workerCaller) Register(ctx context.Context, at job.Address) error {
	register := func(c *client.Client) error {
		_, err := c.RegisterWorker(ctx, at)
		return err
	}
	err := w.call(register)
	if worker.Denied(err) && w.reloadToken() {
		return w.call(register)
	}
	return err
}

// AnnounceStop tells the masters that the worker stops on purpose.
func (w *workerCaller) AnnounceStop(ctx context.Context, at job.Address) error {
	return w.call(func(c *client.Client) error {
		_, err := c.WorkerStopped(ctx, at)
		return err
	})
}

func (w *workerCaller) call(f func(*client.Client) error) error {
	if w.access.cert != "" {
		// After an error the old files count. The worker's own watch of them logs it.
		if renewed, err := w.access.secure(); err == nil {
			w.cfg.TLS = renewed
		}
	}
	c, err := client.New(w.cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}

// reloadToken reports whether the token file has another token now.
func (w *workerCaller) reloadToken() bool {
	content, _, err := smallfile.Read(w.access.tokenFile, maxTokenFile)
	token := strings.TrimSpace(string(content))
	if err != nil || token == "" || token == w.cfg.Token || !oneWord(token) {
		return false
	}
	w.cfg.Token = token
	return true
}
