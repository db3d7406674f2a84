//go:build real && linux

package real

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// identity is a user of SeaweedFS. Its key opens the catalog, and the store as far as its actions allow.
type identity struct {
	id, secret string
	actions    []string
}

var (
	// application writes the tables, and checks them afterwards.
	application = identity{"application", "secret-of-the-application", []string{"Admin"}}
	// maintainer and spectator may only call the catalog. The spectator gets read-only keys from it.
	maintainer = identity{"maintainer", "canary-of-the-maintainer", []string{"s3tables:Get*", "s3tables:List*", "s3tables:UpdateTable*"}}
	spectator  = identity{"spectator", "canary-of-the-spectator", []string{"s3tables:Get*", "s3tables:List*"}}
)

func (i identity) apiKey() string { return i.id + ":" + i.secret }

const (
	// realKeyLife is the shortest that SeaweedFS allows.
	realKeyLife = 900 * time.Second
	oauthLife   = 10 * time.Second

	vendingRole = "arn:aws:iam::000000000000:role/tables"
	// withoutVending is a flag for a server that names its endpoint, but vends no keys.
	withoutVending = "-s3.iceberg.credentialRole="

	iamConfig = `{
	"sts": {"issuer": "seaweedfs", "signingKey": %q, "tokenDuration": "1h", "maxSessionLength": "12h"},
	"policy": {"defaultEffect": "Deny"},
	"policies": [{"name": "all", "document": {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["*"]}]}}],
	"roles": [{"roleName": "tables", "roleArn": %q, "attachedPolicies": ["all"], "trustPolicy": {"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": {"Federated": "iceberg-catalog"}, "Action": ["sts:AssumeRoleWithCredentials"]}]}}]
}`
)

// seaweed is a SeaweedFS server, whose Lance namespace vends keys for one table each.
type seaweed struct {
	t       testing.TB
	server  *programs.Process
	folder  string
	direct  string // the URL of the namespace for applications, which the gateway neither counts nor disturbs
	catalog *catalogGateway
	store   *storeProxy
	objects *s3.Client // of the application
	buckets []string
}

// launchSeaweed starts a server without tables. It skips the test unless LANCEMASTER_SEAWEEDFS names the program.
func launchSeaweed(t testing.TB, flags ...string) *seaweed {
	t.Helper()
	program := os.Getenv("LANCEMASTER_SEAWEEDFS")
	if program == "" {
		t.Skip("make catalogs runs this")
	}
	at := programs.FreeAddresses(t, 9)
	s := &seaweed{t: t, folder: t.TempDir(), direct: "http://" + at[0]}
	s.catalog = newCatalogGateway(t, at[0])
	s.store = newStoreProxy(t, at[1], s.catalog)
	s.objects = s3.New(s3.Options{
		BaseEndpoint: &s.store.URL, UsePathStyle: true, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider(application.id, application.secret, ""),
	})
	s.writeIdentities(application, maintainer, spectator)
	signingKey := base64.StdEncoding.EncodeToString([]byte("thirty-two bytes that sign a key"))
	s.writeFile("iam.json", fmt.Appendf(nil, iamConfig, signingKey, vendingRole))

	args := []string{
		"server", "-dir=" + s.folder, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=64", "-volume.max=100", "-s3", "-s3.port.iceberg=0", "-s3.externalUrl=" + s.store.URL,
		"-s3.config=" + filepath.Join(s.folder, "s3.json"), "-s3.iam.config=" + filepath.Join(s.folder, "iam.json"),
		"-s3.iceberg.credentialRole=" + vendingRole, fmt.Sprint("-s3.iceberg.credentialDurationSeconds=", realKeyLife.Seconds()),
	}
	for i, name := range strings.Fields("s3.port.lance s3.port s3.port.grpc master.port master.port.grpc volume.port volume.port.grpc filer.port filer.port.grpc") {
		args = append(args, "-"+name+"="+portOf(at[i]))
	}
	s.server = programs.Launch(t, "weed", []string{fmt.Sprint("LANCE_OAUTH_TOKEN_EXPIRY=", oauthLife.Seconds())}, program, append(args, flags...)...)
	t.Cleanup(func() {
		s.server.Kill() // its orderly stop takes half a minute
		removeSockets(at)
	})
	s.awaitStatus(application, http.StatusOK)
	return s
}

// removeSockets removes the Unix sockets that SeaweedFS opens beside its ports. No flag moves them all.
func removeSockets(addresses []string) {
	for _, address := range addresses {
		sockets, _ := filepath.Glob("/tmp/seaweedfs-*-" + portOf(address) + ".sock")
		for _, socket := range sockets {
			_ = os.Remove(socket)
		}
	}
}

func (s *seaweed) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *seaweed) writeFile(name string, content []byte) {
	s.check(os.WriteFile(filepath.Join(s.folder, name), content, 0o600))
}

func (s *seaweed) writeIdentities(identities ...identity) {
	var entries []any
	for _, i := range identities {
		keys := []map[string]string{{"accessKey": i.id, "secretKey": i.secret}}
		entries = append(entries, map[string]any{"name": i.id, "credentials": keys, "actions": i.actions})
	}
	content, err := json.Marshal(map[string]any{"identities": entries})
	s.check(err)
	s.writeFile("s3.json", content)
}

// revokeMaintainer replaces the maintainer's secret. That also ends the keys that were vended to it.
func (s *seaweed) revokeMaintainer() {
	s.writeIdentities(application, identity{maintainer.id, "another-secret", maintainer.actions}, spectator)
	s.server.Signal(syscall.SIGHUP)
	s.awaitStatus(maintainer, http.StatusUnauthorized)
}

func (s *seaweed) awaitStatus(caller identity, want int) {
	s.t.Helper()
	programs.Eventually(s.t, patience, func() string {
		if !s.server.Running() {
			s.t.Fatal("SeaweedFS has ended")
		}
		if status, text := s.fetch(http.MethodGet, s.direct+"/v1/namespace/$/list", caller.apiKey(), ""); status != want {
			return fmt.Sprintf("the namespace answers %d: %s", status, text)
		}
		return ""
	})
}

// fetch returns the status and the text of an answer, or 0 and the error.
func (s *seaweed) fetch(method, url, apiKey, body string) (status int, text string) {
	request, err := http.NewRequestWithContext(s.t.Context(), method, url, strings.NewReader(body))
	s.check(err)
	if apiKey != "" {
		request.Header.Set("X-Api-Key", apiKey)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	s.check(err)
	return response.StatusCode, string(content)
}

// post calls the namespace as the application. The parts of a name are separated by slashes.
func (s *seaweed) post(kind, name, action, body string) string {
	s.t.Helper()
	url := fmt.Sprintf("%s/v1/%s/%s/%s", s.direct, kind, strings.ReplaceAll(name, "/", "$"), action)
	status, text := s.fetch(http.MethodPost, url, application.apiKey(), body)
	if status != http.StatusOK {
		s.t.Fatalf("%s: %d: %s", url, status, text)
	}
	return text
}

// createNamespaces creates the bucket and the namespaces of the table BUCKET/NAMESPACE/.../TABLE.
func (s *seaweed) createNamespaces(name string) {
	s.t.Helper()
	parts := strings.Split(name, "/")
	for depth := 1; depth < len(parts); depth++ {
		s.post("namespace", strings.Join(parts[:depth], "/"), "create", `{"mode": "ExistOk"}`)
	}
	if !slices.Contains(s.buckets, parts[0]) {
		s.buckets = append(s.buckets, parts[0])
	}
}

// createTable declares a table, and writes the rows of table.py into it.
func (s *seaweed) createTable(name string, rows int) *table {
	s.t.Helper()
	s.createNamespaces(name)
	s.post("table", name, "declare", "{}")
	tb := s.table(name)
	tb.lance("make", fmt.Sprint(rows))
	return tb
}

// table returns a table of the namespace, as the application opens it.
func (s *seaweed) table(name string) *table {
	s.t.Helper()
	described := decoded[struct{ Location string }](s.t, s.post("table", name, "describe", "{}"))
	return &table{t: s.t, name: "lake/" + name, address: described.Location, lanceEnv: s.applicationEnv()}
}

// catalogID is the name by which the gateway knows a table.
func (tb *table) catalogID() string { return strings.TrimPrefix(tb.name, "lake/") }

func (s *seaweed) applicationEnv() []string {
	return []string{
		"AWS_ENDPOINT=" + s.store.URL, "AWS_ALLOW_HTTP=true", "AWS_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + application.id, "AWS_SECRET_ACCESS_KEY=" + application.secret,
	}
}

func bucketAndKey(uri string) (bucket, key *string) {
	before, after, _ := strings.Cut(strings.TrimPrefix(uri, "s3://"), "/")
	return &before, &after
}

// files returns the URIs that begin with a prefix, in order.
func (s *seaweed) files(prefix string) (uris []string) {
	s.t.Helper()
	bucket, key := bucketAndKey(prefix)
	pages := s3.NewListObjectsV2Paginator(s.objects, &s3.ListObjectsV2Input{Bucket: bucket, Prefix: key})
	for pages.HasMorePages() {
		page, err := pages.NextPage(s.t.Context())
		s.check(err)
		for _, object := range page.Contents {
			if !strings.HasSuffix(*object.Key, "/") {
				uris = append(uris, "s3://"+*bucket+"/"+*object.Key)
			}
		}
	}
	slices.Sort(uris)
	return uris
}

func (s *seaweed) remove(uri string) {
	s.t.Helper()
	bucket, key := bucketAndKey(uri)
	_, err := s.objects.DeleteObject(s.t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: key})
	s.check(err)
}
