package lance

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/aws/aws-sdk-go-v2/aws"
)

// The account of Azurite, which stands for Azure on a developer's machine. Everybody knows its key.
const (
	emulatorAccount = "devstoreaccount1"
	emulatorKey     = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="
	emulator        = "http://127.0.0.1:10000"
)

// azureEnvironment are options that Lance takes from variables like AZURE_STORAGE_ACCOUNT_NAME.
var azureEnvironment = []string{"account_name", "account_key", "sas_token", "sas_key", "endpoint", "use_emulator"}

// odd returns the error for an answer that is not Azure's.
func odd() error {
	return &Error{Code: Unreadable, Reason: "the store does not answer as Azure does; check azure_storage_endpoint"}
}

// azureStore is a container in Azure's blob storage.
type azureStore struct {
	client *container.Client
	name   string
}

func (r *Reader) azure(_ context.Context, name string, given map[string]string) (objectStore, error) {
	prefixes := []string{"azure_storage_", "azure_"}
	options := readOptions(given, prefixes, nil)
	if options.first("account_name", "endpoint") == "" { // else what this machine has could go to somebody else's account
		options = readOptions(given, prefixes, azureEnvironment)
	}
	account, key := options["account_name"], options.first("account_key", "access_key", "master_key")
	endpoint := options["endpoint"]
	if options.on("use_emulator") {
		account, key = emulatorAccount, emulatorKey
		endpoint, options["allow_http"] = emulator+"/"+account, "true"
	}
	if endpoint == "" && account == "" {
		return nil, &Error{Code: Unreadable, Reason: "no Azure account; give azure_storage_account_name in the catalog or the environment"}
	}
	if endpoint == "" {
		endpoint = "https://" + account + ".blob.core.windows.net"
	}
	u, err := parseEndpoint(endpoint)
	if err == nil {
		err = options.encrypted(u)
	}
	if err != nil {
		return nil, err
	}
	u = u.JoinPath(name)
	client, err := r.azureClient(u, account, key, options)
	if err != nil {
		return nil, &Error{Code: Unreadable, Reason: "the Azure credentials cannot be used; check azure_storage_account_key or azure_storage_sas_token"}
	}
	return &azureStore{client, name}, nil
}

func (r *Reader) azureClient(u *url.URL, account, key string, options storageOptions) (*container.Client, error) {
	settings := &container.ClientOptions{ClientOptions: azcore.ClientOptions{Transport: bounded{connections}}}
	switch token := options.first("sas_token", "sas_key"); {
	case key != "":
		shared, err := container.NewSharedKeyCredential(account, key)
		if err != nil {
			return nil, err
		}
		return container.NewClientWithSharedKeyCredential(u.String(), shared, settings)
	case token != "":
		u.RawQuery = strings.TrimPrefix(token, "?")
		return container.NewClientWithNoCredential(u.String(), settings)
	case options.on("skip_signature"):
		return container.NewClientWithNoCredential(u.String(), settings)
	}
	identity, err := r.azureIdentity(options.first("tenant_id", "authority_id"), options["client_id"], options["client_secret"])
	if err != nil {
		return nil, err
	}
	return container.NewClient(u.String(), identity, settings)
}

// azureIdentity is that of an application, or of this machine. It keeps its tokens.
func (r *Reader) azureIdentity(tenant, id, secret string) (identity azcore.TokenCredential, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget()
	who := [3]string{tenant, id, secret}
	if known := r.identities[who]; known != nil {
		return known, nil
	}
	if secret != "" {
		identity, err = azidentity.NewClientSecretCredential(tenant, id, secret, nil)
	} else {
		identity, err = azidentity.NewDefaultAzureCredential(nil)
	}
	if err != nil {
		return nil, err
	}
	if r.identities == nil {
		r.identities = map[[3]string]azcore.TokenCredential{}
	}
	r.identities[who] = quiet{identity}
	return r.identities[who], nil
}

// quiet does not show what a token server answers, which may be anything.
type quiet struct{ azcore.TokenCredential }

// GetToken returns a token.
func (q quiet) GetToken(ctx context.Context, options policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := q.TokenCredential.GetToken(ctx, options)
	if err != nil && ctx.Err() == nil {
		err = &Error{Code: Unreadable, Reason: "no Azure credentials; give azure_storage_account_key in the catalog, or an identity to this machine"}
	}
	return token, err
}

func (*azureStore) sorted() bool { return true }

func (a *azureStore) list(ctx context.Context, q query) (l listing, err error) {
	var from *string
	if q.from != "" {
		from = &q.from
	}
	var most *int32
	if q.most > 0 {
		most = &q.most
	}
	var blobs []*container.BlobItem
	var next *string
	if q.deep {
		page, err := a.client.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &q.prefix, Marker: from, MaxResults: most}).NextPage(ctx)
		if err != nil {
			return l, a.failure(ctx, err)
		}
		if page.Segment == nil {
			return l, odd()
		}
		blobs, next = page.Segment.BlobItems, page.NextMarker
	} else {
		page, err := a.client.NewListBlobsHierarchyPager("/", &container.ListBlobsHierarchyOptions{Prefix: &q.prefix, Marker: from, MaxResults: most}).NextPage(ctx)
		if err != nil {
			return l, a.failure(ctx, err)
		}
		if page.Segment == nil {
			return l, odd()
		}
		blobs, next = page.Segment.BlobItems, page.NextMarker
		for _, f := range page.Segment.BlobPrefixes {
			l.folders = append(l.folders, aws.ToString(f.Name))
		}
	}
	for _, b := range blobs {
		if b.Name == nil || b.Properties == nil || b.Properties.ContentLength == nil {
			return l, odd()
		}
		l.objects = append(l.objects, object{*b.Name, *b.Properties.ContentLength, aws.ToTime(b.Properties.LastModified)})
	}
	l.next = aws.ToString(next)
	return l, nil
}

func (a *azureStore) get(ctx context.Context, key string, from, to int64, tag string) ([]byte, string, error) {
	options := &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: from, Count: to - from}}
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

func (a *azureStore) written(ctx context.Context, key string) (time.Time, error) {
	found, err := a.client.NewBlobClient(key).GetProperties(ctx, nil)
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
		return answered(code, a.name)
	}
	return silent(err)
}
