package worker

import (
	"context"
	"maps"
	"strconv"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/worker/keyring"
)

// openRing starts to renew the key of a task, if that is vended. The ring outlives the task's process, whose leftovers
// need a key, too.
func (w *Worker) openRing(t *task) (err error) {
	if !t.access.vended() {
		return nil
	}
	t.access.ring, err = keyring.Open(context.WithoutCancel(t.life), keyring.Config{
		Options: t.access.options,
		Renew:   func(ctx context.Context) (storage.Options, error) { return t.masters.RenewKey(ctx, t.dispatch) },
		Failed: func(err error) {
			w.log.Warn("the key of a job was not renewed; it is tried again", "job", t.dispatch.JobID, "error", err.Error())
		},
		Refused: t.stop,
	})
	return err
}

func (a access) vended() bool { return a.options[storage.Vended] != "" }

// lasting returns the options that do not change from one key to the next.
func lasting(options storage.Options) map[string]string {
	if options[storage.Vended] == "" {
		return options
	}
	return options.WithoutKey()
}

// forProcess returns the options of the job's process.
func (a access) forProcess() map[string]string {
	if a.ring == nil {
		return a.options
	}
	return a.ring.ForProcess()
}

// current returns the options for a request of the worker's own.
func (a access) current(ctx context.Context) (map[string]string, error) {
	if a.ring == nil {
		return a.options, nil
	}
	return a.ring.Current(ctx)
}

// with is a [holdfile.Access].
func (a access) with(ctx context.Context, work func(map[string]string) error) error {
	options, err := a.current(ctx)
	if err != nil {
		return err
	}
	return work(options)
}

// awaitLastingKey comes before a permit, since the engine checks the table again after a long wait for that.
func (a access) awaitLastingKey(ctx context.Context) error {
	if a.ring == nil {
		return nil
	}
	return a.ring.AwaitLasting(ctx)
}

// lacksKey says why the job waits for a key, or nil.
func (a access) lacksKey() error {
	if a.ring == nil {
		return nil
	}
	return a.ring.Lack()
}

// secrets returns the options whose secret values must not be reported, with those of all renewed keys, and the job's filter.
func (t *task) secrets() map[string]string {
	all := map[string]string{"secret_filter": t.dispatch.GetWhere()}
	maps.Copy(all, t.dispatch.StorageOptions)
	if t.access.ring == nil {
		return all
	}
	for i, secret := range t.access.ring.Secrets() {
		all["secret_"+strconv.Itoa(i)] = secret
	}
	return all
}
