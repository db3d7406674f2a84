package lance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/storage"
)

const (
	// regionTime bounds the request for a bucket's region. A job waits for it.
	regionTime = 2 * time.Second
	// tryTime bounds the trial of an access. A person waits for it.
	tryTime = 5 * time.Second
)

// ForWorker returns the options with which a worker reaches a table as this reader does; see [storage.Location.HandOver].
// What cannot be found out is left to the worker, whose own attempt then says what is wrong.
func (r *Reader) ForWorker(ctx context.Context, locator string, given map[string]string, sameMachine bool) map[string]string {
	at, inStore := storage.Parse(locator)
	if !inStore {
		return given
	}
	ctx, cancel := context.WithTimeout(ctx, regionTime)
	defer cancel()
	resolved, err := r.resolve(ctx, at, given)
	if err != nil {
		return given
	}
	region, told := "", false
	// The region also selects the DynamoDB table. In another one than its writers', a worker would commit past their lock.
	if at.Provider == storage.S3 && given[catalog.OptionDynamoDB] == "" {
		known := r.regions.of(at.Bucket, resolved)
		if known.worthAsking() {
			_ = r.listOne(ctx, locator+"/"+versionsDir, given) // its answer confirms a region, or does not
			known.wasAsked()
		}
		region = known.confirmed()
		// Amazon accepts only the true region. Other stores may accept any.
		told = region != "" && (resolved.Endpoint() == "" || known.configured != "" && region != known.configured)
	}
	resolved[storage.S3Region] = region
	out := at.HandOver(given, resolved, sameMachine)
	if told {
		at.Set(out, storage.S3Region, region)
	}
	if at.Provider == storage.Google {
		inlineKey(at, out)
	}
	return out
}

// inlineKey replaces the path of a service account's key by the key, so that workers need no copy of the file.
func inlineKey(at storage.Location, options map[string]string) {
	own := at.Canonical(options)
	if own[storage.GoogleKeyFile] == "" || own[storage.GoogleKey] != "" {
		return
	}
	key, err := googleKeyOf(own)
	if err != nil || len(key.text) > catalog.MaxOptionValue || key.PrivateKey == "" && !key.Anonymous {
		return
	}
	for name := range options {
		if at.Provider.Name(name) == storage.GoogleKeyFile {
			delete(options, name)
		}
	}
	options[storage.GoogleKey] = key.text
}

// Try lists a little of a folder, and returns why that fails. If it works, but not as the options say, the remark tells.
func (r *Reader) Try(ctx context.Context, locator string, given map[string]string) (remark string, err error) {
	_, err = inTime(ctx, tryTime, locator, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, r.listOne(ctx, locator, given)
	})
	at, inStore := storage.Parse(locator)
	if err != nil || !inStore || at.Provider != storage.S3 {
		return "", err
	}
	resolved, err := r.resolve(ctx, at, given)
	if err != nil {
		return "", err
	}
	named, found := at.Canonical(given)[storage.S3Region], r.regions.of(at.Bucket, resolved).confirmed()
	switch {
	case named != "" && found != "" && named != found:
		return fmt.Sprintf("the bucket is in the region %s, not in %s; lancemaster goes there, but Lance with these options does not", found, quote(named)), nil
	case resolved.On(storage.S3VirtualHosted) && resolved.Endpoint() != "" && !strings.Contains(resolved.Endpoint(), at.Bucket):
		return "with virtual_hosted_style_request, the endpoint must be that of the bucket, like https://BUCKET.HOST", nil
	}
	return "", nil
}

func (r *Reader) listOne(ctx context.Context, locator string, given map[string]string) error {
	src, err := r.source(ctx, locator, given)
	if err != nil {
		return err
	}
	switch s := src.(type) {
	case *bucket:
		_, err = s.list(ctx, query{prefix: s.root, most: 1})
	case dir:
		err = s.listable()
	}
	return err
}

func (d dir) listable() error {
	f, err := os.OpenFile(string(d), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &Error{Code: DatasetMissing, Reason: "there is no such folder on this master", Step: remedy.Do("create or mount it, or correct the root")}
	case err != nil:
		return &Error{Code: Unreadable, Reason: "cannot list the folder", Err: cause(err), Step: remedy.Do("let the master's user read it, or correct the root")}
	}
	return f.Close()
}
