package tablefs

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// StoreTime bounds the reading of one dataset from an object store.
const StoreTime = objectstore.ReadTime

// HistoryTime bounds work that reads many versions of a dataset, or lists all its files.
const HistoryTime = 10 * time.Minute

// InDataset runs work on the dataset at a locator, within HistoryTime.
func InDataset[T any](ctx context.Context, files *FS, locator string, options map[string]string, work func(context.Context, Folder) (T, error)) (T, error) {
	return InTime(ctx, HistoryTime, locator, func(ctx context.Context) (none T, _ error) {
		in, err := files.Open(ctx, locator, options)
		if err != nil {
			return none, err
		}
		return work(ctx, in)
	})
}

// InTime reads something of a dataset within a time limit, and names the dataset in an error.
func InTime[T any](ctx context.Context, limit time.Duration, locator string, read func(context.Context) (T, error)) (T, error) {
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if strings.HasPrefix(locator, "file:") {
		read = abandoned(read)
	}
	answer, err := read(within)
	if err != nil && within.Err() != nil && ctx.Err() == nil && lance.CodeOf(err) == "" {
		err = &lance.Error{Code: lance.Unreadable, Reason: "not read within " + limit.String(), TimedOut: true}
	}
	if e, ok := errors.AsType[*lance.Error](err); ok && e.Dataset == "" && e.Code != lance.NotLocal {
		e.Dataset = locator
	}
	return answer, err
}

// abandoned does not wait for a disk that hangs. What reads it ends when the disk answers.
func abandoned[T any](read func(context.Context) (T, error)) func(context.Context) (T, error) {
	type result struct {
		answer T
		err    error
	}
	return func(ctx context.Context) (T, error) {
		done := make(chan result, 1)
		go func() {
			answer, err := read(ctx)
			done <- result{answer, err}
		}()
		select {
		case r := <-done:
			return r.answer, r.err
		case <-ctx.Done():
			var none T
			return none, ctx.Err()
		}
	}
}
