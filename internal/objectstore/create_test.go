package objectstore

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestOnlyOneOfRacingWritersCreatesAnObject(t *testing.T) {
	for table, c := range map[string]struct {
		options     map[string]string
		conditional func(http.Header) bool
		taken       int
	}{
		"s3://lake/t.lance": {
			map[string]string{"access_key_id": "a", "secret_access_key": "s", "region": "r", "server_side_encryption": "aws:kms", "sse_kms_key_id": "k"},
			func(h http.Header) bool {
				return h.Get("If-None-Match") == "*" && h.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") == "k"
			},
			http.StatusPreconditionFailed,
		},
		"gs://lake/t.lance": {
			map[string]string{"google_storage_token": "t"},
			func(h http.Header) bool {
				return h.Get("X-Goog-If-Generation-Match") == "0" && h.Get("X-Amz-Content-Sha256") == ""
			},
			http.StatusPreconditionFailed,
		},
		"az://lake/t.lance": {
			map[string]string{"account_name": emulatorAccount, "account_key": emulatorKey},
			func(h http.Header) bool { return h.Get("If-None-Match") == "*" },
			http.StatusConflict,
		},
	} {
		t.Run(table[:2], func(t *testing.T) {
			var objects sync.Map
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				content, _ := io.ReadAll(r.Body)
				if r.Method != http.MethodPut || !c.conditional(r.Header) {
					w.WriteHeader(http.StatusBadRequest)
					return
				}
				if _, there := objects.LoadOrStore(r.URL.Path, string(content)); there {
					w.Header().Set("X-Ms-Error-Code", "BlobAlreadyExists")
					w.WriteHeader(c.taken)
				} else if strings.HasPrefix(table, "az") {
					w.WriteHeader(http.StatusCreated)
				}
			}))
			defer server.Close()
			c.options["allow_http"] = "true"
			c.options[map[string]string{"s3": "endpoint", "gs": "google_base_url", "az": "endpoint"}[table[:2]]] = server.URL

			errs := make([]error, 4)
			var writers sync.WaitGroup
			for i := range errs {
				writers.Go(func() {
					errs[i] = new(Client).Create(t.Context(), NewObject{table, "_versions/2.manifest", []byte(strconv.Itoa(i))}, c.options)
				})
			}
			writers.Wait()

			stored, _ := objects.Load("/lake/t.lance/_versions/2.manifest")
			for i, err := range errs {
				if won := stored == strconv.Itoa(i); won && err != nil || !won && !errors.Is(err, fs.ErrExist) {
					t.Errorf("writer %d: %v, and the object holds %v", i, err, stored)
				}
			}
		})
	}
}

func TestAPutIsRepeatedAfterAConflict(t *testing.T) {
	for name, c := range map[string]struct {
		conflicts int64
		then      int
		ok        func(error) bool
	}{
		"the other put fails": {2, http.StatusOK, func(err error) bool { return err == nil }},
		"the other put wins":  {1, http.StatusPreconditionFailed, func(err error) bool { return errors.Is(err, fs.ErrExist) }},
		"it never ends":       {100, http.StatusOK, func(err error) bool { return err != nil && !errors.Is(err, fs.ErrExist) }},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && c.conflicts > 2 {
				t.Skip("it takes all pauses")
			}
			var puts atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if content, _ := io.ReadAll(r.Body); string(content) != "ours" || r.Header.Get("If-None-Match") != "*" {
					t.Errorf("the put has %q and %v", content, r.Header)
				}
				if puts.Add(1) > c.conflicts {
					w.WriteHeader(c.then)
					return
				}
				w.WriteHeader(http.StatusConflict)
				_, _ = io.WriteString(w, "<Error><Code>ConditionalRequestConflict</Code></Error>")
			}))
			defer server.Close()
			options := map[string]string{"access_key_id": "a", "secret_access_key": "s", "region": "r", "allow_http": "true", "endpoint": server.URL}

			err := new(Client).Create(t.Context(), NewObject{"s3://lake/t.lance", "_versions/2.manifest", []byte("ours")}, options)

			if !c.ok(err) || puts.Load() < 2 {
				t.Errorf("after %d puts: %v", puts.Load(), err)
			}
		})
	}
}
