package api_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
)

// Calls are counted by what they came to.
func TestCallsAreCounted(t *testing.T) {
	s := api.New(apitest.New(t).Config)
	for _, path := range []string{"/jobs", "/jobs", "/jobs/7"} {
		s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+api.Prefix+path, http.NoBody))
	}
	const want = `
		# HELP lancemaster_api_calls_total API calls that this master has served. The result is ok or an error code.
		# TYPE lancemaster_api_calls_total counter
		lancemaster_api_calls_total{operation="get-job",result="NOT_FOUND"} 1
		lancemaster_api_calls_total{operation="list-jobs",result="ok"} 2
	`
	if err := testutil.CollectAndCompare(s.Collector(), strings.NewReader(want)); err != nil {
		t.Error(err)
	}
}
