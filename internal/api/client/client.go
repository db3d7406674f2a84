package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Config says whom to call and as whom. Only Addresses is required.
type Config struct {
	// Addresses are host:port of masters' APIs, or unix:/path. One is enough: every master finds the leader.
	Addresses []string
	Token     string      // without TLS it is sent to this machine only
	TLS       *tls.Config // nil: plain HTTP
	// TrustedNetwork allows the token to be sent to other machines without TLS.
	TrustedNetwork bool
	// Stale has the first address that answers serve every read, from what it has.
	Stale bool
	// Dial, where set, replaces the network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Timeout bounds one call with all its attempts, not counting what it waits for on purpose; default 30 s.
	Timeout time.Duration
	// Alias is the caller's name in the history if it has no credentials.
	Alias string
}

// Client calls a cluster. It is safe for concurrent use.
type Client struct {
	cfg  Config
	http *http.Client

	mu     sync.Mutex
	called place // zero: not known
}

// place is a master that is called.
type place struct {
	address string
	leads   bool // else it passes calls on
}

const (
	defaultTimeout = 30 * time.Second
	DialTimeout    = 2 * time.Second
	// askTime is how long all masters together may take to say who leads.
	askTime = 2 * time.Second
	// patience is how long a call retries masters that answer but cannot serve.
	patience = 10 * time.Second
	minPause = 100 * time.Millisecond
	maxPause = time.Second
	maxReply = 64 << 20
)

// New checks the configuration; it connects to nobody yet.
func New(cfg Config) (*Client, error) {
	if len(cfg.Addresses) == 0 {
		return nil, errors.New("no address of a master is given")
	}
	for _, address := range cfg.Addresses {
		if err := checkAddress(address); err != nil {
			return nil, err
		}
		if cfg.Token != "" && cfg.TLS == nil && !cfg.TrustedNetwork && !OwnMachine(address) {
			return nil, fmt.Errorf("the access token is not sent to %s in the clear; speak TLS", address)
		}
	}
	if cfg.Timeout <= 0 {
		cfg.Timeout = defaultTimeout
	}
	dial := cfg.Dial
	if dial == nil {
		dial = (&net.Dialer{Timeout: DialTimeout}).DialContext
	}
	return &Client{cfg: cfg, http: &http.Client{
		Transport: &http.Transport{
			TLSClientConfig: cfg.TLS, TLSHandshakeTimeout: DialTimeout, MaxIdleConnsPerHost: 4, IdleConnTimeout: 30 * time.Second,
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				if path, ok := socketOf(address); ok {
					network, address = "unix", path
				}
				return dial(ctx, network, address)
			},
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// Close lets go of idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// ParseAddresses reads ADDRESS[,ADDRESS...]. A URL, also that of a page, stands for its host and port; see [WantsTLS].
func ParseAddresses(list string) ([]string, error) {
	var out []string
	for address := range strings.SplitSeq(withoutQuery(list), ",") {
		address = hostOf(strings.TrimSpace(address))
		switch err := checkAddress(address); {
		case err != nil && strings.Contains(list, "@"): // any part of it may be a password
			return nil, errors.New("it is no address of a master; leave out the user and the password, and give a token with --token-file")
		case err != nil:
			return nil, err
		}
		out = append(out, address)
	}
	return out, nil
}

// WantsTLS reports whether one of the addresses is a URL with https.
func WantsTLS(list string) bool {
	return strings.Contains(strings.ToLower(withoutQuery(list)), "https://")
}

// withoutQuery cuts off the query of a page, which may have commas. With an @ it may be the rest of a password.
func withoutQuery(list string) string {
	if i := strings.IndexAny(list, "?#"); i >= 0 && !strings.Contains(list[:i], "unix:") && !strings.Contains(list[i:], "@") {
		return list[:i]
	}
	return list
}

// hostOf returns host:port of a URL, which may lack its scheme. What is none stays as it is.
func hostOf(address string) string {
	if strings.HasPrefix(address, "unix:") || !strings.Contains(address, "/") {
		return address
	}
	text := address
	if !strings.Contains(text, "://") {
		text = "//" + text
	}
	u, err := url.Parse(text)
	if err != nil || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		return address
	}
	port, known := map[string]string{"": "", "http": "80", "https": "443"}[u.Scheme]
	if !known {
		return address
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

func checkAddress(address string) error {
	if path, ok := strings.CutPrefix(address, "unix:"); ok && strings.HasPrefix(path, "/") {
		return nil
	}
	host, port, err := net.SplitHostPort(address)
	n, notNumber := strconv.ParseUint(port, 10, 16)
	if err != nil || notNumber != nil || n == 0 || host == "" || strings.ContainsAny(host, "/?#@ ") {
		return fmt.Errorf("%.100q is no address of a master, such as 127.0.0.1:8030, https://master:8030 or unix:/run/lancemaster.sock", address)
	}
	return nil
}

// OwnMachine tells whether an address is one of this machine alone.
func OwnMachine(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err != nil || host == "localhost" || ip != nil && ip.IsLoopback()
}

// A socket's path replaces the host, in hexadecimal digits.
const socketHost = ".socket"

func urlOf(address string, secure bool) url.URL {
	u := url.URL{Scheme: "http", Host: address}
	if secure {
		u.Scheme = "https"
	}
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		u.Host = fmt.Sprintf("%x%s", path, socketHost)
	}
	return u
}

func socketOf(address string) (path string, ok bool) {
	host, _, _ := net.SplitHostPort(address)
	digits, ok := strings.CutSuffix(host, socketHost)
	var b []byte
	if _, err := fmt.Sscanf(digits, "%x", &b); !ok || err != nil {
		return "", false
	}
	return string(b), true
}

// request is one call.
type request struct {
	method, path string // the path is escaped
	query        url.Values
	body         any
	what         string        // for errors: "cancelling job 3"
	repeatable   bool          // a change that may be repeated
	streams      bool          // the answer may be read for longer than an attempt may take
	waits        time.Duration // how long the answer may be held back on purpose; such a call outlives a master's restart
}

// call makes a call and reads its answer.
func call[T any](ctx context.Context, c *Client, r request) (out T, err error) {
	err = c.do(ctx, r, func(answer *http.Response) error { return decode(answer, &out) })
	return out, err
}

func decode(answer *http.Response, into any) error {
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxReply)) // to its end, or the connection is not used again
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	return err
}

// do makes a call, again where that is harmless, and gives the answer to take. The error is a *api.Problem. Where no master
// is there it ends at once; where one is that cannot serve, an election may be under way.
func (c *Client) do(ctx context.Context, r request, take func(*http.Response) error) error {
	attempts, cancel := context.WithTimeout(ctx, c.cfg.Timeout+r.waits)
	defer cancel()
	until := time.Now().Add(patience + r.waits)
	var lost, last *api.Problem // an attempt that may have been carried out; the newest failure
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		at, failed := c.find(attempts)
		nobody := failed != nil && failed.Status == 0
		if failed == nil {
			if failed = c.watched(ctx, attempts, at, r, take); failed == nil {
				return nil
			}
		}
		if attempts.Err() != nil && last != nil && failed.Status == 0 {
			failed = last // what a master said tells more than that the time is up
		}
		last = failed
		if failed.Code == refuse.CodeOutcomeUnknown && r.repeatable {
			lost = failed
		} else if failed.Code != refuse.CodeNotLeader && failed.Code != refuse.CodeUnavailable {
			if lost != nil {
				failed.Lost = true
				failed.Step = lost.Preceded("an earlier attempt got no answer and may still be carried out; ")
			}
			return failed
		}
		c.forget(at.address)
		if nobody && r.waits == 0 && lost == nil || time.Now().After(until) || !rest(attempts, pause) {
			return cmp.Or(lost, failed)
		}
	}
}

// overtaken is how long another master must have led before a call to an old leader that hangs is given up.
const overtaken = 2 * time.Second

// watched makes an attempt. It gives up when the master it called hangs and another one leads.
func (c *Client) watched(ctx, attempts context.Context, at place, r request, take func(*http.Response) error) *api.Problem {
	if !at.leads || len(c.cfg.Addresses) == 1 {
		return c.attempt(ctx, attempts, at.address, r, take)
	}
	ctx, giveUp := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer giveUp()
	watch.Go(func() {
		for strikes := 0; rest(ctx, overtaken); {
			if now, failed := c.ask(ctx); failed != nil || !now.leads || now.address == at.address {
				strikes = 0
			} else if strikes++; strikes > 1 {
				giveUp()
			}
		}
	})
	return c.attempt(ctx, attempts, at.address, r, take)
}

func rest(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// attempt makes a call once, while attempts lasts. A stream may be read for as long as ctx does.
func (c *Client) attempt(ctx, attempts context.Context, address string, r request, take func(*http.Response) error) *api.Problem {
	var body io.Reader
	if r.body != nil {
		text, err := json.Marshal(r.body)
		if err != nil {
			return problem(refuse.CodeInvalid, r.what+" cannot be sent: "+err.Error(), remedy.Do("correct it"))
		}
		body = bytes.NewReader(text)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(attempts, cancel)
	defer stop()
	answer, err := c.send(ctx, address, r, body)
	if err == nil && answer.StatusCode == http.StatusOK && (!r.streams || stop()) {
		if err = take(answer); err == nil {
			return nil
		}
	}
	if err == nil {
		defer answer.Body.Close()
		return problemOf(address, answer)
	}
	failed := unanswered(attempts, address, r, err)
	failed.Cause = err
	return failed
}

// unanswered says what it means for a call that its attempt has got no answer.
func unanswered(attempts context.Context, address string, r request, err error) *api.Problem {
	var dial *net.OpError
	if errors.As(err, &dial) && dial.Op == "dial" {
		return problem(refuse.CodeUnavailable, fmt.Sprintf("cannot connect to %s: %v", address, dial.Err),
			remedy.Run("name another master with --addr, or start one there, as with", remedy.Lancemaster("up")))
	}
	if lost, ok := errors.AsType[*url.Error](err); ok {
		err = lost.Err // it names the whole address
	}
	if errors.Is(attempts.Err(), context.DeadlineExceeded) {
		err = errors.New("it took too long")
	}
	if r.method == http.MethodGet {
		return problem(refuse.CodeUnavailable, fmt.Sprintf("%s did not answer: %v", address, err), nextAfter(err))
	}
	return problem(refuse.CodeOutcomeUnknown, fmt.Sprintf("%s may or may not have been done: %s did not answer: %v", r.what, address, err),
		remedy.Do("look at the present state before you ask again"))
}

func (c *Client) send(ctx context.Context, address string, r request, body io.Reader) (*http.Response, error) {
	base := urlOf(address, c.cfg.TLS != nil)
	u := base.JoinPath(r.path) //nolint:gosec // each call escapes the names in its path
	query := url.Values{}
	maps.Copy(query, r.query)
	if c.readsStale(ctx, r) {
		query.Set("stale", "true")
	}
	u.RawQuery = query.Encode()
	req, err := http.NewRequestWithContext(ctx, r.method, u.String(), body)
	if err != nil {
		return nil, err
	}
	req.GetBody = nil // nothing below this repeats a request
	if strings.HasPrefix(address, "unix:") {
		req.Host = "localhost"
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.cfg.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.cfg.Token)
	}
	if c.cfg.Alias != "" {
		req.Header.Set(auth.AliasHeader, url.QueryEscape(c.cfg.Alias))
	}
	return c.http.Do(req)
}

func problem(code refuse.Code, detail string, next remedy.Step) *api.Problem {
	return &api.Problem{Code: code, Detail: detail, Step: next}
}

// nextAfter is what to do about a read that got no answer.
func nextAfter(err error) remedy.Step {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return remedy.Do("name the CA of the master's certificate with --tls-ca")
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return remedy.Do("name a host that the master's certificate is for with --tls-server-name")
	}
	return remedy.Run("see which masters are healthy", remedy.Lancemaster("health"))
}

// problemOf reads an answer that is no success.
func problemOf(address string, answer *http.Response) *api.Problem {
	p := &api.Problem{}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, maxReply)) // what arrived of it is enough
	switch {
	case json.Unmarshal(text, p) == nil && p.Detail != "":
		return p
	case bytes.Contains(text, []byte("HTTP request to an HTTPS server")):
		return problem(refuse.CodeInvalid, address+" speaks TLS", remedy.Do("name the CA of its certificate with --tls-ca"))
	}
	says := fmt.Sprintf("%s answers with HTTP status %d and no problem document", address, answer.StatusCode)
	if answer.StatusCode >= http.StatusInternalServerError && answer.Request.Method != http.MethodGet { // a proxy's
		return problem(refuse.CodeOutcomeUnknown, "it may or may not have been done: "+says, remedy.Do("look at the present state before you ask again"))
	}
	return problem(refuse.CodeInvalid, says, remedy.Do("check that it is the http address of a master (default port 8030)"))
}

func (c *Client) forget(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.called.address == address {
		c.called = place{}
	}
}

// find returns the address of the leader, or of a master that can reach it.
func (c *Client) find(ctx context.Context) (place, *api.Problem) {
	c.mu.Lock()
	known := c.called
	c.mu.Unlock()
	if known.address != "" {
		return known, nil
	}
	found, failed := c.ask(ctx)
	if failed == nil {
		c.mu.Lock()
		c.called = found
		c.mu.Unlock()
	}
	return found, failed
}

// ask asks all masters at once who leads. One that stands still costs nobody anything.
func (c *Client) ask(ctx context.Context) (place, *api.Problem) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	type said struct {
		address string
		leads   bool
		failed  *api.Problem
	}
	all := make(chan said, len(c.cfg.Addresses))
	for _, address := range c.cfg.Addresses {
		go func() {
			s := said{address: address}
			s.failed = c.attempt(ctx, ctx, address, request{method: http.MethodGet, path: "/leader", what: "asking who leads"}, func(answer *http.Response) error {
				var l api.Leader
				err := decode(answer, &l)
				s.leads = err == nil && l.Self
				return err
			})
			all <- s
		}()
	}
	var follower, stranger string
	var worst *api.Problem
	for range c.cfg.Addresses {
		s := <-all
		switch {
		case s.leads, c.cfg.Stale && (s.failed == nil || s.failed.Code == refuse.CodeNotLeader):
			return place{s.address, s.leads}, nil
		case s.failed == nil:
			follower = s.address
		case s.failed.Code == refuse.CodeUnauthenticated: // it may not have heard of a new token yet; the leader has
			stranger = s.address
		case worst == nil || s.failed.Status != 0:
			worst = s.failed // what a master says tells more than silence
		}
	}
	if found := cmp.Or(follower, stranger); found != "" {
		return place{address: found}, nil
	}
	return place{}, worst
}
