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
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// pause is between two tries.
const pause = 250 * time.Millisecond

// Caller is who calls.
type Caller struct {
	API      http.Handler
	Request  *http.Request // that came
	Token    string        // an access token that it brought in its own way; empty: none
	Alias    string        // its name in the history if it has no credentials
	Once     bool          // do not try a change again that may have been made
	Patience time.Duration // after which no further try begins; zero: no bound but the context
}

// Call makes a call. While the masters change their leader, it is tried again until ctx ends. So it must be safe to repeat, or
// the caller says Once.
// The error is a *api.Problem where the API has answered.
func Call[T any](ctx context.Context, c Caller, method, path string, query url.Values, body any) (out T, err error) {
	var got bytes.Buffer
	if err := c.do(ctx, method, url.URL{Path: path, RawQuery: query.Encode()}, body, &got, got.Reset); err != nil {
		return out, err
	}
	return out, json.Unmarshal(got.Bytes(), &out)
}

// Stream is Call for an answer that is written while it arrives, and for a target whose path may have escapes. An answer
// that breaks off is not asked for again.
func (c Caller) Stream(ctx context.Context, method string, target url.URL, body any, into io.Writer) error {
	c.Once = true
	return c.do(ctx, method, target, body, into, func() {})
}

// do calls again before each further try.
func (c Caller) do(ctx context.Context, method string, target url.URL, body any, into io.Writer, again func()) (err error) {
	var sent []byte
	if body != nil {
		if sent, err = json.Marshal(body); err != nil {
			return err
		}
	}
	for began := time.Now(); ; again() {
		a := &answer{header: http.Header{}, good: into}
		p := &api.Problem{Status: http.StatusServiceUnavailable, Code: refuse.CodeOutcomeUnknown, Detail: "the leader's answer broke off", Step: remedy.Do("look whether it was done, and try again")}
		whole := serve(c.API, a, c.request(ctx, method, target, sent))
		switch {
		case whole && a.status < http.StatusMultipleChoices:
			return nil
		case whole && a.status < http.StatusBadRequest: // to a clean path, where there is something else
			return &api.Problem{Status: http.StatusNotFound, Code: refuse.CodeNotFound, Detail: "there is nothing of this name"}
		case whole:
			if err := json.Unmarshal(a.bad.Bytes(), p); err != nil {
				return err
			}
		}
		repeatable := p.Code == refuse.CodeNotLeader || p.Code == refuse.CodeUnavailable || p.Code == refuse.CodeOutcomeUnknown && !c.Once
		if !repeatable || c.Patience > 0 && time.Since(began) >= c.Patience {
			return p
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return p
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
	if c.Alias != "" {
		r.Header.Set(auth.AliasHeader, url.QueryEscape(c.Alias))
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
	good   io.Writer // takes the body of a success
	bad    bytes.Buffer
}

// Write takes a part of the body.
func (a *answer) Write(b []byte) (int, error) {
	if a.WriteHeader(http.StatusOK); a.status >= http.StatusMultipleChoices {
		return a.bad.Write(b)
	}
	return a.good.Write(b)
}

// Flush has nothing to do, but streams need it.
func (*answer) Flush() {}

// Header returns the header.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader keeps the first status.
func (a *answer) WriteHeader(status int) {
	if a.status == 0 {
		a.status = status
	}
}
