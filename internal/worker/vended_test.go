package worker

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

func vendedKey(name string, life time.Duration) storage.Options {
	key := storage.Options{storage.S3KeyID: "id-" + name, storage.S3Secret: "secret-" + name, storage.S3Token: "canary-" + name}
	key.SetExpiry(time.Now().Add(life))
	return key
}

// A job begins with a key that has expired, so each of its requests shows that it has got the next one.
func TestAJobRenewsAVendedKey(t *testing.T) {
	store := s3test.NewServer(t)
	store.PutFolder(filepath.Dir(table(t)))
	t.Setenv("HTTP_PROXY", store.URL) // it must not get the requests for the key
	var mu sync.Mutex
	var denies func(*http.Request) bool
	store.Front = func(w http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		defer mu.Unlock()
		token := r.Header.Get("X-Amz-Security-Token")
		if token != "canary-second" {
			t.Errorf("%s %s came with the token %q", r.Method, r.URL, token)
		}
		if denies(r) {
			http.Error(w, fmt.Sprintf("id-second and %s are denied", token), http.StatusForbidden)
		}
		return denies(r)
	}
	w, m := start(t, io.Discard)
	renewed := &report.TLanceIndexJobKey{StorageOptions: vendedKey("second", time.Hour)}
	none := func(*http.Request) bool { return false }
	for i, c := range []struct {
		answers []*report.TLanceIndexJobKey
		denies  func(*http.Request) bool
		outcome job.WorkerOutcome
		why     reason.Code
		text    string
	}{
		{[]*report.TLanceIndexJobKey{{Error: "it is denied", Refused: true, Action: "ask"}}, none, job.OutcomeDenied, "", "was not renewed: it is denied; ask"},
		{[]*report.TLanceIndexJobKey{renewed}, func(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }, job.OutcomeDenied, "", "read-only key"},
		{[]*report.TLanceIndexJobKey{renewed}, func(*http.Request) bool { return true }, job.OutcomeFailed, reason.AccessDenied, "may be revoked"},
		{[]*report.TLanceIndexJobKey{{Error: "away"}, {Error: "away"}, renewed}, none, job.OutcomeDone, "", ""},
	} {
		mu.Lock()
		denies = c.denies
		mu.Unlock()
		asked := 0
		m.Vend(func() *report.TLanceIndexJobKey {
			asked++
			return c.answers[min(asked, len(c.answers))-1]
		})
		d := dispatch(w, fmt.Sprint("vended-", i), "s3://lake/table")
		d.StorageOptions = map[string]string{storage.Vended: "lake", storage.S3Endpoint: store.URL, storage.AllowHTTP: "true", storage.S3Region: "us-east-1"}
		maps.Copy(d.StorageOptions, vendedKey("first", 0))
		workertest.WantStatus(t, w, d, shared.TStatusCode_OK)
		r := m.ResultOf(t, d.InvocationID)
		text := r.GetSanitizedMessage() + r.GetDetail()
		if r.GetOutcome() != string(c.outcome) || r.GetReason() != string(c.why) || !strings.Contains(text, c.text) || strings.Contains(text, "-second") {
			t.Errorf("job %d has ended %s, %s: %s", i, r.GetOutcome(), r.GetReason(), text)
		}
	}
}
