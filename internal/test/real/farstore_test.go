//go:build real

package real

import (
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
)

// farStore stands before an S3 server. It delays each request, and counts them by kind.
type farStore struct {
	*httptest.Server
	mu     sync.Mutex
	counts map[string]int
}

// dollarsPerMillion are the prices of S3 Standard in us-east-1. Deletes are free.
var dollarsPerMillion = map[string]float64{"LIST": 5, "PUT": 5, "POST": 5, "GET": 0.4, "HEAD": 0.4}

func newFarStore(t testing.TB, to string, delay time.Duration) *farStore {
	t.Helper()
	target, err := url.Parse(to)
	if err != nil {
		t.Fatal(err)
	}
	s := &farStore{counts: map[string]int{}}
	proxy := &httputil.ReverseProxy{Transport: &http.Transport{MaxIdleConnsPerHost: 256}, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // it is signed
	}}
	proxy.ErrorLog = log.New(io.Discard, "", 0) // of requests that a stopping master drops
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kind := r.Method
		if query := r.URL.Query(); query.Has("list-type") {
			kind = "LIST"
		} else if query.Has("delete") {
			kind = http.MethodDelete
		}
		s.mu.Lock()
		s.counts[kind]++
		s.mu.Unlock()
		await.Moment(delay)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

// total counts the requests since the last call of requests.
func (s *farStore) total() (sum int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, count := range s.counts {
		sum += count
	}
	return sum
}

// requests describes the requests since the last call, for each of so many tables.
func (s *farStore) requests(tables int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var kinds []string
	var dollars float64
	for _, kind := range slices.Sorted(maps.Keys(s.counts)) {
		if each := float64(s.counts[kind]) / float64(tables); each >= 0.05 {
			kinds = append(kinds, fmt.Sprintf("%.1f %s", each, kind))
		}
		dollars += float64(s.counts[kind]) / float64(tables) * dollarsPerMillion[kind]
	}
	clear(s.counts)
	return fmt.Sprintf("%s: %.0f USD a million tables", strings.Join(kinds, ", "), dollars)
}
