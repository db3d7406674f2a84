package lance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

const testSecret = "hunter2hunter2"

// store is an S3 server with one bucket, lake.
type store struct {
	*httptest.Server
	t        *testing.T
	backend  gofakes3.Backend
	requests atomic.Int64
	front    func(w http.ResponseWriter, r *http.Request) (answered bool) // may answer itself
}

func newStore(t *testing.T) *store {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE", "AWS_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT", "AWS_ENDPOINT_URL_S3", "AWS_ALLOW_HTTP"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "none"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "none"))
	s := &store{t: t, backend: s3mem.New()}
	server := gofakes3.New(s.backend).Server()
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		if s.front == nil || !s.front(w, r) {
			server.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.Close)
	if err := s.backend.CreateBucket("lake"); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *store) put(key string, data []byte) {
	s.t.Helper()
	if _, err := s.backend.PutObject("lake", key, map[string]string{}, bytes.NewReader(data), int64(len(data)), nil); err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) options() map[string]string {
	return map[string]string{
		"aws_endpoint": s.URL, "allow_http": "true", "aws_access_key_id": "someone", "AWS_SECRET_ACCESS_KEY": testSecret, "region": "eu-west-1",
	}
}

// open also returns how many requests it took.
func (s *store) open(locator string) (*Dataset, int64, error) {
	before := s.requests.Load()
	d, err := new(Reader).Open(s.t.Context(), locator, s.options())
	return d, s.requests.Load() - before, err
}

func TestS3Fixtures(t *testing.T) {
	s := newStore(t)
	for _, name := range datasetNames {
		files, err := filepath.Glob(filepath.Join(fixtures, name, versionsDir, "*"))
		if err != nil || len(files) == 0 {
			t.Fatal(files, err)
		}
		for _, file := range files {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s.put("db/"+name+"/"+versionsDir+"/"+filepath.Base(file), data)
		}
		got, requests, err := s.open("s3://lake/db/" + name)
		if err != nil || !reflect.DeepEqual(got, fixtureTable[name]) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
		if requests != 2 {
			t.Errorf("%s took %d requests, want a listing and a read", name, requests)
		}
		// Google's storage speaks the same protocol.
		key := fmt.Sprintf(`{"gcs_base_url":%q,"disable_oauth":true}`, s.URL)
		got, err = new(Reader).Open(t.Context(), "gs://lake/db/"+name, map[string]string{"google_service_account_key": key, "allow_http": "true"})
		if err != nil || !reflect.DeepEqual(got, fixtureTable[name]) {
			t.Errorf("%s in Google's storage: got %+v, %v", name, got, err)
		}
	}
}

// TestS3OfTheEnvironment: a store that Lance finds by variables is found here, too.
func TestS3OfTheEnvironment(t *testing.T) {
	s := newStore(t)
	s.put("t/_versions/1.manifest", file(one(), nil))
	t.Setenv("AWS_ENDPOINT", s.URL)
	t.Setenv("AWS_ALLOW_HTTP", "true")
	t.Setenv("AWS_ACCESS_KEY_ID", "someone")
	t.Setenv("AWS_SECRET_ACCESS_KEY", testSecret)
	if d, err := new(Reader).Open(t.Context(), "s3://lake/t", nil); err != nil || d.Version != 1 {
		t.Errorf("got %+v, %v", d, err)
	}
}

func TestS3EscapedKeys(t *testing.T) {
	s := newStore(t)
	for _, key := range []string{"a%b/t", "t%41", "C#/t", "why?", "1a_shop$orders", "a b+c/größe"} {
		s.put(key+"/_versions/1.manifest", file(one(), nil))
		if _, _, err := s.open("s3://lake/" + uri.EscapePath(key)); err != nil {
			t.Error(err)
		}
	}
}

func TestS3FindsTheNewest(t *testing.T) {
	s := newStore(t)
	v := func(n int64) []byte { return file(msg{}.raw(1, column(0, "id", "int64")).int(3, n), nil) }
	const versions = 1100 // more than a page
	for n := int64(1); n <= versions; n++ {
		s.put(fmt.Sprintf("old/_versions/%d.manifest", n), v(n))
		s.put("new/_versions/"+v2Name(uint64(n)), v(n))
	}
	s.put("new/_versions/.tmp_7.manifest", nil)
	for locator, want := range map[string]int64{"s3://lake/old": 4, "s3://lake/new": 2} {
		d, requests, err := s.open(locator)
		if err != nil || d.Version != versions || requests != want {
			t.Errorf("%s: got %+v in %d requests, %v; want version %d in %d", locator, d, requests, err, versions, want)
		}
	}
}

func TestS3LargeManifest(t *testing.T) {
	s := newStore(t)
	for blocks, requests := range map[int]int64{1: 3, 3: 5} { // a listing, the end, and the blocks
		m := one()
		for len(m) < blocks*blockSize-blockSize/2 {
			m = m.raw(2, msg{}.num(4, 1000).raw(2, make([]byte, 100_000)))
		}
		data := file(m, msg{}.raw(1, msg{}.text(3, "first")))
		s.put("big/_versions/1.manifest", data)
		want, err := openSource(t.Context(), v1(1, data), false)
		if err != nil {
			t.Fatal(err)
		}
		got, took, err := s.open("s3://lake/big")
		if err != nil || !reflect.DeepEqual(got, want) || took > requests+1 {
			t.Errorf("%d bytes: got %+v in %d requests, %v", len(data), got, took, err)
		}
	}
}

func TestS3Refusals(t *testing.T) {
	s := newStore(t)
	s.put("t/_versions/1.manifest", file(one(), nil))
	s.put("short/_versions/1.manifest", nil)
	deny := func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s</Message></Error>", testSecret)
		return true
	}
	for _, c := range []struct {
		what, locator, option, value string
		front                        func(http.ResponseWriter, *http.Request) bool
		code                         Code
		part                         string
	}{
		{what: "no dataset", locator: "s3://lake/none", code: DatasetMissing, part: "no manifest"},
		{what: "no bucket", locator: "s3://sea/t", code: DatasetMissing, part: `no bucket "sea"`},
		{what: "denied", front: deny, code: Unreadable, part: "AccessDenied"},
		{what: "plain http", option: "allow_http", value: "false", code: Unreadable, part: "allow_http=true"},
		{what: "no URL", option: "aws_endpoint", value: "store:9000", code: Unreadable, part: "https://host:port"},
		{what: "nobody there", option: "aws_endpoint", value: "http://127.0.0.1:1", code: Unreadable, part: "refused"},
		{what: "half a key", option: "aws_access_key_id", value: "", code: Unreadable, part: "aws_access_key_id"},
	} {
		t.Run(c.what, func(t *testing.T) {
			s.front = c.front
			options := s.options()
			if c.option != "" {
				options[c.option] = c.value
			}
			if c.locator == "" {
				c.locator = "s3://lake/t"
			}
			_, err := new(Reader).Open(t.Context(), c.locator, options)
			wantCode(t, err, c.code, c.part)
			if strings.Contains(fmt.Sprintf("%+v", err), testSecret) {
				t.Errorf("the error holds a secret: %v", err)
			}
		})
	}
}

// Each kind of request follows each way in which stores name a region. Later ones go there at once, and so do workers.
func TestS3RegionOfTheBucket(t *testing.T) {
	s := newStore(t)
	s.put("t/_versions/1.manifest", file(one(), nil))
	const locator = "s3://lake/t"
	for name, redirect := range map[string]func(http.ResponseWriter){
		"header": func(w http.ResponseWriter) {
			w.Header().Set("X-Amz-Bucket-Region", "ap-south-1")
			w.WriteHeader(http.StatusMovedPermanently)
		},
		"text": func(w http.ResponseWriter) {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Message>wrong; expecting 'ap-south-1'</Message></Error>")
		},
	} {
		s.front = func(w http.ResponseWriter, r *http.Request) bool {
			wrong := !strings.Contains(r.Header.Get("Authorization"), "/ap-south-1/s3/")
			if wrong {
				redirect(w)
			}
			return wrong
		}
		r := new(Reader)
		if at, err := r.Written(t.Context(), locator, s.options(), 1, V1); err != nil || at.IsZero() {
			t.Errorf("%s: HEAD: %v, %v", name, at, err)
		}
		before := s.requests.Load()
		if _, err := r.Open(t.Context(), locator, s.options()); err != nil || s.requests.Load() != before+2 {
			t.Errorf("%s: %d requests, %v", name, s.requests.Load()-before, err)
		}
		store, err := new(Reader).connect(t.Context(), storage.Location{Provider: storage.S3, Bucket: "lake"}, s.options())
		if err == nil {
			_, _, err = store.get(t.Context(), "t/_versions/1.manifest", 0, 1, "")
		}
		if err != nil {
			t.Errorf("%s: GET: %v", name, err)
		}
		if sent := new(Reader).ForWorker(t.Context(), locator, s.options(), false); sent["region"] != "ap-south-1" || sent["aws_region"] != "" {
			t.Errorf("%s: a new leader sends %v", name, sent)
		}
		locked := s.options()
		locked[catalog.OptionDynamoDB] = "commits"
		if sent := r.ForWorker(t.Context(), locator, locked, false); sent["region"] != locked["region"] {
			t.Errorf("%s: the region of DynamoDB was changed to %s", name, sent["region"])
		}
	}
}

func TestThrottlingIsNoDenial(t *testing.T) {
	s := newStore(t)
	for _, c := range []struct {
		status        int
		code, locator string
	}{
		{503, "SlowDown", "s3://lake/t"}, {429, "", "s3://lake/t"}, {403, "RequestLimitExceeded", "s3://lake/t"},
		{429, "TooManyRequests", "gs://lake/t"}, {503, "ServerBusy", "az://lake/t"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Ms-Error-Code", c.code)
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", c.code)
		}))
		t.Cleanup(server.Close)
		options := s.options()
		maps.Copy(options, map[string]string{
			"aws_endpoint": server.URL, "google_base_url": server.URL, "azure_endpoint": server.URL, "account_name": "a", "skip_signature": "true",
		})
		_, err := new(Reader).Open(t.Context(), c.locator, options)
		wantCode(t, err, Unreadable, "throttling")
		if !StoreDown(err) || !strings.Contains(NextOf(err).Next, "later") {
			t.Errorf("%+v: %v does not pass by itself; next: %s", c, err, NextOf(err).Next)
		}
	}
}

func TestS3HangingStore(t *testing.T) {
	s := newStore(t)
	s.front = func(_ http.ResponseWriter, r *http.Request) bool {
		<-r.Context().Done()
		return true
	}
	_, err := new(Reader).open(t.Context(), "s3://lake/t", s.options(), 50*time.Millisecond)
	wantCode(t, err, Unreadable, "not read within 50ms")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := new(Reader).Open(ctx, "s3://lake/t", s.options()); !errors.Is(err, context.DeadlineExceeded) || CodeOf(err) != "" {
		t.Errorf("the caller's own end came back as %v", err)
	}
}
