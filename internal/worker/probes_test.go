package worker

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// bucket holds one table. Its credentials reach only that table's prefix.
type bucket struct {
	t       *testing.T
	objects *s3mem.Backend
	probed  atomic.Int64 // requests of probes
}

func newBucket(t *testing.T) *bucket {
	t.Helper()
	b := &bucket{t: t, objects: s3mem.New()}
	if err := b.objects.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	runLance(t, `lance.write_dataset(pa.table({"id": range(10)}), "s3://bucket/table", storage_options=dict(
		endpoint=sys.argv[1], allow_http="true", region="here", access_key_id="me", secret_access_key="none"))`, b.serve("").URL)
	return b
}

// serve starts another endpoint for the bucket, with a flaw.
func (b *bucket) serve(flaw string) *store {
	s3 := gofakes3.New(b.objects).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := strings.TrimLeft(strings.TrimPrefix(r.URL.Path, "/bucket"), "/") + r.URL.Query().Get("prefix")
		if strings.Contains(key, "_lancemaster_probe") {
			b.probed.Add(1)
		}
		if flaw == "ignores" {
			r.Header.Del("If-None-Match")
		}
		switch deletes := r.Method == http.MethodDelete || r.URL.Query().Has("delete"); {
		case deletes && flaw == "no delete", !deletes && !strings.HasPrefix(key, "table/"):
			w.WriteHeader(http.StatusForbidden)
		case flaw == "read only" && r.Method == http.MethodPut, flaw == "no commit" && r.Method == http.MethodPut && strings.HasPrefix(key, "table/_versions"):
			w.WriteHeader(http.StatusForbidden)
		case flaw == "overloaded":
			w.WriteHeader(http.StatusServiceUnavailable)
		case flaw == "501" && r.Header.Get("If-None-Match") != "":
			w.WriteHeader(http.StatusNotImplemented)
		default:
			s3.ServeHTTP(w, r)
		}
	}))
	b.t.Cleanup(server.Close)
	return &store{Server: server}
}

func (b *bucket) keys(prefix string) (keys []string) {
	list, err := b.objects.ListBucket("bucket", &gofakes3.Prefix{HasPrefix: true, Prefix: prefix}, gofakes3.ListBucketPage{})
	if err != nil {
		b.t.Fatal(err)
	}
	for _, object := range list.Contents {
		keys = append(keys, object.Key)
	}
	return keys
}

func TestStoresAreProbed(t *testing.T) {
	long.Test(t)
	t.Parallel()
	const rejected, scratch = shared.TLanceIndexResultCode_PRE_INVOCATION_RESOURCE_REJECTED, "table/_lancemaster_probe"
	b := newBucket(t)
	w, m := start(t, io.Discard)
	run := func(d *backend.TLanceIndexJobDispatch, want shared.TLanceIndexResultCode, text string) {
		t.Helper()
		d.IndexName = d.InvocationID
		workertest.WantStatus(t, w, d, shared.TStatusCode_OK)
		wantResult(t, m, d.InvocationID, want, text, d.GetSettle())
	}
	build := func(s *store, name string) { run(s.job(w, name), shared.TLanceIndexResultCode_NATIVE_OK, "") }

	if _, err := b.objects.PutObject("bucket", scratch+"/1-killed/file", nil, strings.NewReader(""), 0, nil); err != nil {
		t.Fatal(err)
	}
	good := b.serve("")
	build(good, "first")
	once := b.probed.Load()
	build(good, "second")
	if left := b.keys(scratch); once == 0 || b.probed.Load() != once || len(left) > 0 {
		t.Errorf("probes made %d requests, then %d, and left %v", once, b.probed.Load(), left)
	}

	before, ignores := b.keys("table"), b.serve("ignores")
	run(ignores.job(w, "build"), rejected, "ignores conditional put")
	seal := ignores.job(w, "seal")
	seal.Settle = new(true)
	run(seal, rejected, "ignores conditional put")
	compact := b.serve("501").job(w, "compact")
	compact.MutationType = shared.TLanceIndexMutationType_COMPACT
	run(compact, rejected, "does not implement conditional put")
	off := good.job(w, "off")
	off.StorageOptions["aws_conditional_put"] = "disabled"
	run(off, rejected, "a storage option turns it off")
	if after := b.keys("table"); !slices.Equal(before, after) {
		t.Errorf("refused jobs changed %v into %v", before, after)
	}

	build(b.serve("no delete"), "third")
	before = b.keys(scratch)
	build(b.serve("no delete"), "fourth")
	if after := b.keys(scratch); !slices.Equal(before, after) {
		t.Errorf("without the right to delete, %v grew to %v", before, after)
	}
}
