package compat_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lancemaster/lancemaster/internal/compat"
)

func TestDefaultAddress(t *testing.T) {
	roots := x509.NewCertPool()
	listen := func(status int, start func(*httptest.Server)) string {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(s)
		t.Cleanup(s.Close)
		if s.Certificate() != nil {
			roots.AddCert(s.Certificate())
		}
		return s.Listener.Addr().String()
	}
	const nobody = "127.0.0.1:1"
	plain, secure, withTLS := (*httptest.Server).Start, (*httptest.Server).StartTLS, &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	admin := listen(http.StatusOK, plain)
	for _, c := range []struct {
		name, today, former string
		caller              *tls.Config
		wantFormer          bool
	}{
		{"no master", nobody, "127.0.0.1:2", nil, false},
		{"probes, and the API elsewhere", listen(http.StatusNotFound, plain), nobody, nil, false},
		{"an API on both", listen(http.StatusOK, plain), admin, nil, false},
		{"an API that wants a token", listen(http.StatusUnauthorized, secure), admin, withTLS, false},
		{"probes elsewhere", nobody, admin, nil, true},
		{"probes", listen(http.StatusNotFound, plain), admin, nil, true},
		{"probes with TLS", listen(http.StatusNotFound, secure), admin, nil, true},
		{"probes without TLS", listen(http.StatusNotFound, plain), admin, withTLS, true},
	} {
		if got := compat.DefaultAddress(t.Context(), c.today, c.former, c.caller); (got == c.former) != c.wantFormer {
			t.Errorf("%s: %s, of %s and the former %s", c.name, got, c.today, c.former)
		}
	}
}
