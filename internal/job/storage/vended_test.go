package storage_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

func pairs(text string) map[string]string {
	options := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		options[key] = value
	}
	return options
}

func TestAnOfferCountsOnlyWithAWholeKey(t *testing.T) {
	const key = "aws_access_key_id=i aws_secret_access_key=s"
	for _, c := range []struct{ locator, offer, own, want string }{
		{"s3://b/t", "access_key_id=i secret_access_key=s endpoint=E region=r", "", key + " aws_endpoint=E aws_region=r"},
		{"s3://b/t", key + " aws_endpoint_url_s3=E virtual_hosted_style_request=true region=r", "endpoint=own region=own", key + " aws_endpoint=own aws_region=own"},
		{"s3://b/t", key + " proxy_url=P metadata_endpoint=M aws_provider_scheme=ecs web_identity_token_file=/f conditional_put=disabled ddbTableName=d", "", key},
		{"s3://b/t", key + " aws_security_token=t", "", key + " aws_session_token=t"},
		{"s3://b/t", "skip_signature=true endpoint=E", "", "aws_skip_signature=true aws_endpoint=E"},
		{"s3://b/t", "skip_signature=true endpoint=E", "skip_signature=false", ""},
		{"s3://b/t", "endpoint=E", "", ""},
		{"s3://b/t", "endpoint=E access_key_id=i", "", ""},
		{"s3://b/t", "endpoint=E secret_access_key=s", "", ""},
		{"gs://b/t", "google_storage_token=t", "", "google_storage_token=t"},
		{"gs://b/t", "service_account=/etc/key.json base_url=E", "", ""},
		{"az://b/t", "azure_storage_sas_token=s account_name=a", "", "azure_storage_sas_key=s azure_storage_account_name=a"},
		{"az://b/t", "use_azure_cli=true endpoint=E", "", ""},
	} {
		at, _ := storage.Parse(c.locator)
		got, whole := at.Offered(pairs(c.offer)).With(pairs(c.own))
		if whole != (c.want != "") || whole && fmt.Sprint(got) != fmt.Sprint(pairs(c.want)) {
			t.Errorf("%+v: got %v, whole=%t", c, got, whole)
		}
	}
}

func TestNoOwnSecretGoesWithAVendedKey(t *testing.T) {
	at, _ := storage.Parse("s3://b/t")
	offer := at.Offered(pairs("access_key_id=i secret_access_key=s endpoint=E"))
	for own, want := range map[string]string{
		"region=r": "", "sse_customer_key_base64=k": storage.S3CustomerKey, "headers.x=k": "headers.x", "sse_customer_key_base64=k endpoint=own": "",
	} {
		if got := offer.Exposes(pairs(own)); got != want {
			t.Errorf("with %s, %q is exposed", own, got)
		}
	}
	options, _ := offer.With(nil)
	options[storage.Vended] = "lake"
	environ := []string{"AWS_ACCESS_KEY_ID=own", "AWS_SECRET_ACCESS_KEY=own", "AWS_SESSION_TOKEN=own", "AWS_SSE_CUSTOMER_KEY_BASE64=own"}
	if resolved := fmt.Sprint(at.Resolve(options, environ)); strings.Contains(resolved, "own") {
		t.Errorf("a master would use %s", resolved)
	}
	for _, variable := range environ {
		if name, _, _ := strings.Cut(variable, "="); !slices.Contains(at.Hidden(options, environ), name) {
			t.Errorf("Lance would see %s", name)
		}
	}
}
