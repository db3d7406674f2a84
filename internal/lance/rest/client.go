// Package rest lists and describes the tables of a Lance REST namespace. It changes nothing there, and asks for no credentials.
//
// Its errors are those of package lance. They never quote an answer, since a server may repeat the key that it was sent.
package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

const (
	// callTime bounds all attempts at one request.
	callTime = 10 * time.Second
	attempts = 3
	backoff  = 200 * time.Millisecond
	// maxAnswer has room for the names of all tables, from a server that does not page.
	maxAnswer = 16 << 20
	// atOnce is how many tables are described at the same time.
	atOnce = 8
)

// Client asks one namespace.
type Client struct {
	address string
	headers http.Header
	// transport is used without an http.Client, which would send the headers along a redirect.
	transport *http.Transport
}

// New returns a client that sends some headers with each request. The caller closes it.
func New(address string, headers map[string]string) (*Client, error) {
	c := &Client{
		address:   strings.TrimRight(address, "/"),
		headers:   http.Header{"Accept": {"application/json"}, "Content-Type": {"application/json"}},
		transport: &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: atOnce, TLSHandshakeTimeout: callTime},
	}
	for name, value := range headers {
		if !httpguts.ValidHeaderFieldValue(value) {
			return nil, c.failure("cannot be sent the header "+name+", whose value has a line break or a control character",
				"correct the file or the variable that its reference names")
		}
		c.headers.Set(name, value)
	}
	return c, nil
}

// Close ends the client's connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// request is one operation on a namespace or a table.
type request struct {
	kind      string // namespace or table
	id        []string
	operation string
	query     url.Values
	body      []byte // nil: it is a GET
}

func (r request) String() string {
	if len(r.id) == 0 {
		return "the root namespace"
	}
	return fmt.Sprintf("%s %.200q", r.kind, strings.Join(r.id, "/"))
}

// delimiterFor returns a delimiter that no name of an ID contains, since the protocol cannot escape it.
func delimiterFor(id []string) string {
	delimiter := "$"
	for n := 0; strings.Contains(strings.Join(id, ""), delimiter); n++ {
		delimiter = fmt.Sprintf("~%d!", n)
	}
	return delimiter
}

// target returns the path and the query.
func (r request) target() string {
	delimiter := delimiterFor(r.id)
	id := strings.Join(r.id, delimiter)
	if len(r.id) == 0 {
		id = delimiter
	}
	r.query.Set("delimiter", delimiter)
	// Servers disagree on what a plus means in a path, so none is left.
	escaped := strings.ReplaceAll(url.QueryEscape(id), "+", "%20")
	return "/v1/" + r.kind + "/" + escaped + "/" + r.operation + "?" + r.query.Encode()
}

// call decodes the answer to a request. It asks a busy server again.
func (c *Client) call(ctx context.Context, r request, answer any) error {
	within, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	status, body, err := c.send(within, r)
	for n := 1; n < attempts && err == nil && busy(status); n++ {
		select {
		case <-time.After(time.Duration(n) * backoff):
		case <-within.Done():
		}
		status, body, err = c.send(within, r)
	}
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case err != nil:
		return c.unreachable(err)
	case status != http.StatusOK:
		return c.refused(r, status, body)
	case len(body) > maxAnswer:
		return c.failure(fmt.Sprintf("answers with more than %d MiB for %s", maxAnswer>>20, r), checkServer)
	case json.Unmarshal(body, answer) != nil:
		return c.malformed(r)
	}
	return nil
}

func (c *Client) send(ctx context.Context, r request) (status int, body []byte, err error) {
	method := http.MethodGet
	if r.body != nil {
		method = http.MethodPost
	}
	out, err := http.NewRequestWithContext(ctx, method, c.address+r.target(), bytes.NewReader(r.body))
	if err != nil {
		return 0, nil, err
	}
	out.Header = c.headers.Clone()
	out.Header["Idempotency-Key"] = nil // not sent; it lets net/http repeat a POST whose idle connection was closed
	response, err := c.transport.RoundTrip(out)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	return response.StatusCode, body, err
}
