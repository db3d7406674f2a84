package objectstore

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"regexp"
	"sync"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

const (
	// The regions that are tried if none is set: that of most stores, then the one that Lance assumes.
	usualRegion, lancesRegion = "us-east-1", "us-west-2"
	maxRegions                = 10_000
)

// regions remembers where buckets are, so that only the first request to each is redirected.
type regions struct {
	mu    sync.Mutex
	known map[[3]string]*bucketRegion // by endpoint, bucket and configured region
}

func (r *regions) of(bucket string, options storage.Options) *bucketRegion {
	key := [3]string{options.Endpoint(), bucket, options[storage.S3Region]}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known[key] == nil {
		if r.known == nil || len(r.known) >= maxRegions {
			r.known = map[[3]string]*bucketRegion{}
		}
		r.known[key] = &bucketRegion{configured: options[storage.S3Region]}
	}
	return r.known[key]
}

// bucketRegion is what is known of one bucket's region.
type bucketRegion struct {
	configured string // may be empty

	mu       sync.Mutex
	accepted string    // by the store, lately; may be empty
	asked    time.Time // when a request was last made only to find it out
}

func (b *bucketRegion) confirmed() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.accepted
}

func (b *bucketRegion) confirm(region string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accepted = region
}

func (b *bucketRegion) current() string { return cmp.Or(b.confirmed(), b.configured, usualRegion) }

// worthAsking reports whether the region is unknown, and nobody has asked for it in the last minute.
func (b *bucketRegion) worthAsking() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.accepted == "" && time.Since(b.asked) > time.Minute
}

func (b *bucketRegion) wasAsked() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asked = time.Now()
}

// inRegion makes a request, and makes it again in another region if the store's answer points there.
func inRegion[In, Out any](ctx context.Context, b *bucketRegion, call func(context.Context, In, ...func(*s3.Options)) (Out, error), in In) (Out, error) {
	if b == nil {
		return call(ctx, in)
	}
	try := func(region string) (Out, bool, error) {
		out, err := call(ctx, in, func(o *s3.Options) { o.Region = region })
		accepted := err == nil || statusOf(err) == http.StatusNotFound && cmp.Or(regionNamedBy(err), region) == region
		if accepted {
			b.confirm(region)
		}
		return out, accepted, err
	}
	first := b.current()
	out, accepted, err := try(first)
	if accepted {
		return out, err
	}
	if named := regionNamedBy(err); named != "" && named != first {
		out, _, err = try(named)
	} else if named == "" && b.configured == "" && first != lancesRegion && aboutSignature(err) {
		if again, accepted, failure := try(lancesRegion); accepted {
			return again, failure
		}
	}
	return out, err
}

var (
	regionName     = regexp.MustCompile(`^[a-zA-Z0-9-]{1,63}$`) // it becomes a part of a host's name
	expectedRegion = regexp.MustCompile(`expecting ['"]([a-zA-Z0-9-]{1,63})['"]`)
)

// regionNamedBy returns the region that a refusal names, in its header or, as Amazon's imitators do, in its text alone.
func regionNamedBy(err error) string {
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok && statusOf(err) != 0 {
		if region := response.HTTPResponse().Header.Get("X-Amz-Bucket-Region"); regionName.MatchString(region) {
			return region
		}
	}
	if answer, ok := errors.AsType[smithy.APIError](err); ok && aboutSignature(err) {
		if found := expectedRegion.FindStringSubmatch(answer.ErrorMessage()); found != nil {
			return found[1]
		}
	}
	return ""
}

func aboutSignature(err error) bool {
	answer, ok := errors.AsType[smithy.APIError](err)
	return ok && (answer.ErrorCode() == "AuthorizationHeaderMalformed" || answer.ErrorCode() == "InvalidRegion" || answer.ErrorCode() == "SignatureDoesNotMatch")
}
