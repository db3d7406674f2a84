package keyring

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// Host is where a ring listens. No proxy may come between it and the job's process.
const Host = "127.0.0.1"

// The options by which engine/lancelib/access.py finds a ring.
const (
	optionURL   = "lancemaster.keyring_url"
	optionToken = "lancemaster.keyring_token"
	// optionOffset is how long before a key's expiry Lance asks for another. The leader has left a margin already.
	optionOffset = "refresh_offset_millis"
)

// server answers every request as a namespace answers describe_table.
type server struct {
	ring     *Ring
	token    string
	listener net.Listener
	http     *http.Server
}

func listen(ctx context.Context, r *Ring) (*server, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(Host, "0"))
	if err != nil {
		return nil, fmt.Errorf("cannot serve the job's key: %w", err)
	}
	s := &server{ring: r, token: rand.Text(), listener: listener}
	s.http = &http.Server{Handler: s, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	return s, nil
}

func (s *server) serve() { _ = s.http.Serve(s.listener) } // it ends with close

func (s *server) close() { _ = s.http.Close() } // nothing is lost

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte(s.token)) != 1 {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	_, _ = io.Copy(io.Discard, r.Body) // only then does the request's context end with its connection
	options, err := s.ring.Current(r.Context())
	if err != nil {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]storage.Options{"storage_options": options}) //nolint:errchkjson // the process may be gone
}

// ForProcess returns the options with which a process asks the ring before its first request.
//
// Without a key among them, a call that missed the ring would take this machine's. With the first key, it would only fail
// in a long job. So on S3, where tests would see it, they have one that opens nothing.
func (r *Ring) ForProcess() storage.Options {
	options := r.cfg.Options.WithoutKey()
	for name, value := range r.cfg.Options.Key() {
		options[name] = value
		if name == storage.S3KeyID || name == storage.S3Secret || name == storage.S3Token {
			options[name] = "unrenewed"
		}
	}
	options.SetExpiry(time.UnixMilli(0))
	options[optionOffset] = "0"
	options[optionURL] = "http://" + r.server.listener.Addr().String()
	options[optionToken] = r.server.token
	return options
}
