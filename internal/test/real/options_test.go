//go:build real

package real

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

var setups = flag.Int("setups", 16, "how many sets of options are compared with pylance, for each kind of store")

// pylance runs options.py.
type pylance struct {
	questions *json.Encoder
	answers   *json.Decoder
}

// newPylance also keeps this process and that one from every store and credential but the test's own.
func newPylance(t *testing.T) pylance {
	t.Helper()
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); slices.ContainsFunc(storage.Providers(), func(p *storage.Provider) bool { return p.Name(name) != "" }) || name == "AWS_PROFILE" {
			unsetenv(t, name)
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("HOME", t.TempDir())
	cmd := exec.CommandContext(t.Context(), python, "-m", "real.options")
	cmd.Env = programs.Environment(append(moduleEnv(t), "LANCE_LOG=error")...)
	cmd.Dir = t.TempDir()
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's end kills it
	return pylance{json.NewEncoder(in), json.NewDecoder(out)}
}

func unsetenv(t *testing.T, name string) {
	t.Setenv(name, "") // which restores it
	_ = os.Unsetenv(name)
}

// try returns why pylance cannot read or write a table, or nothing.
func (p pylance) try(t *testing.T, uri string, options map[string]string, env []string, write bool) (failure string) {
	t.Helper()
	if err := p.questions.Encode([]any{"attempt", uri, map[string]any{"options": options, "env": env, "write": write}}); err != nil {
		t.Fatal(err)
	}
	var answer map[string]string
	if err := p.answers.Decode(&answer); err != nil {
		t.Fatal(err)
	}
	return answer["error"]
}

// setup is one way to configure the access to a table. It spells the names itself, so as not to trust package storage.
type setup struct {
	*mathrand.Rand
	uri            string
	options        map[string]string
	master, worker []string // their variables
}

func (s *setup) oneOf(choices ...string) string { return choices[s.IntN(len(choices))] }
func (s *setup) sometimes() bool                { return s.IntN(3) == 0 }
func (s *setup) yes() string                    { return s.oneOf("true", "True", "1", "on", "YES", "y") }

func (s *setup) option(names, value string) {
	name := s.oneOf(strings.Fields(names)...)
	s.options[s.oneOf(name, name, strings.ToUpper(name))] = value
}

func (s *setup) variable(names, value string) string {
	return strings.ToUpper(s.oneOf(strings.Fields(names)...)) + "=" + value
}

// address gives a setting in the catalog, or to the master alone. It reports whether it is in the catalog.
func (s *setup) address(names, value string) bool {
	if s.sometimes() {
		s.master = append(s.master, s.variable(names, value))
		return false
	}
	s.option(names, value)
	return true
}

// secret gives a setting in the catalog, or to each machine.
func (s *setup) secret(inCatalog bool, names, value string) {
	if inCatalog {
		s.option(names, value)
	} else {
		s.master, s.worker = append(s.master, s.variable(names, value)), append(s.worker, s.variable(names, value))
	}
}

// stray gives the worker, and sometimes the master, variables that are meant for something else.
func (s *setup) stray(variables ...string) {
	s.worker = append(s.worker, variables...)
	if s.sometimes() {
		s.master = append(s.master, variables...)
	}
}

// compare holds that a master reads what pylance opens, and that a worker can write what a master reads.
func compare(t *testing.T, p pylance, draw func(*testing.T, *setup)) {
	opened := 0
	for seed := range uint64(*setups) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &setup{Rand: mathrand.New(mathrand.NewPCG(seed, 1)), options: map[string]string{}}
			draw(t, s)
			t.Logf("%s with %.60q\nmaster: %.80q\nworker: %.80q", s.uri, s.options, s.master, s.worker)
			failure := p.try(t, s.uri, s.options, s.master, false)
			if failure == "" {
				opened++
			}
			for _, pair := range s.master {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			var reader inspect.Reader
			d, err := reader.Open(t.Context(), s.uri, s.options)
			if err != nil {
				if failure == "" || lance.NextOf(err).Next == "" || strings.Contains(err.Error(), "of-the-gate") {
					t.Errorf("the master says %v, and pylance %q", err, failure)
				}
				return
			}
			for version, there := range map[int64]bool{d.Version: true, d.Version + 1: false} {
				if at, err := new(inspect.Reader).Written(t.Context(), s.uri, s.options, version, lance.V2); err != nil || at.IsZero() == there {
					t.Errorf("version %d of %d was written at %v: %v", version, d.Version, at, err)
				}
			}
			s.checkWorker(t, p, reader.FS.ForWorker(t.Context(), s.uri, s.options, true))
		})
	}
	if opened < *setups/3 {
		t.Errorf("pylance opened only %d of %d", opened, *setups)
	}
}

func (s *setup) checkWorker(t *testing.T, p pylance, sent map[string]string) {
	for _, secret := range []string{gateSecret, gateToken, customerKey, azureKey} {
		if strings.Contains(fmt.Sprint(sent), secret) && !strings.Contains(fmt.Sprint(s.options), secret) {
			t.Errorf("a secret of the master's machine is in %v", sent)
		}
	}
	at, _ := storage.Parse(s.uri)
	options := at.TakeOver(sent, s.worker)
	hidden := at.Hidden(options, s.worker)
	env := slices.DeleteFunc(s.worker, func(pair string) bool { return slices.Contains(hidden, pair[:strings.Index(pair, "=")]) })
	if failure := p.try(t, at.String(), options, env, true); failure != "" {
		t.Errorf("the worker, with %.60q, says %s", options, failure)
	}
}

func TestS3OptionsAsInLance(t *testing.T) {
	p, g, elsewhere := newPylance(t), newGate(t, demands{region: "eu-west-1"}), decoy(t)
	const uri = "s3://lake/db/t.lance"
	plain := map[string]string{"endpoint": g.URL, "allow_http": "true", "region": "eu-west-1", "access_key_id": gateKeyID, "secret_access_key": gateSecret}
	if failure := p.try(t, uri, plain, nil, true); failure != "" {
		t.Fatal(failure)
	}
	compare(t, p, func(t *testing.T, s *setup) {
		s.uri = s.oneOf(uri, uri, uri, uri, "s3a://lake/db/t.lance")
		d := &demands{s.oneOf("eu-west-1", "us-west-2"), s.sometimes(), s.sometimes(), s.sometimes(), s.sometimes(), s.sometimes()}
		g.demands.Store(d)
		s.s3Endpoint(t, g.URL, elsewhere)
		s.address("allow_http aws_allow_http", s.yes())
		if region := s.oneOf(d.region, d.region, d.region, d.region, "ap-south-1", ""); region != "" && s.address("region aws_region", region) {
			s.stray("AWS_REGION=sa-east-1")
		}
		own := !s.sometimes()
		s.secret(own, "aws_access_key_id access_key_id", s.oneOf(append(slices.Repeat([]string{gateKeyID}, 11), "AKIAWRONG")...))
		s.secret(own, "aws_secret_access_key secret_access_key", gateSecret)
		if d.token {
			s.secret(own, "aws_session_token aws_token session_token token", gateToken)
		}
		if own {
			s.stray("AWS_ACCESS_KEY_ID=AKIAOTHER", "AWS_SECRET_ACCESS_KEY=other", s.oneOf("AWS_SESSION_TOKEN=other", "AWS_SKIP_SIGNATURE=true"))
		}
		if d.payer {
			s.address("aws_request_payer request_payer", s.oneOf(s.yes(), "requester"))
		}
		if d.customer {
			s.secret(own, "aws_server_side_encryption server_side_encryption", "sse-c")
			s.secret(own, "aws_sse_customer_key_base64 sse_customer_key_base64", customerKey)
		}
		if d.header {
			s.options["headers.x-tenant"] = "blue"
		}
	})
}

func (s *setup) s3Endpoint(t *testing.T, endpoint, elsewhere string) {
	const names = "endpoint endpoint_url aws_endpoint aws_endpoint_url aws_endpoint_url_s3"
	switch s.IntN(6) {
	case 0:
		s.master = append(s.master, "AWS_PROFILE=lake", "AWS_CONFIG_FILE="+keyFile(t, "[profile lake]\nendpoint_url = "+endpoint+"\n"))
	case 1:
		s.option(names, elsewhere)
		s.option("proxy_url aws_proxy_url", endpoint)
	case 2:
		s.option(names, endpoint+"/lake")
		s.address("virtual_hosted_style_request aws_virtual_hosted_style_request", s.yes())
	default:
		if s.address(names, endpoint+s.oneOf("", "/")) {
			s.stray(s.variable(names, elsewhere))
			s.worker = append(s.worker, "AWS_VIRTUAL_HOSTED_STYLE_REQUEST=true")
		}
	}
}

func TestGoogleOptionsAsInLance(t *testing.T) {
	p, store, elsewhere := newPylance(t), memoryStore(t), decoy(t)
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private)})
	key := fmt.Sprintf(`{"type":"service_account","client_email":"t@lake.example","private_key_id":"1","private_key":%q}`, text)
	var demanded string // the beginning of the header; it changes while no request is under way
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if given := r.Header.Get("Authorization"); !strings.HasPrefix(given, demanded) {
			writeS3Error(w, http.StatusUnauthorized, "AuthenticationRequired")
			return
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	const uri = "gs://lake/db/t.lance"
	if failure := p.try(t, uri, map[string]string{"base_url": server.URL, "allow_http": "true", "bearer_token": "t"}, nil, true); failure != "" {
		t.Fatal(failure)
	}
	compare(t, p, func(t *testing.T, s *setup) {
		s.uri, demanded = uri, "Bearer ey" // a token that the key has signed
		s.address("allow_http google_allow_http", s.yes())
		if s.address("google_base_url base_url", server.URL) {
			s.stray("GOOGLE_BASE_URL=" + elsewhere)
		}
		own := !s.sometimes()
		switch s.IntN(4) {
		case 0:
			s.secret(own, "google_service_account_key service_account_key", key)
		case 1:
			s.secret(own, "google_service_account service_account google_service_account_path service_account_path", keyFile(t, key))
		case 2:
			s.secret(own, "google_application_credentials application_credentials", keyFile(t, key))
		default:
			demanded = "Bearer " + gateToken
			s.secret(own, "google_bearer_token bearer_token", gateToken)
			if s.sometimes() && own {
				s.options["google_storage_token"], demanded = gateSecret, "Bearer "+gateSecret
			}
		}
		if own {
			s.stray(s.oneOf("GOOGLE_STORAGE_TOKEN=other", "GOOGLE_SERVICE_ACCOUNT=/nowhere", "GOOGLE_SKIP_SIGNATURE=true"))
		}
	})
}

func checkAzureOptions(t *testing.T) {
	const account = "devstoreaccount1"
	p, behind, elsewhere := newPylance(t), azurite(t, account), decoy(t)
	signed, err := azureContainer(t, behind, account).GetSASURL(sas.ContainerPermissions{Read: true, Write: true, Create: true, List: true, Delete: true}, time.Now().Add(time.Hour), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, signature, _ := strings.Cut(signed, "?")
	target, _ := url.Parse(behind)
	server := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		if r.In.Header.Get("Authorization") == "Bearer "+gateToken { // Azurite takes tokens only with TLS
			r.Out.Header.Del("Authorization")
			r.Out.URL.RawQuery = strings.TrimPrefix(r.Out.URL.RawQuery+"&"+signature, "&")
		}
	}})
	t.Cleanup(server.Close)
	if failure := p.try(t, "az://lake/t.lance", nil, azureAccount(t, behind, account).Variables, true); failure != "" {
		t.Fatal(failure)
	}
	compare(t, p, func(_ *testing.T, s *setup) {
		s.uri = s.oneOf("az", "abfss", "abfss", "abfs") + "://lake" + s.oneOf("", "@"+account+".dfs.core.windows.net", "@"+account+".blob.core.windows.net") + "/t.lance"
		own := !s.sometimes()
		s.secret(own, "azure_storage_account_name account_name", account)
		s.address("allow_http azure_allow_http", s.yes())
		if s.sometimes() {
			s.secret(own, "azure_storage_use_emulator use_emulator", s.yes())
			s.secret(false, "azurite_blob_storage_url", server.URL)
		} else if s.address("azure_storage_endpoint azure_endpoint endpoint", server.URL+"/"+account) {
			s.stray("AZURE_STORAGE_ENDPOINT=" + elsewhere)
		}
		switch s.IntN(3) {
		case 0:
			s.secret(own, "azure_storage_account_key azure_storage_access_key azure_storage_master_key master_key account_key access_key", azureKey)
		case 1:
			decoded, _ := url.PathUnescape(signature)
			s.secret(own, "azure_storage_sas_key azure_storage_sas_token sas_key sas_token", s.oneOf(signature, "?"+signature, decoded))
		default:
			s.secret(own, "azure_storage_token bearer_token token", gateToken)
		}
		if own {
			s.stray("AZURE_STORAGE_ACCOUNT_NAME=other", s.oneOf("AZURE_STORAGE_ACCOUNT_KEY=b3RoZXI=", "AZURE_STORAGE_TOKEN=other"))
		}
	})
}
