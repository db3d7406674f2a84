package inspect

import (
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
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// openIn also returns how many requests it took.
func openIn(t *testing.T, s *s3test.Server, locator string) (*lance.Dataset, int64, error) {
	before := s.Requests.Load()
	d, err := new(Reader).Open(t.Context(), locator, s.Options())
	return d, s.Requests.Load() - before, err
}

func TestS3Fixtures(t *testing.T) {
	s := s3test.NewServer(t)
	for _, name := range lancetest.DatasetNames {
		files, err := filepath.Glob(filepath.Join(lancetest.Fixture(t, name), lance.VersionsDir, "*"))
		if err != nil || len(files) == 0 {
			t.Fatal(files, err)
		}
		for _, file := range files {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s.Put("db/"+name+"/"+lance.VersionsDir+"/"+filepath.Base(file), data)
		}
		got, requests, err := openIn(t, s, "s3://lake/db/"+name)
		if err != nil || !reflect.DeepEqual(got, lancetest.FixtureTable[name]) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
		if requests != 2 {
			t.Errorf("%s took %d requests, want a listing and a read", name, requests)
		}
		// Google's storage speaks the same protocol.
		key := fmt.Sprintf(`{"gcs_base_url":%q,"disable_oauth":true}`, s.URL)
		got, err = new(Reader).Open(t.Context(), "gs://lake/db/"+name, map[string]string{"google_service_account_key": key, "allow_http": "true"})
		if err != nil || !reflect.DeepEqual(got, lancetest.FixtureTable[name]) {
			t.Errorf("%s in Google's storage: got %+v, %v", name, got, err)
		}
	}
}

// TestS3OfTheEnvironment: a store that Lance finds by variables is found here, too.
func TestS3OfTheEnvironment(t *testing.T) {
	s := s3test.NewServer(t)
	s.Put("t/_versions/1.manifest", lancetest.File(lancetest.OneColumn(), nil))
	t.Setenv("AWS_ENDPOINT", s.URL)
	t.Setenv("AWS_ALLOW_HTTP", "true")
	t.Setenv("AWS_ACCESS_KEY_ID", "someone")
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3test.Secret)
	if d, err := new(Reader).Open(t.Context(), "s3://lake/t", nil); err != nil || d.Version != 1 {
		t.Errorf("got %+v, %v", d, err)
	}
}

func TestS3EscapedKeys(t *testing.T) {
	s := s3test.NewServer(t)
	for _, key := range []string{"a%b/t", "t%41", "C#/t", "why?", "1a_shop$orders", "a b+c/größe"} {
		s.Put(key+"/_versions/1.manifest", lancetest.File(lancetest.OneColumn(), nil))
		if _, _, err := openIn(t, s, "s3://lake/"+uri.EscapePath(key)); err != nil {
			t.Error(err)
		}
	}
}

func TestS3FindsTheNewest(t *testing.T) {
	s := s3test.NewServer(t)
	v := func(n int64) []byte {
		return lancetest.File(lancetest.Msg{}.Raw(1, lancetest.Column(0, "id", "int64")).Int(3, n), nil)
	}
	const versions = 1100 // more than a page
	for n := int64(1); n <= versions; n++ {
		s.Put(fmt.Sprintf("old/_versions/%d.manifest", n), v(n))
		s.Put("new/_versions/"+lancetest.V2Name(uint64(n)), v(n))
	}
	s.Put("new/_versions/.tmp_7.manifest", nil)
	for locator, want := range map[string]int64{"s3://lake/old": 4, "s3://lake/new": 2} {
		d, requests, err := openIn(t, s, locator)
		if err != nil || d.Version != versions || requests != want {
			t.Errorf("%s: got %+v in %d requests, %v; want version %d in %d", locator, d, requests, err, versions, want)
		}
	}
}

func TestS3LargeManifest(t *testing.T) {
	s := s3test.NewServer(t)
	for blocks, requests := range map[int]int64{1: 3, 3: 5} { // a listing, the end, and the blocks
		m := lancetest.OneColumn()
		for len(m) < blocks*objectstore.BlockSize-objectstore.BlockSize/2 {
			m = m.Raw(2, lancetest.Msg{}.Num(4, 1000).Raw(2, make([]byte, 100_000)))
		}
		data := lancetest.File(m, lancetest.Msg{}.Raw(1, lancetest.Msg{}.Text(3, "first")))
		s.Put("big/_versions/1.manifest", data)
		want, err := OpenSource(t.Context(), lancetest.OneVersion(1, data), false)
		if err != nil {
			t.Fatal(err)
		}
		got, took, err := openIn(t, s, "s3://lake/big")
		if err != nil || !reflect.DeepEqual(got, want) || took > requests+1 {
			t.Errorf("%d bytes: got %+v in %d requests, %v", len(data), got, took, err)
		}
	}
}

func TestS3Refusals(t *testing.T) {
	s := s3test.NewServer(t)
	s.Put("t/_versions/1.manifest", lancetest.File(lancetest.OneColumn(), nil))
	s.Put("short/_versions/1.manifest", nil)
	deny := func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s</Message></Error>", s3test.Secret)
		return true
	}
	for _, c := range []struct {
		what, locator, option, value string
		front                        func(http.ResponseWriter, *http.Request) bool
		code                         lance.Code
		part                         string
	}{
		{what: "no dataset", locator: "s3://lake/none", code: lance.DatasetMissing, part: "no manifest"},
		{what: "no bucket", locator: "s3://sea/t", code: lance.DatasetMissing, part: `no bucket "sea"`},
		{what: "denied", front: deny, code: lance.Unreadable, part: "AccessDenied"},
		{what: "plain http", option: "allow_http", value: "false", code: lance.Unreadable, part: "allow_http=true"},
		{what: "no URL", option: "aws_endpoint", value: "store:9000", code: lance.Unreadable, part: "https://host:port"},
		{what: "nobody there", option: "aws_endpoint", value: "http://127.0.0.1:1", code: lance.Unreadable, part: "refused"},
		{what: "half a key", option: "aws_access_key_id", value: "", code: lance.Unreadable, part: "aws_access_key_id"},
	} {
		t.Run(c.what, func(t *testing.T) {
			s.Front = c.front
			options := s.Options()
			if c.option != "" {
				options[c.option] = c.value
			}
			if c.locator == "" {
				c.locator = "s3://lake/t"
			}
			_, err := new(Reader).Open(t.Context(), c.locator, options)
			lancetest.WantCode(t, err, c.code, c.part)
			if strings.Contains(fmt.Sprintf("%+v", err), s3test.Secret) {
				t.Errorf("the error holds a secret: %v", err)
			}
		})
	}
}

// Each kind of request follows each way in which stores name a region. Later ones go there at once, and so do workers.
func TestS3RegionOfTheBucket(t *testing.T) {
	s := s3test.NewServer(t)
	s.Put("t/_versions/1.manifest", lancetest.File(lancetest.OneColumn(), nil))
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
		s.Front = func(w http.ResponseWriter, r *http.Request) bool {
			wrong := !strings.Contains(r.Header.Get("Authorization"), "/ap-south-1/s3/")
			if wrong {
				redirect(w)
			}
			return wrong
		}
		r := new(Reader)
		if at, err := r.Written(t.Context(), locator, s.Options(), 1, lance.V1); err != nil || at.IsZero() {
			t.Errorf("%s: HEAD: %v, %v", name, at, err)
		}
		before := s.Requests.Load()
		if _, err := r.Open(t.Context(), locator, s.Options()); err != nil || s.Requests.Load() != before+2 {
			t.Errorf("%s: %d requests, %v", name, s.Requests.Load()-before, err)
		}
		store, err := new(objectstore.Client).Connect(t.Context(), storage.Location{Provider: storage.S3, Bucket: "lake"}, s.Options())
		if err == nil {
			_, _, err = store.Get(t.Context(), "t/_versions/1.manifest", 0, 1, "")
		}
		if err != nil {
			t.Errorf("%s: GET: %v", name, err)
		}
		if sent := new(tablefs.FS).ForWorker(t.Context(), locator, s.Options(), false); sent["region"] != "ap-south-1" || sent["aws_region"] != "" {
			t.Errorf("%s: a new leader sends %v", name, sent)
		}
		locked := s.Options()
		locked[catalog.OptionDynamoDB] = "commits"
		if sent := r.FS.ForWorker(t.Context(), locator, locked, false); sent["region"] != locked["region"] {
			t.Errorf("%s: the region of DynamoDB was changed to %s", name, sent["region"])
		}
	}
}

func TestThrottlingIsNoDenial(t *testing.T) {
	long.Test(t)
	s := s3test.NewServer(t)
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
		options := s.Options()
		maps.Copy(options, map[string]string{
			"aws_endpoint": server.URL, "google_base_url": server.URL, "azure_endpoint": server.URL, "account_name": "a", "skip_signature": "true",
		})
		_, err := new(Reader).Open(t.Context(), c.locator, options)
		lancetest.WantCode(t, err, lance.Unreadable, "throttling")
		if !lance.StoreDown(err) || !strings.Contains(lance.NextOf(err).Next, "later") {
			t.Errorf("%+v: %v does not pass by itself; next: %s", c, err, lance.NextOf(err).Next)
		}
	}
}

func TestS3HangingStore(t *testing.T) {
	s := s3test.NewServer(t)
	s.Front = func(_ http.ResponseWriter, r *http.Request) bool {
		<-r.Context().Done()
		return true
	}
	_, err := new(Reader).open(t.Context(), "s3://lake/t", s.Options(), 50*time.Millisecond)
	lancetest.WantCode(t, err, lance.Unreadable, "not read within 50ms")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := new(Reader).Open(ctx, "s3://lake/t", s.Options()); !errors.Is(err, context.DeadlineExceeded) || lance.CodeOf(err) != "" {
		t.Errorf("the caller's own end came back as %v", err)
	}
}
