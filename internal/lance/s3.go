package lance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
)

// s3Store is a bucket in S3, or in a store that speaks the same protocol.
type s3Store struct {
	client atomic.Pointer[s3.Client]
	name   string
}

func newS3Store(client *s3.Client, name string) *s3Store {
	b := &s3Store{name: name}
	b.client.Store(client)
	return b
}

// sorted is false for directory buckets, which list in no order.
func (b *s3Store) sorted() bool { return !strings.HasSuffix(b.name, "--x-s3") }

// list asks again in the bucket's own region when the store names it.
func (b *s3Store) list(ctx context.Context, q query) (listing, error) {
	in := &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &q.prefix}
	if !q.deep {
		in.Delimiter = aws.String("/")
	}
	if q.most > 0 {
		in.MaxKeys = &q.most
	}
	if q.from != "" {
		in.ContinuationToken = &q.from
	}
	client := b.client.Load()
	page, err := client.ListObjectsV2(ctx, in)
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok && response.HTTPResponse() != nil {
		region := response.HTTPResponse().Header.Get("X-Amz-Bucket-Region")
		if region != "" && region != client.Options().Region {
			client = s3.New(client.Options(), func(o *s3.Options) { o.Region = region })
			b.client.Store(client)
			page, err = client.ListObjectsV2(ctx, in)
		}
	}
	if err != nil {
		return listing{}, b.failure(ctx, err)
	}
	var l listing
	for _, o := range page.Contents {
		l.objects = append(l.objects, object{aws.ToString(o.Key), aws.ToInt64(o.Size), aws.ToTime(o.LastModified)})
	}
	for _, f := range page.CommonPrefixes {
		l.folders = append(l.folders, aws.ToString(f.Prefix))
	}
	if aws.ToBool(page.IsTruncated) {
		l.next = aws.ToString(page.NextContinuationToken)
	}
	return l, nil
}

func (b *s3Store) get(ctx context.Context, key string, from, to int64, tag string) ([]byte, string, error) {
	span := fmt.Sprintf("bytes=%d-%d", from, to-1)
	in := &s3.GetObjectInput{Bucket: &b.name, Key: &key, Range: &span}
	if tag != "" {
		in.IfMatch = &tag
	}
	answer, err := b.client.Load().GetObject(ctx, in)
	if err != nil {
		return nil, "", b.failure(ctx, err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, to-from+1))
	if err != nil {
		return nil, "", b.failure(ctx, err)
	}
	return data, aws.ToString(answer.ETag), nil
}

func (b *s3Store) written(ctx context.Context, key string) (time.Time, error) {
	o, err := b.client.Load().HeadObject(ctx, &s3.HeadObjectInput{Bucket: &b.name, Key: &key})
	if err != nil {
		return time.Time{}, b.failure(ctx, err)
	}
	if o.LastModified == nil { // a store that does not say; it is there all the same
		return time.Unix(0, 0), nil
	}
	return *o.LastModified, nil
}

// failure says what went wrong without the address and the text of the store, which could hold anything.
func (b *s3Store) failure(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if answer, ok := errors.AsType[smithy.APIError](err); ok {
		return answered(answer.ErrorCode(), b.name)
	}
	return silent(err)
}

// answered is the error for what a store answered.
func answered(code, bucket string) error {
	switch code {
	case "NoSuchKey", "NotFound", "BlobNotFound":
		return fs.ErrNotExist
	case "NoSuchBucket", "ContainerNotFound":
		return &Error{Code: DatasetMissing, Reason: "there is no bucket " + quote(bucket)}
	default:
		down := slices.Contains([]string{"ServiceUnavailable", "SlowDown", "ServerBusy", "InternalError", "BadGateway", "GatewayTimeout"}, code)
		return &Error{Code: Unreadable, Reason: "the store answered " + quote(code), Down: down}
	}
}

// silent is the error for a store that did not answer.
func silent(err error) error {
	if told, ok := errors.AsType[*Error](err); ok {
		return told
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return &Error{Code: Unreadable, Reason: "no answer from the store", Err: err, Down: true}
}

// bounded is an HTTP client whose answers are never longer than maxResponse.
type bounded struct{ aws.HTTPClient }

// Do sends a request.
func (b bounded) Do(request *http.Request) (*http.Response, error) {
	response, err := b.HTTPClient.Do(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponse)
	}
	return response, err
}

// connections keeps as many connections open as there are requests at once.
var connections = awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) { t.MaxIdleConnsPerHost = atOnce })

// amazonEnvironment are options that Lance takes from variables like AWS_ENDPOINT, and the AWS client does not.
var amazonEnvironment = []string{"endpoint", "virtual_hosted_style_request", "skip_signature"}

func (r *Reader) amazon(ctx context.Context, name string, given map[string]string) (objectStore, error) {
	client, err := r.client(ctx, name, readOptions(given, []string{"aws_"}, amazonEnvironment))
	return newS3Store(client, name), err
}

// client returns a client with the options, and with what this machine has for all that they leave open.
func (r *Reader) client(ctx context.Context, bucket string, options storageOptions) (*s3.Client, error) {
	machine, err := r.config(ctx)
	if err != nil {
		return nil, err
	}
	endpoint, err := endpointOf(bucket, options)
	if err != nil {
		return nil, err
	}
	client := s3.NewFromConfig(machine, func(o *s3.Options) {
		o.HTTPClient = bounded{o.HTTPClient}
		o.UsePathStyle = !options.on("virtual_hosted_style_request")
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired // parts of objects have none
		if endpoint != "" {
			o.BaseEndpoint = &endpoint
		}
		if region := cmp.Or(options["region"], options["default_region"]); region != "" {
			o.Region = region
		}
		if o.Region == "" {
			o.Region = "us-east-1"
		}
		id, secret := options["access_key_id"], options["secret_access_key"]
		if id != "" || secret != "" {
			o.Credentials = credentials.NewStaticCredentialsProvider(id, secret, cmp.Or(options["session_token"], options["token"]))
		}
	})
	if options.on("skip_signature") {
		return s3.New(client.Options(), func(o *s3.Options) { o.Credentials = aws.AnonymousCredentials{} }), nil
	}
	if _, err := client.Options().Credentials.Retrieve(ctx); err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, &Error{Code: Unreadable, Reason: "no AWS credentials; give aws_access_key_id and aws_secret_access_key in the catalog or the environment, or a role to this machine"}
	}
	return client, nil
}

// config loads what this machine has once; a failure is not kept.
func (r *Reader) config(ctx context.Context) (aws.Config, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget()
	if r.machine == nil {
		loaded, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(connections))
		if err != nil {
			return aws.Config{}, &Error{Code: Unreadable, Reason: "the AWS configuration of this machine is not valid; check its AWS_ variables and ~/.aws"}
		}
		r.machine = &loaded
	}
	return *r.machine, nil
}

func endpointOf(bucket string, options storageOptions) (string, error) {
	given := options.first("endpoint", "endpoint_url")
	if given == "" {
		return "", nil
	}
	u, err := parseEndpoint(given)
	if err != nil {
		return "", err
	}
	if options.on("virtual_hosted_style_request") { // Lance wants the bucket in the endpoint, the client adds it
		u.Host = strings.TrimPrefix(u.Host, bucket+".")
	}
	return u.String(), options.encrypted(u)
}
