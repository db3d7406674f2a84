// Package inside makes calls of our own API within the process, in the name of a request that came another way: from a page
// in a browser, or from a client of LanceDB. So roles, the way to the leader and the journal are the same for everybody.
package inside

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// pause is between two tries.
const pause = 250 * time.Millisecond

// Caller is who calls.
type Caller struct {
	API     http.Handler
	Request *http.Request // that came
	Token   string        // an access token that it brought in its own way; empty: none
	Once    bool          // do not try a change again that may have been made
}

// Call makes a call. While the masters change their leader, it is tried again until ctx ends. So it must be safe to repeat, or
// the caller says Once.
// The error is a *api.Problem where the API has answered.
func Call[T any](ctx context.Context, c Caller, method, path string, query url.Values, body any) (out T, err error) {
	var sent []byte
	if body != nil {
		if sent, err = json.Marshal(body); err != nil {
			return out, err
		}
	}
	for {
		a := &answer{header: http.Header{}}
		p := &api.Problem{Status: http.StatusServiceUnavailable, Code: refuse.CodeOutcomeUnknown, Detail: "the leader's answer broke off", Step: remedy.Do("look whether it was done, and try again")}
		whole := serve(c.API, a, c.request(ctx, method, url.URL{Path: path, RawQuery: query.Encode()}, sent))
		switch {
		case whole && a.status < http.StatusMultipleChoices:
			return out, json.Unmarshal(a.body.Bytes(), &out)
		case whole && a.status < http.StatusBadRequest: // to a clean path, where there is something else
			return out, &api.Problem{Status: http.StatusNotFound, Code: refuse.CodeNotFound, Detail: "there is nothing of this name"}
		case whole:
			if err := json.Unmarshal(a.body.Bytes(), p); err != nil {
				return out, err
			}
		}
		repeatable := p.Code == refuse.CodeNotLeader || p.Code == refuse.CodeUnavailable || p.Code == refuse.CodeOutcomeUnknown && !c.Once
		if !repeatable {
			return out, p
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return out, p
		}
	}
}

// serve reports whether the answer is whole. The way to the leader panics if it is cut off, to have the connection cut, too.
func serve(h http.Handler, a *answer, r *http.Request) (whole bool) {
	defer func() {
		if v := recover(); v != nil && v != http.ErrAbortHandler { //nolint:errorlint // it is that value
			panic(v)
		}
	}()
	h.ServeHTTP(a, r)
	return true
}

func (c Caller) request(ctx context.Context, method string, target url.URL, body []byte) *http.Request {
	r := c.Request.Clone(ctx)
	r.Method, r.Body, r.ContentLength, r.TransferEncoding = method, io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	r.URL = &url.URL{Path: api.Prefix + target.Path, RawPath: api.Prefix + target.EscapedPath(), RawQuery: target.RawQuery}
	r.RequestURI = r.URL.RequestURI()
	r.Header = http.Header{}
	if len(body) > 0 {
		r.Header.Set("Content-Type", "application/json")
	}
	if c.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.Token)
	}
	if c.Request.Header.Get("Sec-Fetch-Mode") != "navigate" || c.Request.Method != http.MethodGet { // people may follow links from other sites
		for _, name := range []string{"Origin", "Sec-Fetch-Site"} {
			if v := c.Request.Header.Get(name); v != "" {
				r.Header.Set(name, v)
			}
		}
	}
	return r
}

// answer keeps what our own API answers.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Write takes a part of the body.
func (a *answer) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.body.Write(b)
}

// Header returns the header.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader keeps the first status.
func (a *answer) WriteHeader(status int) {
	if a.status == 0 {
		a.status = status
	}
}
