package objectstore

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// regionTime bounds the request for a bucket's region. A job waits for it.
const regionTime = 2 * time.Second

// HandOver returns the options with which a worker reaches a folder as this client does; see [storage.Location.HandOver].
// It may list a subfolder to find the region. What cannot be found out is left to the worker, whose own attempt then says
// what is wrong.
func (c *Client) HandOver(ctx context.Context, at storage.Location, subfolder string, given map[string]string, sameMachine bool) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, regionTime)
	defer cancel()
	resolved, err := c.resolve(ctx, at, given)
	if err != nil {
		return given
	}
	region, told := "", false
	// The region also selects the DynamoDB table. In another one than its writers', a worker would commit past their lock.
	if at.Provider == storage.S3 && given[catalog.OptionDynamoDB] == "" {
		known := c.regions.of(at.Bucket, resolved)
		if known.worthAsking() {
			if bucket, err := c.Connect(ctx, at, given); err == nil {
				_, _ = Metered(bucket).List(ctx, Query{Prefix: keyOf(at, subfolder), Most: 1}) // its answer confirms a region, or does not
			}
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

// Remark says how the requests to a bucket have differed from what the options say, or nothing.
func (c *Client) Remark(ctx context.Context, at storage.Location, given map[string]string) (string, error) {
	if at.Provider != storage.S3 {
		return "", nil
	}
	resolved, err := c.resolve(ctx, at, given)
	if err != nil {
		return "", err
	}
	named, found := at.Canonical(given)[storage.S3Region], c.regions.of(at.Bucket, resolved).confirmed()
	switch {
	case named != "" && found != "" && named != found:
		return fmt.Sprintf("the bucket is in the region %s, not in %s; lancemaster goes there, but Lance with these options does not", found, safetext.ShortQuote(named)), nil
	case resolved.On(storage.S3VirtualHosted) && resolved.Endpoint() != "" && !strings.Contains(resolved.Endpoint(), at.Bucket):
		return "with virtual_hosted_style_request, the endpoint must be that of the bucket, like https://BUCKET.HOST", nil
	}
	return "", nil
}
