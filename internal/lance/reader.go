package lance

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/aws/aws-sdk-go-v2/aws"
	"golang.org/x/oauth2"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// storeTime bounds the reading of one dataset from an object store.
const storeTime = 15 * time.Second

// Reader reads datasets on local disks, and in the stores of Amazon, Google and Azure. The zero value is ready for use, also by several at once.
type Reader struct {
	// Whole also keeps the fragments and what the indexes cover, which only upkeep needs.
	Whole bool
	// Audit has Find look for missing files, too.
	Audit bool

	regions regions
	blobs   blobSizes

	mu         sync.Mutex
	learned    time.Time                     // when the following was empty
	machine    *aws.Config                   // this machine's region and credentials in AWS, which renew themselves
	tokens     map[string]oauth2.TokenSource // for Google, by the key
	identities map[azureLogin]azcore.TokenCredential
	clients    map[route]aws.HTTPClient
	namespaces map[string]*namespace // by their folders
}

// Open reads the latest version of the dataset at a normalized locator: a local one, or one that [storage.Parse] takes.
// The options are Lance's storage options. Any other locator is refused with code NotLocal.
//
// The error is an [*Error], or the context's own when ctx ended.
func (r *Reader) Open(ctx context.Context, locator string, options map[string]string) (*Dataset, error) {
	return r.open(ctx, locator, options, storeTime)
}

func (r *Reader) open(ctx context.Context, locator string, options map[string]string, limit time.Duration) (*Dataset, error) {
	d, err := inTime(ctx, limit, locator, func(ctx context.Context) (*Dataset, error) {
		src, err := r.source(ctx, locator, options)
		if err != nil {
			return nil, err
		}
		return openSource(ctx, src, r.Whole)
	})
	if err != nil || d.blobFolders == nil {
		return d, err
	}
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (*Dataset, error) { return r.withBlobs(ctx, in, d) })
}

// Written returns when a version of a dataset was written, or the zero time if there is no such version. That is one small
// request, so it is a cheap way to see a change: the next version has a known name. A cleanup can remove it before anybody
// asks, so open the dataset now and then anyway.
func (r *Reader) Written(ctx context.Context, locator string, options map[string]string, version int64, scheme NamingScheme) (time.Time, error) {
	return inTime(ctx, storeTime, locator, func(ctx context.Context) (time.Time, error) {
		src, err := r.source(ctx, locator, options)
		if err != nil {
			return time.Time{}, err
		}
		at, err := src.written(ctx, scheme.manifest(version))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return time.Time{}, nil
		case err != nil && !endedBy(ctx, err) && CodeOf(err) == "":
			err = &Error{Code: Unreadable, Reason: "cannot look for a version", Err: cause(err)}
		}
		return at, err
	})
}

// inTime reads something of a dataset within a time limit, and names the dataset in an error.
func inTime[T any](ctx context.Context, limit time.Duration, locator string, read func(context.Context) (T, error)) (T, error) {
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if strings.HasPrefix(locator, "file:") {
		read = abandoned(read)
	}
	answer, err := read(within)
	if err != nil && within.Err() != nil && ctx.Err() == nil && CodeOf(err) == "" {
		err = &Error{Code: Unreadable, Reason: "not read within " + limit.String(), timedOut: true}
	}
	if e, ok := errors.AsType[*Error](err); ok && e.Dataset == "" && e.Code != NotLocal {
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

// forget drops what this machine's credentials were, so that new ones count soon. The caller has locked.
func (r *Reader) forget() {
	const soon = 5 * time.Minute
	if time.Since(r.learned) > soon {
		r.learned, r.machine, r.tokens, r.identities, r.clients = time.Now(), nil, nil, nil, nil
	}
}

func (r *Reader) source(ctx context.Context, locator string, options map[string]string) (folder, error) {
	at, inStore := storage.Parse(locator)
	if !inStore {
		path, err := localPath(locator)
		return dir(path), err
	}
	store, err := r.connect(ctx, at, options)
	if err != nil {
		return nil, err
	}
	root := strings.TrimPrefix(uri.UnescapePath(at.Path)+"/", "/")
	return &bucket{objectStore: metered{store}, locator: strings.TrimSuffix(locator, at.Path), root: root}, nil
}

// connect returns a bucket, reached by the given options and by what this machine has for all that they leave open.
func (r *Reader) connect(ctx context.Context, at storage.Location, given map[string]string) (objectStore, error) {
	options, err := r.resolve(ctx, at, given)
	if err != nil {
		return nil, err
	}
	switch at.Provider {
	case storage.Google:
		return r.google(at.Bucket, options)
	case storage.Azure:
		return r.azure(at, options)
	}
	return r.amazon(ctx, at.Bucket, options)
}

// resolve completes the given options by this machine's variables and its AWS profile.
func (r *Reader) resolve(ctx context.Context, at storage.Location, given map[string]string) (storage.Options, error) {
	options := at.Resolve(given, os.Environ())
	if err := at.Check(options); err != nil {
		return nil, misconfigured(err.Error())
	}
	if at.Provider == storage.S3 {
		r.addProfile(ctx, options)
	}
	return options, nil
}
