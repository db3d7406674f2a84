//go:build real && linux

package real

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// proxyTo forwards requests with their Host header, which is signed. amend may change or delay a response.
func proxyTo(address string, amend func(*http.Response) error) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: address})
			r.Out.Host = r.In.Host
		},
		ModifyResponse: amend,
		ErrorLog:       log.New(io.Discard, "", 0), // clients are killed in the middle of requests
	}
}

// vendedKey is a key that has passed the gateway.
type vendedKey struct {
	table             string // as BUCKET/NAMESPACE/TABLE
	id, secret, token string
	expires           time.Time // as its holder was told
}

// catalogRequests counts what a gateway was asked. Describes include vendings.
type catalogRequests struct {
	lists, laterPages, whileAway int
	describes, vendings          map[string]int // by table
}

// catalogGateway stands before a Lance namespace. It records the secrets that pass, and causes faults.
type catalogGateway struct {
	*httptest.Server
	away       atomic.Bool  // all requests get 503
	smallPages atomic.Bool  // a page has one name
	keyLife    atomic.Int64 // in nanoseconds; 0 leaves the server's
	denied     sync.Map     // the tables for which vending gets 403

	mu          sync.Mutex
	counts      catalogRequests
	keys        map[string]vendedKey // by session token
	oauthTokens []string
}

func newCatalogGateway(t testing.TB, namespace string) *catalogGateway {
	g := &catalogGateway{keys: map[string]vendedKey{}}
	g.counts = catalogRequests{describes: map[string]int{}, vendings: map[string]int{}}
	proxy := proxyTo(namespace, g.recordSecrets)
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.count(r)
		_, denied := g.denied.Load(describedTable(r))
		switch {
		case g.away.Load():
			http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
		case denied && asksForKey(r):
			http.Error(w, `{"code": 15, "error": "not authorized for this table"}`, http.StatusForbidden)
		default:
			if query := r.URL.Query(); g.smallPages.Load() && strings.HasSuffix(r.URL.Path, "/list") {
				query.Set("limit", "1")
				r.URL.RawQuery = query.Encode()
			}
			r.Header.Del("Accept-Encoding") // recordSecrets reads the answer
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(g.Close)
	return g
}

var describePath = regexp.MustCompile(`^/v1/table/(.+)/describe$`)

// describedTable returns the table that a request describes, or "".
func describedTable(r *http.Request) string {
	match := describePath.FindStringSubmatch(r.URL.Path)
	if match == nil {
		return ""
	}
	delimiter := "$"
	if r.URL.Query().Has("delimiter") {
		delimiter = r.URL.Query().Get("delimiter")
	}
	return strings.ReplaceAll(match[1], delimiter, "/")
}

func asksForKey(r *http.Request) bool {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	var request struct {
		Vend bool `json:"vend_credentials"`
	}
	_ = json.Unmarshal(body, &request) // the body is optional
	return request.Vend || r.URL.Query().Get("vend_credentials") == "true"
}

func (g *catalogGateway) count(r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch table := describedTable(r); {
	case g.away.Load():
		g.counts.whileAway++
	case table != "":
		g.counts.describes[table]++
	case strings.HasSuffix(r.URL.Path, "/list"):
		g.counts.lists++
		if r.URL.Query().Get("page_token") != "" {
			g.counts.laterPages++
		}
	}
}

// recordSecrets notes the OAuth token or the key in an answer, and shortens the key's life.
func (g *catalogGateway) recordSecrets(response *http.Response) error {
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	var answer struct {
		Token   string            `json:"access_token"`
		Options map[string]string `json:"storage_options"`
	}
	_ = json.Unmarshal(body, &answer) // other answers pass as they are
	g.mu.Lock()
	defer g.mu.Unlock()
	if answer.Token != "" {
		g.oauthTokens = append(g.oauthTokens, answer.Token)
	}
	if options := answer.Options; options["aws_session_token"] != "" {
		millis, err := strconv.ParseInt(options["expires_at_millis"], 10, 64)
		if err != nil {
			return err
		}
		if life := g.keyLife.Load(); life != 0 {
			millis = time.Now().Add(time.Duration(life)).UnixMilli()
			body = bytes.Replace(body, strconv.AppendQuote(nil, options["expires_at_millis"]), strconv.AppendQuote(nil, strconv.FormatInt(millis, 10)), 1)
		}
		key := vendedKey{
			table: describedTable(response.Request), expires: time.UnixMilli(millis),
			id: options["aws_access_key_id"], secret: options["aws_secret_access_key"], token: options["aws_session_token"],
		}
		g.keys[key.token] = key
		g.counts.vendings[key.table]++
	}
	response.Body = io.NopCloser(bytes.NewReader(body)) // the length is the same
	return nil
}

func (g *catalogGateway) requests() catalogRequests {
	g.mu.Lock()
	defer g.mu.Unlock()
	counts := g.counts
	counts.describes = maps.Clone(counts.describes)
	counts.vendings = maps.Clone(counts.vendings)
	return counts
}

func (g *catalogGateway) keyOf(r *http.Request) (key vendedKey, found bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key, found = g.keys[r.Header.Get("X-Amz-Security-Token")]
	return key, found
}

func (g *catalogGateway) vended() []vendedKey {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Values(g.keys))
}

func (g *catalogGateway) issuedTokens() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.oauthTokens)
}

// storeProxy stands before an S3 server. It ends keys when the gateway has said that they end, and can stall jobs.
type storeProxy struct {
	*httptest.Server
	catalog *catalogGateway

	mu         sync.Mutex
	accessKeys map[string]bool
	expired    []string // the requests that got ExpiredToken
	stall      *stall
}

// stall makes jobs outlast their keys. Once a job has written a certain file, each answer to it waits until the key of
// the request has expired. So every step needs a new key, on a machine of any speed. Masters are not stalled.
type stall struct {
	from   []string // prefixes of the URIs of those files
	lift   func()
	lifted <-chan struct{}

	mu   sync.Mutex
	keys map[string][]vendedKey // of the requests that have waited, by table
}

var signedBy = regexp.MustCompile(`Credential=([^/]+)/`)

func newStoreProxy(t testing.TB, store string, catalog *catalogGateway) *storeProxy {
	p := &storeProxy{catalog: catalog, accessKeys: map[string]bool{}}
	proxy := proxyTo(store, p.delay)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.admit(r) {
			proxy.ServeHTTP(w, r)
		} else {
			writeS3Error(w, http.StatusBadRequest, "ExpiredToken")
		}
	}))
	t.Cleanup(p.Close)
	return p
}

// admit records the key of a request, and tells whether it is still valid.
func (p *storeProxy) admit(r *http.Request) bool {
	key, vended := p.catalog.keyOf(r)
	p.mu.Lock()
	defer p.mu.Unlock()
	if match := signedBy.FindStringSubmatch(r.Header.Get("Authorization")); match != nil {
		p.accessKeys[match[1]] = true
	}
	if late := time.Since(key.expires); vended && late > 0 {
		p.expired = append(p.expired, r.Method+" "+r.URL.String()+" by "+r.UserAgent()+", "+late.String()+" late")
		return false
	}
	return true
}

func (p *storeProxy) delay(response *http.Response) error {
	p.mu.Lock()
	s := p.stall
	p.mu.Unlock()
	r := response.Request
	key, vended := p.catalog.keyOf(r)
	byMaster := strings.Contains(r.UserAgent(), "aws-sdk-go")
	if s != nil && vended && !byMaster {
		s.wait(r, key)
	}
	return nil
}

func (p *storeProxy) hasSeen(accessKey string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accessKeys[accessKey]
}

func (p *storeProxy) expiredRequests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.expired)
}

// stallJobs begins a stall, which lasts until it is lifted or the test ends.
func (p *storeProxy) stallJobs(t testing.TB, from ...string) *stall {
	ctx, lift := context.WithCancel(t.Context())
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stall = &stall{from: from, lift: lift, lifted: ctx.Done(), keys: map[string][]vendedKey{}}
	return p.stall
}

func (s *stall) wait(r *http.Request, key vendedKey) {
	if !s.holds(r, key) {
		return
	}
	select {
	case <-time.After(time.Until(key.expires)):
	case <-s.lifted:
	case <-r.Context().Done():
	}
}

// holds tells whether a request must wait, and notes its key.
func (s *stall) holds(r *http.Request, key vendedKey) bool {
	begins := r.Method == http.MethodPut && slices.ContainsFunc(s.from, func(prefix string) bool {
		return strings.HasPrefix("s3:/"+r.URL.Path, prefix)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, began := s.keys[key.table]; !began && !begins {
		return false
	}
	if !slices.Contains(s.keys[key.table], key) {
		s.keys[key.table] = append(s.keys[key.table], key)
	}
	return true
}

// keysUsed returns how many keys the job of a table has used in the stall.
func (s *stall) keysUsed(tb *table) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.keys[tb.catalogID()])
}
