package objectstore

import (
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3 asks for it
	"encoding/base64"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	endpoints "github.com/aws/smithy-go/endpoints"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// addProfile completes options by this machine's AWS profile.
func (c *Client) addProfile(ctx context.Context, options storage.Options) {
	machine, _ := c.config(ctx) // if it is not valid, only credentials are missed
	options[storage.S3Region] = cmp.Or(options[storage.S3Region], options[storage.S3DefaultRegion], machine.Region)
	endpoint := aws.ToString(machine.BaseEndpoint)
	if options.Endpoint() == "" && !options.PinsUsualEndpoint() {
		options[storage.S3Endpoint] = endpoint
	}
	// Amazon's own tools take an endpoint of theirs as it is written.
	if strings.HasPrefix(endpoint, "http:") && endpoint == options.Endpoint() && options[storage.AllowHTTP] == "" {
		options[storage.AllowHTTP] = "true"
	}
}

// config loads what this machine has once; a failure is not kept.
func (c *Client) config(ctx context.Context) (aws.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget()
	if c.machine == nil {
		loaded, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(connections))
		if err != nil {
			return aws.Config{}, &Error{Reason: "the AWS configuration of this machine is not valid; check its AWS_ variables and ~/.aws"}
		}
		loaded.BaseEndpoint = s3.NewFromConfig(loaded).Options().BaseEndpoint // S3 may have one of its own
		c.machine = &loaded
	}
	return *c.machine, nil
}

func (c *Client) amazon(ctx context.Context, name string, options storage.Options) (Bucket, error) {
	machine, invalid := c.config(ctx)
	base, ok := machine.HTTPClient.(*awshttp.BuildableClient) // it has the machine's AWS_CA_BUNDLE
	if !ok {
		base = connections
	}
	transport, err := c.transportFrom(base, options)
	if err != nil {
		return nil, err
	}
	address, err := addressing(name, options)
	if err != nil {
		return nil, err
	}
	store := &s3Store{name: name, region: c.regions.of(name, options)}
	if store.key, err = customerKeyOf(options); err != nil {
		return nil, err
	}
	if options.On(storage.S3RequestPayer) {
		store.payer = types.RequestPayerRequester
	}
	if own := credentialsIn(options); own != nil {
		machine.Credentials = own
	} else if err := cmp.Or(invalid, retrievable(ctx, machine.Credentials)); err != nil {
		return nil, err
	}
	store.client = s3.NewFromConfig(machine, address, func(o *s3.Options) {
		o.HTTPClient, o.Retryer, o.Region = transport, retryer(), store.region.current()
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired // parts of objects have none
	})
	return store, nil
}

// credentialsIn returns the credentials that options hold, or nil if this machine's count.
func credentialsIn(options storage.Options) aws.CredentialsProvider {
	id, secret := options[storage.S3KeyID], options[storage.S3Secret]
	switch scheme := options[storage.S3Provider]; {
	case options.On(storage.S3Anonymous):
		return aws.AnonymousCredentials{}
	case id == "" || secret == "" || scheme != "" && scheme != "token":
		return nil
	}
	return credentials.NewStaticCredentialsProvider(id, secret, options[storage.S3Token])
}

func retrievable(ctx context.Context, from aws.CredentialsProvider) error {
	if from != nil {
		if _, err := from.Retrieve(ctx); err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return misconfigured("no AWS credentials; give aws_access_key_id and aws_secret_access_key in the catalog or the environment, or a role to this machine")
}

func customerKeyOf(options storage.Options) (customerKey, error) {
	if options[storage.S3Encryption] != "sse-c" {
		return customerKey{}, nil
	}
	text := options[storage.S3CustomerKey]
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil || text == "" {
		return customerKey{}, misconfigured("sse-c needs its key in base64, as the option " + storage.S3CustomerKey)
	}
	sum := md5.Sum(key) //nolint:gosec // S3 asks for it
	return customerKey{new("AES256"), &text, new(base64.StdEncoding.EncodeToString(sum[:]))}, nil
}

// addressing returns what sends a client's requests where Lance sends them.
func addressing(bucket string, options storage.Options) (func(*s3.Options), error) {
	virtual := options.On(storage.S3VirtualHosted)
	if options.Endpoint() == "" {
		return func(o *s3.Options) {
			o.BaseEndpoint = nil // the machine's own is among the options, if it counts
			o.UsePathStyle = !virtual && !strings.HasSuffix(bucket, directoryBucket)
		}, nil
	}
	u, err := parseEndpoint(options.Endpoint(), options)
	if err != nil {
		return nil, err
	}
	return func(o *s3.Options) {
		o.BaseEndpoint, o.UsePathStyle = new(u.String()), true
		o.EndpointOptions = s3.EndpointResolverOptions{} // a machine's wish for FIPS or IPv6 is about Amazon's hosts
		if virtual {
			o.EndpointResolverV2 = bucketsEndpoint{s3.NewDefaultEndpointResolverV2(), *u}
		}
	}, nil
}

// bucketsEndpoint is an endpoint that has the bucket in it already, wherever that is.
type bucketsEndpoint struct {
	s3.EndpointResolverV2
	url url.URL
}

// ResolveEndpoint leaves all but the address to the usual rules.
func (e bucketsEndpoint) ResolveEndpoint(ctx context.Context, p s3.EndpointParameters) (endpoints.Endpoint, error) {
	found, err := e.EndpointResolverV2.ResolveEndpoint(ctx, p)
	found.URI = e.url
	return found, err
}
