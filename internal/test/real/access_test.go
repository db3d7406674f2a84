//go:build real

package real

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// succeeds runs a command that must succeed, and returns all that it prints.
func (tb *table) succeeds(args ...string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, tb.env, programs.Path(tb.t, "lancemaster"), args...)
	if r.Code != 0 {
		tb.t.Fatalf("%v: %s", args, r)
	}
	return r.Stdout + r.Stderr
}

func (tb *table) maintain(name string) {
	tb.t.Helper()
	tb.succeeds("index", "create", name, "id", "--wait")
	tb.lance("append", "3")
	for _, task := range []string{"optimize", "compact"} {
		tb.succeeds("table", task, name, "--wait")
	}
	tb.succeeds("table", "cleanup", name, "--older-than", "1s", "--wait")
	if l := tb.look("id_idx"); l.Covered != l.Rows || !l.Used {
		tb.t.Errorf("the index of %s is %+v", name, l)
	}
}

// One worker, whose variables are for a store of its own, maintains a table there and one in a catalog's store. That
// store is in another region than the catalog says, and wants all that Amazon can want.
func TestWorkerBesideItsVariables(t *testing.T) {
	own := programs.LaunchS3(t)
	g := newGate(t, demands{region: "eu-west-1", payer: true, customer: true, hidesMissing: true})
	lake := &programs.S3{Bucket: "s3://lake", Variables: []string{
		"AWS_ENDPOINT=" + g.URL, "AWS_ALLOW_HTTP=true", "AWS_REGION=eu-west-1", "AWS_ACCESS_KEY_ID=" + gateKeyID, "AWS_SECRET_ACCESS_KEY=" + gateSecret,
		"AWS_REQUEST_PAYER=true", "AWS_SERVER_SIDE_ENCRYPTION=sse-c", "AWS_SSE_CUSTOMER_KEY_BASE64=" + customerKey,
	}}
	far := newTable(t, 1000, lake)
	near := &table{t: t, address: own.Bucket + "/C%23/50%25 größe%3F$.lance", lanceEnv: own.Env()}
	near.lance("make", "1000")
	at := programs.FreeAddresses(t, 4)
	far.env = []string{"LANCEMASTER_ADDR=" + at[0]}
	near.env = far.env
	for _, pair := range append(own.Env(), "AWS_ENDPOINT_URL_S3="+own.Endpoint, "AWS_SESSION_TOKEN=") {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	far.serve(t.TempDir(), at)
	far.worker(at)
	t.Setenv("AWS_ENDPOINT_URL_S3", g.URL) // for Lance itself; the processes have their copies
	near.lanceEnv = append(near.lanceEnv, "AWS_ENDPOINT_URL_S3="+own.Endpoint)
	unsetenv(t, "AWS_SESSION_TOKEN")

	far.succeeds("settings", "set", "admission.enabled=true", "admission.any_address=true", "backend.heartbeat_interval=1s")
	create := []string{"catalog", "create", "lake", "s3a://lake/db"}
	for _, option := range []string{
		"endpoint=" + g.URL, "allow_http=1", "region=us-east-2", "access_key_id=" + gateKeyID, "secret_access_key=file:" + keyFile(t, gateSecret),
		"aws_request_payer=yes", "aws_server_side_encryption=sse-c", "aws_sse_customer_key_base64=file:" + keyFile(t, customerKey),
	} {
		create = append(create, "--option", option)
	}
	if out := far.succeeds(create...); !strings.Contains(out, "the bucket is in the region eu-west-1") {
		t.Errorf("the creation says %s", out)
	}
	far.maintain("lake/items")
	far.succeeds("index", "drop", "s3a://lake/db/items.lance", "id_idx", "--wait")
	near.maintain(near.address)
}

// Each fault of a catalog is a warning when it is created or changed, and of the doctor.
func TestCatalogWarnings(t *testing.T) {
	s3 := programs.LaunchS3(t)
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writeS3Error(w, http.StatusServiceUnavailable, "SlowDown")
	}))
	t.Cleanup(busy.Close)
	tb := &table{t: t, folder: t.TempDir()}
	tb.up()
	if out := tb.succeeds(slices.Concat([]string{"catalog", "create", "good", s3.Bucket + "/good"}, s3.Options())...); strings.Contains(out, "warning") {
		t.Errorf("a sound catalog: %s", out)
	}
	faults := []struct{ name, option, warning string }{
		{"key", "aws_secret_access_key=file:" + keyFile(t, "wrong"), "the secret does not belong to the access key"},
		{"file", "aws_secret_access_key=file:/nowhere", "cannot be resolved"},
		{"typo", "regoin=x", `"regoin"; the nearest name is region`},
		{"switch", "allow_http=maybe", "allow_http must be true or false"},
		{"region", "region=eu-west-3", "the bucket is in the region us-east-1"},
		{"busy", "endpoint=" + busy.URL, "the store is throttling requests"},
	}
	for _, f := range faults {
		tb.succeeds(slices.Concat([]string{"catalog", "create", f.name, s3.Bucket + "/" + f.name}, s3.Options())...)
		if out := tb.succeeds("catalog", "update", f.name, "--option", f.option); !strings.Contains(out, f.warning) {
			t.Errorf("with %s: %s", f.option, out)
		}
	}
	tb.says("next: try again later", "table", "inspect", "busy/items")
	if out := tb.succeeds(slices.Concat([]string{"catalog", "create", "none", "s3://sea"}, s3.Options())...); !strings.Contains(out, `no bucket "sea"`) {
		t.Errorf("without a bucket: %s", out)
	}
	out := tb.succeeds("doctor")
	for _, f := range faults {
		if !strings.Contains(out, "WARN  catalog "+f.name) || !strings.Contains(out, f.warning) || strings.Contains(out, "catalog good") {
			t.Errorf("of %s the doctor says: %s", f.name, out)
		}
	}
}

// Containers of one name in two accounts are two catalogs, and each job changes the right table.
func checkAzureAccounts(t *testing.T) {
	server := azurite(t, "first", "second")
	first, second := newTable(t, 1000, azureAccount(t, server, "first")), newTable(t, 2000, azureAccount(t, server, "second"))
	first.up()
	second.env = first.env
	if out := first.succeeds(append([]string{"catalog", "create", "other", "az://lake/db"}, second.s3.Options()...)...); strings.Contains(out, "warning") {
		t.Error(out)
	}
	second.maintain("other/items")
	if l := first.look("id_idx"); l.Indexes != 0 {
		t.Errorf("the table in the first account has %+v", l)
	}
	first.maintain("abfss://lake@first.dfs.core.windows.net/db/items.lance")
}
