package catalog_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
)

func TestCatalogsStoreNoSecret(t *testing.T) {
	for _, c := range []struct {
		key, value string
		stored     bool
	}{
		{"aws_secret_access_key", "hunter2", false},
		{"azure_storage_connection_string", "DefaultEndpointsProtocol=https;AccountName=a;AccountKey=hunter2==;EndpointSuffix=x", false},
		{"azure_endpoint", "https://a.blob.example.com/c?sv=2024&sp=r&sig=hunter2", false},
		{"container", "BlobEndpoint=https://a.example.com;SharedAccessSignature=sv=1&sig=hunter2", false},
		{"headers", "auth=Bearer hunter2", false},
		{"auth", "Basic aHVudGVyMg==", false},
		{"endpoint", "https://me:hunter2@store.example.com", false},
		{"endpoint", "me:hunter2@store.example.com", false},
		{"google_service_account", `{"type":"service_account","private_key":"hunter2"}`, false},

		{"skip_signature", "true", true},
		{"aws_access_key_id", "AKIAIOSFODNN7EXAMPLE", true},
		{"endpoint", "https://0123456789abcdef0123456789abcdef.store.example.com", true}, // an account's id
		{"google_service_account", "/etc/gcp/account.json", true},
		{"aws_sse_kms_key_id", "arn:aws:kms:eu-west-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab", true},
	} {
		refusal := catalog.Check(&catalog.Catalog{
			Name: "c", Options: []catalog.Option{{Key: c.key, Value: c.value}}, Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
		})
		if (refusal == nil) != c.stored {
			t.Errorf("%s=%s: %v", c.key, c.value, refusal)
		}
		if refusal != nil && strings.Contains(refusal.Error()+refusal.Next, "hunter2") {
			t.Errorf("the refusal repeats the secret: %v", refusal)
		}
	}
}
