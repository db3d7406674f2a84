package compat

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
)

// addressProbe bounds the search for the default address.
const addressProbe = 2 * time.Second

// DefaultAddress chooses for a caller who names no master. It is today's default, unless that serves no API while
// something listens at the former one: a master with a configuration of the first release. No token is sent.
func DefaultAddress(ctx context.Context, today, former string, secure *tls.Config) string {
	ctx, cancel := context.WithTimeout(ctx, addressProbe)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", former)
	if err != nil {
		return today
	}
	_ = conn.Close() // nothing was written
	// A slow master is still the one that is meant.
	if servesAPI(ctx, today, secure) || ctx.Err() != nil {
		return today
	}
	return former
}

func servesAPI(ctx context.Context, address string, secure *tls.Config) bool {
	scheme := "http://"
	if secure != nil {
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+address+api.Prefix+"/node", http.NoBody)
	if err != nil {
		return false
	}
	answer, err := (&http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	return answer.StatusCode != http.StatusNotFound && answer.StatusCode != http.StatusBadRequest // the latter: it speaks TLS
}
