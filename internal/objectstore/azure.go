package objectstore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// The account of Azurite, which stands for Azure on a developer's machine. Everybody knows its key.
const (
	emulatorAccount = "devstoreaccount1"
	emulatorKey     = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="
	emulator        = "http://127.0.0.1:10000"
)

// odd returns the error for an answer that is not Azure's.
func odd() error {
	return &Error{Reason: "the store does not answer as Azure does; check azure_storage_endpoint"}
}

// azureStore is a container in Azure's blob storage.
type azureStore struct {
	client *container.Client
	name   string
	key    *blob.CPKInfo // the customer's own, or nil
}

func (c *Client) azure(at storage.Location, options storage.Options) (Bucket, error) {
	endpoint, err := azureEndpoint(at, options)
	if err != nil {
		return nil, err
	}
	u, err := parseEndpoint(endpoint, options)
	if err != nil {
		return nil, err
	}
	transport, err := c.transport(options)
	if err != nil {
		return nil, err
	}
	store := &azureStore{name: at.Bucket}
	if text := options[storage.AzureCustomerKey]; text != "" {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, misconfigured(storage.AzureCustomerKey + " is not in base64")
		}
		sum := sha256.Sum256(key)
		store.key = &blob.CPKInfo{
			EncryptionKey: &text, EncryptionKeySHA256: new(base64.StdEncoding.EncodeToString(sum[:])), EncryptionAlgorithm: new(blob.EncryptionAlgorithmTypeAES256),
		}
	}
	settings := azcore.ClientOptions{
		Transport: transport, InsecureAllowCredentialWithHTTP: u.Scheme == "http",
		Retry: policy.RetryOptions{MaxRetries: attempts - 1, RetryDelay: longestBackoff / attempts, MaxRetryDelay: longestBackoff},
	}
	store.client, err = c.azureClient(u.JoinPath(url.PathEscape(at.Bucket)), options, &container.ClientOptions{ClientOptions: settings})
	return store, err
}

// azureEndpoint returns the address of the account. For the emulator, it adds the options that go without saying.
func azureEndpoint(at storage.Location, options storage.Options) (string, error) {
	account := options[storage.AzureAccount]
	switch {
	case options.On(storage.AzureEmulator):
		options[storage.AzureAccount], options[storage.AllowHTTP] = cmp.Or(account, emulatorAccount), "true"
		if options[storage.AzureKey]+options[storage.AzureToken]+options[storage.AzureSAS] == "" {
			options[storage.AzureKey] = emulatorKey
		}
		return strings.TrimRight(cmp.Or(os.Getenv("AZURITE_BLOB_STORAGE_URL"), emulator), "/") + "/" + options[storage.AzureAccount], nil
	case strings.HasPrefix(at.Host, account+".z"): // a private link to a workspace of Fabric
		return "https://" + at.Host, nil
	case options.Endpoint() != "":
		return options.Endpoint(), nil
	case account == "":
		return "", misconfigured("no Azure account; give azure_storage_account_name in the catalog or the environment")
	case options.On(storage.AzureFabric), strings.HasSuffix(at.Host, ".fabric.microsoft.com"):
		return "https://" + account + ".blob.fabric.microsoft.com", nil
	}
	return "https://" + account + ".blob.core.windows.net", nil
}

func (*azureStore) Sorted() bool { return true }

func (a *azureStore) List(ctx context.Context, q Query) (l Listing, err error) {
	var from *string
	if q.From != "" {
		from = &q.From
	}
	var most *int32
	if q.Most > 0 {
		most = &q.Most
	}
	var blobs []*container.BlobItem
	var next *string
	if q.Deep {
		page, err := a.client.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &q.Prefix, Marker: from, MaxResults: most}).NextPage(ctx)
		if err != nil {
			return l, a.failure(ctx, err)
		}
		if page.Segment == nil {
			return l, odd()
		}
		blobs, next = page.Segment.BlobItems, page.NextMarker
	} else {
		page, err := a.client.NewListBlobsHierarchyPager("/", &container.ListBlobsHierarchyOptions{Prefix: &q.Prefix, Marker: from, MaxResults: most}).NextPage(ctx)
		if err != nil {
			return l, a.failure(ctx, err)
		}
		if page.Segment == nil {
			return l, odd()
		}
		blobs, next = page.Segment.BlobItems, page.NextMarker
		for _, f := range page.Segment.BlobPrefixes {
			l.Folders = append(l.Folders, aws.ToString(f.Name))
		}
	}
	for _, b := range blobs {
		if b.Name == nil || b.Properties == nil || b.Properties.ContentLength == nil {
			return l, odd()
		}
		o := Object{Key: *b.Name, Size: *b.Properties.ContentLength, Modified: aws.ToTime(b.Properties.LastModified)}
		if b.Properties.ETag != nil {
			o.Tag = string(*b.Properties.ETag)
		}
		l.Objects = append(l.Objects, o)
	}
	l.Next = aws.ToString(next)
	return l, nil
}

func (a *azureStore) Get(ctx context.Context, key string, from, to int64, tag string) ([]byte, string, error) {
	options := &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: from, Count: to - from}, CPKInfo: a.key}
	if tag != "" {
		same := azcore.ETag(tag)
		options.AccessConditions = &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfMatch: &same}}
	}
	answer, err := a.client.NewBlobClient(key).DownloadStream(ctx, options)
	if err != nil {
		return nil, "", a.failure(ctx, err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, to-from+1))
	if err != nil {
		return nil, "", a.failure(ctx, err)
	}
	if answer.ETag != nil {
		tag = string(*answer.ETag)
	}
	return data, tag, nil
}

func (a *azureStore) Written(ctx context.Context, key string) (time.Time, error) {
	found, err := a.client.NewBlobClient(key).GetProperties(ctx, &blob.GetPropertiesOptions{CPKInfo: a.key})
	if err != nil {
		return time.Time{}, a.failure(ctx, err)
	}
	if found.LastModified == nil {
		return time.Time{}, odd()
	}
	return *found.LastModified, nil
}

// failure says what went wrong without the address and the text of the store, which could hold anything.
func (a *azureStore) failure(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if answer, ok := errors.AsType[*azcore.ResponseError](err); ok {
		code := answer.ErrorCode
		if code == "" && answer.StatusCode == http.StatusNotFound { // a HEAD has no body
			code = "BlobNotFound"
		}
		return answered(answer.StatusCode, code, a.name)
	}
	return silent(err)
}
