// Package rest lists and describes the tables of a Lance REST namespace. It changes nothing there.
//
// Its errors are those of package lance. They never quote an answer, since a server may repeat the key that it was sent.
package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// callTime bounds all attempts at one request.
	callTime = 10 * time.Second
	attempts = 3
	backoff  = 200 * time.Millisecond
	// maxAnswer has room for the names of all tables, from a server that does not page.
	maxAnswer = 16 << 20
	// atOnce is how many tables are described at the same time.
	atOnce   = 8
	idleTime = 10 * time.Second
)

// Client asks one namespace. It may be used by several at once, and its connections end when they are idle.
type Client struct {
	address string
	login   func(context.Context) (Login, error)
	token   token
	// transport is used without an http.Client, which would send the headers along a redirect.
	transport *http.Transport
}

// New returns a client. It calls login for each request, so that a key can be rotated.
func New(address string, login func(context.Context) (Login, error)) *Client {
	return &Client{
		address:   strings.TrimRight(address, "/"),
		login:     login,
		token:     token{turn: make(chan struct{}, 1)},
		transport: &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: atOnce, IdleConnTimeout: idleTime, TLSHandshakeTimeout: callTime},
	}
}

// request is one operation on a namespace or a table.
type request struct {
	kind      string // namespace or table
	id        []string
	operation string // empty: it lists all of its kind
	query     url.Values
	body      []byte // nil: it is a GET
	vends     bool
	delimiter string // empty: the first that the ID allows
}

func (r request) String() string {
	if len(r.id) == 0 {
		return "the root namespace"
	}
	return fmt.Sprintf("%s %.200q", r.kind, strings.Join(r.id, "/"))
}

// delimiterFor returns a delimiter that none of some names contains, since the protocol cannot escape it.
func delimiterFor(names []string) string {
	delimiter := "$"
	all := strings.Join(names, "")
	for n := 0; strings.Contains(all, delimiter); n++ {
		delimiter = fmt.Sprintf("~%d!", n)
	}
	return delimiter
}

// target returns the path and the query.
func (r request) target() string {
	delimiter := cmp.Or(r.delimiter, delimiterFor(r.id))
	id := strings.Join(r.id, delimiter)
	if len(r.id) == 0 {
		id = delimiter
	}
	r.query.Set("delimiter", delimiter)
	if r.operation == "" {
		return "/v1/" + r.kind + "?" + r.query.Encode()
	}
	// Servers disagree on what a plus means in a path, so none is left.
	escaped := strings.ReplaceAll(url.QueryEscape(id), "+", "%20")
	return "/v1/" + r.kind + "/" + escaped + "/" + r.operation + "?" + r.query.Encode()
}

// call decodes the answer to a request.
func (c *Client) call(ctx context.Context, r request, answer any) error {
	within, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	status, body, err := c.exchange(within, r)
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case err != nil:
		return err
	case status != http.StatusOK:
		return c.refused(r, status, body)
	case len(body) > maxAnswer:
		return c.failure(fmt.Sprintf("answers with more than %d MiB for %s", maxAnswer>>20, r), checkServer)
	case json.Unmarshal(body, answer) != nil:
		return c.malformed(r)
	}
	return nil
}

// exchange asks a busy server again, and one that refuses a token once more with a new one.
func (c *Client) exchange(ctx context.Context, r request) (status int, body []byte, err error) {
	refused := ""
	for n := 1; ; n++ {
		headers, usesOAuth, err := c.headers(ctx, refused)
		if err != nil {
			return 0, nil, err
		}
		status, body, err = c.send(ctx, r, headers)
		switch {
		case err != nil:
			return 0, nil, c.unreachable(err)
		case status == http.StatusUnauthorized && usesOAuth && refused == "":
			refused = headers.Get("Authorization")
		case busy(status) && n < attempts:
			select {
			case <-time.After(time.Duration(n) * backoff):
			case <-ctx.Done():
			}
		default:
			return status, body, nil
		}
	}
}

func (c *Client) send(ctx context.Context, r request, headers http.Header) (status int, body []byte, err error) {
	method := http.MethodGet
	if r.body != nil {
		method = http.MethodPost
	}
	out, err := http.NewRequestWithContext(ctx, method, c.address+r.target(), bytes.NewReader(r.body))
	if err != nil {
		return 0, nil, err
	}
	out.Header = headers
	out.Header["Idempotency-Key"] = nil // not sent; it lets net/http repeat a POST whose idle connection was closed
	response, err := c.transport.RoundTrip(out)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	return response.StatusCode, body, err
}
