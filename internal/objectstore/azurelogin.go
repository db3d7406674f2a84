package objectstore

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// The ways to sign in to Azure, as the option azure_credential_type names them.
const (
	byToken    = "bearer_token"
	byKey      = "access_key"
	byWorkload = "workload_identity"
	bySecret   = "client_secret"
	bySAS      = "sas_token"
	byCLI      = "azure_cli"
	byMachine  = "managed_identity"
)

// azureWay returns the way that Lance takes: the named one, else the first for which the options are complete.
func azureWay(o storage.Options) string {
	application := o[storage.AzureClient] != "" && o[storage.AzureTenant] != ""
	switch named := o[storage.AzureCredential]; {
	case named != "" && named != "auto":
		return named
	case o[storage.AzureToken] != "":
		return byToken
	case o[storage.AzureKey] != "":
		return byKey
	case application && o[storage.AzureTokenFile] != "":
		return byWorkload
	case application && o[storage.AzureSecret] != "":
		return bySecret
	case o[storage.AzureSAS] != "":
		return bySAS
	case o.On(storage.AzureCLI):
		return byCLI
	}
	return byMachine
}

func (c *Client) azureClient(u *url.URL, o storage.Options, settings *container.ClientOptions) (*container.Client, error) {
	switch way := azureWay(o); {
	case o.On(storage.AzureAnonymous):
		return container.NewClientWithNoCredential(u.String(), settings)
	case way == byToken:
		return container.NewClient(u.String(), staticToken(o[storage.AzureToken]), settings)
	case way == bySAS:
		u.RawQuery = sasQuery(o[storage.AzureSAS])
		return container.NewClientWithNoCredential(u.String(), settings)
	case way == byKey:
		shared, err := container.NewSharedKeyCredential(o[storage.AzureAccount], o[storage.AzureKey])
		if err != nil {
			return nil, misconfigured("the Azure credentials cannot be used: azure_storage_account_key is not in base64")
		}
		return container.NewClientWithSharedKeyCredential(u.String(), shared, settings)
	default:
		identity, err := c.azureIdentity(azureLogin{
			way, o[storage.AzureAuthority], o[storage.AzureTenant], o[storage.AzureClient], o[storage.AzureSecret],
			o[storage.AzureTokenFile], o[storage.AzureObject], o[storage.AzureResource],
		})
		if err != nil {
			return nil, err
		}
		return container.NewClient(u.String(), identity, settings)
	}
}

// sasQuery takes a shared access signature as Lance does: percent-encoded or not, with a plus that is no space.
func sasQuery(sas string) string {
	query := url.Values{}
	for pair := range strings.SplitSeq(strings.TrimLeft(uri.UnescapePath(sas), "?"), "&") {
		if key, value, ok := strings.Cut(strings.TrimSpace(pair), "="); ok {
			query.Add(key, value)
		}
	}
	return query.Encode()
}

// staticToken is a bearer token that nobody renews.
type staticToken string

// GetToken returns the token.
func (t staticToken) GetToken(context.Context, policy.TokenRequestOptions) (azcore.AccessToken, error) {
	return azcore.AccessToken{Token: string(t), ExpiresOn: time.Now().Add(time.Hour)}, nil
}

// azureLogin is all that selects an identity: that of an application, or of this machine.
type azureLogin struct{ way, authority, tenant, client, secret, tokenFile, object, resource string }

func (l azureLogin) identity() (azcore.TokenCredential, error) {
	settings := azcore.ClientOptions{Cloud: cloud.Configuration{ActiveDirectoryAuthorityHost: l.authority}}
	switch {
	case l.way == bySecret:
		return azidentity.NewClientSecretCredential(l.tenant, l.client, l.secret,
			&azidentity.ClientSecretCredentialOptions{ClientOptions: settings, DisableInstanceDiscovery: l.authority != ""})
	case l.way == byWorkload:
		return azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{
			ClientOptions: settings, TenantID: l.tenant, ClientID: l.client, TokenFilePath: l.tokenFile, DisableInstanceDiscovery: l.authority != "",
		})
	case l.way == byCLI:
		return azidentity.NewAzureCLICredential(nil)
	case l.way != byMachine:
		return nil, errors.ErrUnsupported
	case l.object != "":
		return azidentity.NewManagedIdentityCredential(&azidentity.ManagedIdentityCredentialOptions{ID: azidentity.ObjectID(l.object)})
	case l.resource != "":
		return azidentity.NewManagedIdentityCredential(&azidentity.ManagedIdentityCredentialOptions{ID: azidentity.ResourceID(l.resource)})
	case l.client != "" && l.tenant == "":
		return azidentity.NewManagedIdentityCredential(&azidentity.ManagedIdentityCredentialOptions{ID: azidentity.ClientID(l.client)})
	}
	return azidentity.NewDefaultAzureCredential(nil)
}

// azureIdentity returns an identity, which keeps its tokens.
func (c *Client) azureIdentity(login azureLogin) (azcore.TokenCredential, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget()
	if known := c.identities[login]; known != nil {
		return known, nil
	}
	identity, err := login.identity()
	if err != nil {
		return nil, misconfigured("the Azure credentials cannot be used; check azure_credential_type, the tenant, the client and the authority's host")
	}
	if c.identities == nil {
		c.identities = map[azureLogin]azcore.TokenCredential{}
	}
	c.identities[login] = quiet{identity, login.way}
	return c.identities[login], nil
}

// quiet does not show what a token server answers, which may be anything.
type quiet struct {
	azcore.TokenCredential
	way string
}

// GetToken returns a token.
func (q quiet) GetToken(ctx context.Context, options policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := q.TokenCredential.GetToken(ctx, options)
	switch {
	case err == nil || ctx.Err() != nil:
	case q.way == byMachine:
		err = misconfigured("no Azure credentials for this account; give azure_storage_account_key or azure_storage_sas_token in the catalog, or an identity to this machine")
	default:
		err = misconfigured("Azure gives no token by " + q.way + "; check the tenant, the client and its secret")
	}
	return token, err
}
