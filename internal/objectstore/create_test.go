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
