package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
)

// directoryBucket ends the name of a bucket of S3 Express.
const directoryBucket = "--x-s3"

// s3Store is a bucket in S3, or in a store that speaks the same protocol.
type s3Store struct {
	client *s3.Client
	name   string
	region *bucketRegion // nil: the store has no regions
	payer  types.RequestPayer
	key    customerKey

	version *string // that get reads; nil: the current one
}

// customerKey is the key of SSE-C, which each read of an object has to bring. The zero value is none.
type customerKey struct{ algorithm, key, md5 *string }

// Sorted is false for directory buckets, which list in no order.
func (b *s3Store) Sorted() bool { return !strings.HasSuffix(b.name, directoryBucket) }

func (b *s3Store) List(ctx context.Context, q Query) (Listing, error) {
	in := &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &q.Prefix, RequestPayer: b.payer}
	if !q.Deep {
		in.Delimiter = aws.String("/")
	}
	if q.Most > 0 {
		in.MaxKeys = &q.Most
	}
	if q.From != "" {
		in.ContinuationToken = &q.From
	}
	page, err := inRegion(ctx, b.region, b.client.ListObjectsV2, in)
	if err != nil {
		return Listing{}, b.failure(ctx, err)
	}
	var l Listing
	for _, o := range page.Contents {
		l.Objects = append(l.Objects, Object{aws.ToString(o.Key), aws.ToInt64(o.Size), aws.ToTime(o.LastModified), aws.ToString(o.ETag)})
	}
	for _, f := range page.CommonPrefixes {
		l.Folders = append(l.Folders, aws.ToString(f.Prefix))
	}
	if aws.ToBool(page.IsTruncated) {
		l.Next = aws.ToString(page.NextContinuationToken)
	}
	return l, nil
}

func (b *s3Store) Get(ctx context.Context, key string, from, to int64, tag string) ([]byte, string, error) {
	span := fmt.Sprintf("bytes=%d-%d", from, to-1)
	in := &s3.GetObjectInput{
		Bucket: &b.name, Key: &key, Range: &span, VersionId: b.version, RequestPayer: b.payer,
		SSECustomerAlgorithm: b.key.algorithm, SSECustomerKey: b.key.key, SSECustomerKeyMD5: b.key.md5,
	}
	if tag != "" {
		in.IfMatch = &tag
	}
	answer, err := inRegion(ctx, b.region, b.client.GetObject, in)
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

func (b *s3Store) Written(ctx context.Context, key string) (time.Time, error) {
	o, err := inRegion(ctx, b.region, b.client.HeadObject, &s3.HeadObjectInput{
		Bucket: &b.name, Key: &key, RequestPayer: b.payer,
		SSECustomerAlgorithm: b.key.algorithm, SSECustomerKey: b.key.key, SSECustomerKeyMD5: b.key.md5,
	})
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
		return answered(statusOf(err), answer.ErrorCode(), b.name)
	}
	if status := statusOf(err); status >= http.StatusMultipleChoices { // its body is no XML
		return answered(status, "", b.name)
	}
	return silent(err)
}

// statusOf returns the HTTP status of the answer behind an error, or 0.
func statusOf(err error) int {
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok && response.HTTPResponse() != nil && response.HTTPResponse().Response != nil {
		return response.HTTPStatusCode()
	}
	return 0
}
