//go:build real

package real

import (
	"crypto/md5" //nolint:gosec // S3 asks for this checksum of a customer key
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

const (
	gateKeyID  = "AKIATESTER"
	gateSecret = "the-secret-of-the-gate"
	gateToken  = "the-token-of-the-gate"
)

var customerKey = base64.StdEncoding.EncodeToString([]byte("thirty-two bytes that are a key."))

// demands are what a bucket wants of each request, beside its key.
type demands struct {
	region                 string
	token, payer, customer bool
	header                 bool
	hidesMissing           bool // it answers 403 for a key that is not there
}

// gate stands before a store, and refuses requests as Amazon does.
type gate struct {
	*httptest.Server
	demands atomic.Pointer[demands]
}

func newGate(t testing.TB, d demands) *gate {
	t.Helper()
	g, store := &gate{}, memoryStore(t)
	g.demands.Store(&d)
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d := g.demands.Load()
		switch signed := r.Header.Get("Authorization"); {
		case !strings.Contains(signed, "/"+d.region+"/s3/"):
			w.Header().Set("X-Amz-Bucket-Region", d.region)
			writeS3Error(w, http.StatusMovedPermanently, "PermanentRedirect")
		case !strings.Contains(signed, "Credential="+gateKeyID+"/"):
			writeS3Error(w, http.StatusForbidden, "InvalidAccessKeyId")
		case !d.metBy(r):
			writeS3Error(w, http.StatusForbidden, "AccessDenied")
		case d.hidesMissing:
			store.ServeHTTP(hiding{w}, r)
		default:
			store.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(g.Close)
	return g
}

func (d *demands) metBy(r *http.Request) bool {
	has := func(demanded bool, header, value string) bool { return !demanded || r.Header.Get(header) == value }
	key, _ := base64.StdEncoding.DecodeString(customerKey)
	sum := md5.Sum(key) //nolint:gosec // the protocol fixes the hash
	content := d.customer && !r.URL.Query().Has("list-type") && r.Method != http.MethodDelete && r.Method != http.MethodPost
	return has(d.token, "X-Amz-Security-Token", gateToken) && has(!d.token, "X-Amz-Security-Token", "") &&
		has(d.payer, "X-Amz-Request-Payer", "requester") && has(d.header, "X-Tenant", "blue") &&
		has(content, "X-Amz-Server-Side-Encryption-Customer-Key", customerKey) &&
		has(content, "X-Amz-Server-Side-Encryption-Customer-Key-Md5", base64.StdEncoding.EncodeToString(sum[:]))
}

// hiding turns 404 into 403.
type hiding struct{ http.ResponseWriter }

func (h hiding) WriteHeader(status int) {
	if status == http.StatusNotFound {
		status = http.StatusForbidden
	}
	h.ResponseWriter.WriteHeader(status)
}

func writeS3Error(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, `<?xml version="1.0"?><Error><Code>%s</Code><Message>no</Message></Error>`, code)
}

// decoy is a store to which no request should go. It refuses all.
func decoy(t testing.TB) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeS3Error(w, http.StatusForbidden, "Decoy") }))
	t.Cleanup(server.Close)
	return server.URL
}
