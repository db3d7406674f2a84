package objectstore

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/aws/aws-sdk-go-v2/aws"
	"golang.org/x/oauth2"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// ReadTime bounds a few small requests, with their retries.
const ReadTime = 15 * time.Second

// Client connects to buckets, and caches their regions and this machine's credentials. The zero value is ready for use,
// also by several at once.
type Client struct {
	regions regions

	mu         sync.Mutex
	learned    time.Time                     // when the following was empty
	machine    *aws.Config                   // this machine's region and credentials in AWS, which renew themselves
	tokens     map[string]oauth2.TokenSource // for Google, by the key
	identities map[azureLogin]azcore.TokenCredential
	clients    map[route]aws.HTTPClient
}

// Connect returns a bucket, reached by the given options and by what this machine has for all that they leave open.
func (c *Client) Connect(ctx context.Context, at storage.Location, given map[string]string) (Bucket, error) {
	options, err := c.resolve(ctx, at, given)
	if err != nil {
		return nil, err
	}
	switch at.Provider {
	case storage.Google:
		return c.google(at.Bucket, options)
	case storage.Azure:
		return c.azure(at, options)
	}
	return c.amazon(ctx, at.Bucket, options)
}

// Endpoint returns the one that the given options or this machine name, or nothing.
func (c *Client) Endpoint(ctx context.Context, at storage.Location, given map[string]string) string {
	options, _ := c.resolve(ctx, at, given) // options that are not valid reach no endpoint
	return options.Endpoint()
}

// resolve completes the given options by this machine's variables and its AWS profile.
func (c *Client) resolve(ctx context.Context, at storage.Location, given map[string]string) (storage.Options, error) {
	options := at.Resolve(given, os.Environ())
	if err := at.Check(options); err != nil {
		return nil, misconfigured(err.Error())
	}
	if at.Provider == storage.S3 {
		c.addProfile(ctx, options)
	}
	return options, nil
}

// forget drops what this machine's credentials were, so that new ones count soon. The caller has locked.
func (c *Client) forget() {
	const soon = 5 * time.Minute
	if time.Since(c.learned) > soon {
		c.learned, c.machine, c.tokens, c.identities, c.clients = time.Now(), nil, nil, nil, nil
	}
}

// inTime makes requests within a time limit.
func inTime[T any](ctx context.Context, limit time.Duration, do func(context.Context) (T, error)) (T, error) {
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answer, err := do(within)
	_, explained := errors.AsType[*Error](err)
	if err != nil && within.Err() != nil && ctx.Err() == nil && !explained {
		err = &Error{Reason: "not read within " + limit.String()}
	}
	return answer, err
}
