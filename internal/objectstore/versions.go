package objectstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

const (
	// blockTime bounds the download of one block.
	blockTime = 2 * time.Minute
	// maxVersionPages bounds the listing of one key's versions. The newest come first.
	maxVersionPages = 10
)

// ObjectVersion names a noncurrent version of a file in a versioned bucket.
type ObjectVersion struct {
	Folder string // its locator
	File   string // the rest of the key, not escaped
	Skip   int    // how many newer noncurrent versions to pass over; delete markers do not count
}

// Download writes an object version, and reports whether there is one. Only S3 is asked.
func (c *Client) Download(ctx context.Context, want ObjectVersion, options map[string]string, to io.Writer) (bool, error) {
	at, _ := storage.Parse(want.Folder)
	if at.Provider != storage.S3 || want.Skip < 0 {
		return false, nil
	}
	connected, err := inTime(ctx, ReadTime, func(ctx context.Context) (Bucket, error) { return c.Connect(ctx, at, options) })
	store, isS3 := connected.(*s3Store)
	if err != nil || !isS3 {
		return false, err
	}
	key := keyOf(at, want.File)
	versions, err := inTime(ctx, ReadTime, func(ctx context.Context) ([]types.ObjectVersion, error) { return store.noncurrent(ctx, key) })
	if err != nil || want.Skip >= len(versions) {
		return false, store.lacksListing(ctx, at, options, err)
	}
	err = store.download(ctx, versions[want.Skip], to)
	return err == nil, needing("s3:GetObjectVersion", options, err)
}

// KeepsNoncurrent reports whether the bucket has a version of a matching file that was deleted or replaced, and was
// written before a time. Only S3 is asked.
func (c *Client) KeepsNoncurrent(ctx context.Context, folder string, options map[string]string, matches func(file string) bool, before time.Time) (bool, error) {
	at, _ := storage.Parse(folder)
	if at.Provider != storage.S3 {
		return false, nil
	}
	connected, err := inTime(ctx, ReadTime, func(ctx context.Context) (Bucket, error) { return c.Connect(ctx, at, options) })
	store, isS3 := connected.(*s3Store)
	if err != nil || !isS3 {
		return false, err
	}
	prefix := keyOf(at, "")
	in := &s3.ListObjectVersionsInput{Bucket: &store.name, Prefix: &prefix, RequestPayer: store.payer}
	for {
		page, err := inTime(ctx, ReadTime, func(ctx context.Context) (*s3.ListObjectVersionsOutput, error) { return store.versions(ctx, in) })
		if err != nil {
			return false, store.lacksListing(ctx, at, options, err)
		}
		if slices.ContainsFunc(page.Versions, func(v types.ObjectVersion) bool {
			file := strings.TrimPrefix(aws.ToString(v.Key), prefix)
			return isNoncurrent(v) && matches(file) && aws.ToTime(v.LastModified).Before(before)
		}) {
			return true, nil
		}
		if !aws.ToBool(page.IsTruncated) {
			return false, nil
		}
		if aws.ToString(page.NextKeyMarker) == aws.ToString(in.KeyMarker) && aws.ToString(page.NextVersionIdMarker) == aws.ToString(in.VersionIdMarker) {
			return false, errors.New("the store's listing of versions does not advance")
		}
		in.KeyMarker = page.NextKeyMarker
		in.VersionIdMarker = page.NextVersionIdMarker
	}
}

func isNoncurrent(v types.ObjectVersion) bool {
	return !aws.ToBool(v.IsLatest) && aws.ToString(v.VersionId) != ""
}

// versions returns a page of a listing, which is empty if the store has no versioning.
func (b *s3Store) versions(ctx context.Context, in *s3.ListObjectVersionsInput) (*s3.ListObjectVersionsOutput, error) {
	page, err := inRegion(ctx, b.region, b.client.ListObjectVersions, in)
	if status := statusOf(err); status == http.StatusNotImplemented || status == http.StatusMethodNotAllowed {
		return &s3.ListObjectVersionsOutput{}, nil
	}
	if err != nil {
		return nil, b.failure(ctx, err)
	}
	return page, nil
}

// needing adds the permission to the error of a request that was denied.
func needing(permission string, options map[string]string, err error) error {
	switch {
	case !Denied(err):
		return err
	case options[storage.Vended] != "":
		return &Error{Reason: err.Error() + "; have the REST catalog vend keys with the permission " + permission + ", or give the catalog a key that has it"}
	}
	return &Error{Reason: err.Error() + "; give the workers the permission " + permission}
}

// lacksListing explains an error in listing versions. Catalogs vend keys without that permission, and their operators cannot
// add it. That does not matter in a bucket that has no versions.
func (b *s3Store) lacksListing(ctx context.Context, at storage.Location, options map[string]string, err error) error {
	if Denied(err) && options[storage.Vended] != "" && b.wasNeverVersioned(ctx, keyOf(at, versionProbe)) {
		return nil
	}
	return needing("s3:ListBucketVersions", options, err)
}

const versionProbe = "_lancemaster_probe/versions"

// wasNeverVersioned writes and deletes an object. A bucket whose versioning is on, or is suspended, answers with a version or
// a delete marker, and it cannot return to having none.
func (b *s3Store) wasNeverVersioned(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, ReadTime)
	defer cancel()
	put, err := inRegion(ctx, b.region, b.client.PutObject, &s3.PutObjectInput{Bucket: &b.name, Key: &key, RequestPayer: b.payer})
	if err != nil {
		return false
	}
	deleted, err := inRegion(ctx, b.region, b.client.DeleteObject, &s3.DeleteObjectInput{Bucket: &b.name, Key: &key, RequestPayer: b.payer})
	return err == nil && put.VersionId == nil && deleted.VersionId == nil && !aws.ToBool(deleted.DeleteMarker)
}

// noncurrent lists the earlier versions of exactly one key, the newest first.
func (b *s3Store) noncurrent(ctx context.Context, key string) (found []types.ObjectVersion, _ error) {
	in := &s3.ListObjectVersionsInput{Bucket: &b.name, Prefix: &key, RequestPayer: b.payer}
	for range maxVersionPages {
		page, err := b.versions(ctx, in)
		if err != nil {
			return nil, err
		}
		for _, v := range page.Versions {
			if aws.ToString(v.Key) == key && isNoncurrent(v) {
				found = append(found, v)
			}
		}
		if !aws.ToBool(page.IsTruncated) || aws.ToString(page.NextKeyMarker) != key {
			break
		}
		in.KeyMarker = page.NextKeyMarker
		in.VersionIdMarker = page.NextVersionIdMarker
	}
	slices.SortStableFunc(found, func(x, y types.ObjectVersion) int { // not every store keeps the order of S3
		return aws.ToTime(y.LastModified).Compare(aws.ToTime(x.LastModified))
	})
	return found, nil
}

// download copies a version block by block, which bounds both memory and each wait.
func (b *s3Store) download(ctx context.Context, v types.ObjectVersion, to io.Writer) error {
	pinned := *b
	pinned.version = v.VersionId
	size := aws.ToInt64(v.Size)
	for from := int64(0); from < size; from += BlockSize {
		block, err := inTime(ctx, blockTime, func(ctx context.Context) ([]byte, error) {
			data, _, err := GetExactly(ctx, &pinned, aws.ToString(v.Key), from, min(from+BlockSize, size), "") // a version never changes
			return data, err
		})
		if errors.Is(err, fs.ErrNotExist) {
			return &Error{Reason: "the version was deleted after it was listed"}
		}
		if err != nil {
			return err
		}
		if _, err := to.Write(block); err != nil {
			return err
		}
	}
	return nil
}
