package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestCall(t *testing.T) {
	b := start(t, member("m2"), nil)
	a := start(t, member("m1"), func(c *Config) {
		c.AddressOf = func(id string) (string, bool) {
			address, ok := map[string]string{"m2": b.Addr()}[id]
			return address, ok
		}
	})
	for _, text := range []string{"", "x", strings.Repeat("long ", 1<<20)} {
		if got, err := a.ask(within(t), b, "echo", text); err != nil || got != text {
			t.Fatalf("%d bytes came back as %d: %v", len(text), len(got), err)
		}
	}
	if who, err := Ask[string](within(t), a, "m2", "/open/who", ""); err != nil || who != "m1" {
		t.Errorf("by its id alone it was called by %q: %v", who, err)
	}
	// One connection serves one call after the other, of one route.
	if n := b.count(memberCall); n != 2 {
		t.Errorf("%d connections for two routes", n)
	}
	if _, err := Ask[string](within(t), a, "m3", "/echo", ""); err == nil || sent(t, err) || !strings.Contains(err.Error(), "address of node m3 is not known") {
		t.Errorf("without an address: %v", err)
	}
}

func TestCallsRunSideBySide(t *testing.T) {
	const n = 20
	var inside sync.WaitGroup
	inside.Add(n)
	with := func(c *Config) {
		handle(c, "together", func(ctx context.Context, _ Identity, text string) (string, error) {
			inside.Done()
			all := make(chan struct{})
			go func() { inside.Wait(); close(all) }()
			select {
			case <-all:
				return text, nil
			case <-ctx.Done():
				return "", ctx.Err()
			}
		})
	}
	a, b := start(t, member("m1"), with), start(t, member("m2"), with)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() {
			want := fmt.Sprint(i)
			if got, err := a.ask(within(t), b, "together", want); err != nil || got != want {
				t.Errorf("call %s: %q, %v", want, got, err)
			}
		})
	}
	calls.Wait()
	eventually(t, "connections beyond the pool stay open", func() bool { return b.count(memberCall) <= maxIdle })
}

func TestErrorsOfCalls(t *testing.T) {
	with := func(c *Config) {
		handle(c, "fails", func(context.Context, Identity, string) (string, error) { return "", errors.New("no luck") })
		handle(c, "panics", func(context.Context, Identity, string) (string, error) { panic("ouch") })
		handle(c, "refuses", func(context.Context, Identity, string) (string, error) { return "", refuse("LATER", "not now") })
		handle(c, "huge", func(context.Context, Identity, string) (string, error) { return strings.Repeat("x", maxMessage), nil })
		Handle(c.Routes, "POST /slow", time.Millisecond, func(ctx context.Context, _ Identity, _ string) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		})
	}
	a, b := start(t, member("m1"), with), start(t, member("m2"), with)
	for path, want := range map[string]string{"fails": "no luck", "slow": "deadline exceeded"} {
		_, err := a.ask(within(t), b, path, "")
		if _, ok := errors.AsType[*RemoteError](err); !ok || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v (%T)", path, err, err)
		}
	}
	if _, err := Ask[string](within(t), a, string(at(b, "m2")), "/fails", 7); err == nil || !strings.Contains(err.Error(), "cannot be read") {
		t.Errorf("a number for a text: %v", err)
	}
	// What a handler has done that fails in its middle is not known.
	for _, path := range []string{"panics", "huge"} {
		if _, err := a.ask(within(t), b, path, ""); !sent(t, err) {
			t.Errorf("%s: %v", path, err)
		}
	}
	if got := b.log.with("panicked"); len(got) != 1 || !strings.Contains(got[0], `"POST /panics"`) || strings.Contains(got[0], "ouch") {
		t.Errorf("of the panic the log says %s", got)
	}
	_, err := a.ask(within(t), b, "refuses", "")
	refusedAs(t, err, "LATER", true)
	_, err = a.ask(within(t), b, "unheard-of", "")
	refusedAs(t, err, CodeUnknownMethod, true)
}

// sent says whether a request that got no answer may have reached the other side.
func sent(t *testing.T, err error) bool {
	t.Helper()
	call, ok := errors.AsType[*CallError](err)
	if !ok {
		t.Fatalf("%v (%T) is no CallError", err, err)
	}
	return call.Sent
}

// Whether a request may have reached the other side decides what a caller may do next.
func TestSent(t *testing.T) {
	started := make(chan struct{}, 1)
	ended := make(chan error, 1)
	with := func(c *Config) {
		handle(c, "hang", func(ctx context.Context, _ Identity, _ string) (string, error) {
			started <- struct{}{}
			<-ctx.Done()
			ended <- ctx.Err()
			return "", ctx.Err()
		})
	}
	a, b := start(t, member("m1"), with), start(t, member("m2"), with)
	if _, err := Ask[string](within(t), a, "m2@127.0.0.1:1", "/hang", ""); sent(t, err) {
		t.Errorf("nobody listens, and yet it counts as sent: %v", err)
	}
	ctx, cancel := context.WithCancelCause(within(t))
	go func() {
		<-started
		cancel(errors.New("had enough"))
	}()
	if _, err := a.ask(ctx, b, "hang", ""); !sent(t, err) || !strings.Contains(err.Error(), "had enough") {
		t.Errorf("given up: %v", err)
	}
	// The handler learns of it.
	select {
	case err := <-ended:
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	case <-time.After(patience):
		t.Fatal("the handler of a caller that has gone runs on")
	}
	if _, err := a.ask(ctx, b, "hang", ""); sent(t, err) {
		t.Errorf("given up before: %v", err)
	}
	// The other side goes away in the middle.
	go func() {
		<-started
		b.killAll(func(*link) bool { return true })
	}()
	if _, err := a.ask(within(t), b, "hang", ""); !sent(t, err) {
		t.Errorf("cut: %v", err)
	}
	// And for good.
	ok(t, b.Close(within(t)))
	if _, err := a.ask(within(t), b, "hang", ""); sent(t, err) {
		t.Errorf("closed: %v", err)
	}
	ok(t, a.Close(within(t)))
	if _, err := a.ask(within(t), b, "hang", ""); sent(t, err) || !errors.Is(err, errClosed) {
		t.Errorf("this side closed: %v", err)
	}
}

// What changes something is sent once, also over a connection that dies before the answer.
func TestChangesAreNotRepeated(t *testing.T) {
	var mu sync.Mutex
	seen := map[string]int{}
	var b *node
	with := func(c *Config) {
		c.Routes.HandleFunc("/count", func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			seen[r.Method]++
			first := seen[r.Method] == 2
			mu.Unlock()
			if first { // the second over this connection
				b.killAll(func(*link) bool { return true })
			}
			_, _ = io.WriteString(w, `"counted"`)
		})
	}
	a := start(t, member("m1"), with)
	b = start(t, member("m2"), with)
	ask := func(in any) error {
		_, err := Ask[string](within(t), a, string(at(b, "m2")), "/count", in)
		return err
	}
	ok(t, ask(nil))
	ok(t, ask(nil)) // and once more by net/http
	ok(t, ask("change"))
	if err := ask("change"); !sent(t, err) {
		t.Errorf("the change whose connection died: %v", err)
	}
	mu.Lock()
	defer mu.Unlock()
	if seen["GET"] != 3 || seen["POST"] != 2 {
		t.Errorf("the requests were seen %v times", seen)
	}
}

func TestUntrustedNodesReachOnlyTheOpenRoutes(t *testing.T) {
	newcomer := Identity{NodeID: "m4", InstanceID: "disk-m4", MaxLevel: 1}
	a, b := start(t, newcomer, nil), start(t, member("m2"), nil)
	if who, err := a.ask(within(t), b, "open/who", ""); err != nil || who != "m4" {
		t.Fatalf("its call: %q, %v", who, err)
	}
	_, err := a.ask(within(t), b, "open/who", strings.Repeat("x", maxUntrustedRequest))
	if _, remote := errors.AsType[*RemoteError](err); !remote || !strings.Contains(err.Error(), "too large") {
		t.Errorf("its long request: %v", err)
	}
	// Neither side goes further: it asks no secrets of one it does not know.
	_, err = a.ask(within(t), b, "echo", "")
	refusedAs(t, err, CodeMembersOnly, false)
	for _, path := range []string{"open/../echo", "open//echo", "open/%2e%2e/echo"} {
		if _, err = a.ask(within(t), b, path, ""); err == nil {
			t.Errorf("it reaches /%s", path)
		}
	}
	// Where it takes the other for a member, it is refused there.
	a.change(func(n *node) { n.self.ClusterID, n.self.Incarnation, n.members["m2"] = 7, 1, "disk-m2" })
	_, err = a.ask(within(t), b, "echo", "")
	refusedAs(t, err, CodeMembersOnly, true)
	// Registered, it is a member on the very same connection.
	b.change(func(n *node) { n.members["m4"] = "disk-m4" })
	_, err = a.ask(within(t), b, "echo", "")
	ok(t, err)
}

// What a node says of itself changes while connections stand.
func TestIdentitiesAreFresh(t *testing.T) {
	var mu sync.Mutex
	var seen []uint64
	with := func(c *Config) {
		handle(c, "mine", func(_ context.Context, from Identity, _ string) (string, error) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, from.RegisteredAt)
			return "", nil
		})
	}
	a, b := start(t, member("m1"), with), start(t, member("m2"), with)
	for _, at := range []uint64{1, 5, 5, 9} {
		a.change(func(n *node) { n.self.RegisteredAt = at })
		_, err := a.ask(within(t), b, "mine", "")
		ok(t, err)
	}
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(seen, []uint64{1, 5, 5, 9}) {
		t.Errorf("the caller was known as registered at %v", seen)
	}
}

// A follower passes what users ask on to the leader. Nothing waits for the end of a request or an answer.
func TestRequestsOfUsersPassThrough(t *testing.T) {
	with := func(c *Config) {
		c.Routes.HandleFunc("/api/", func(w http.ResponseWriter, r *http.Request) {
			ok(t, http.NewResponseController(w).EnableFullDuplex())
			piece := make([]byte, 4)
			for {
				if _, err := io.ReadFull(r.Body, piece); err != nil {
					return
				}
				_, _ = w.Write(piece)
				ok(t, http.NewResponseController(w).Flush())
			}
		})
	}
	leader := start(t, member("m2"), with)
	follower := start(t, member("m1"), func(c *Config) {
		with(c)
		c.AddressOf = func(string) (string, bool) { return leader.Addr(), true }
	})
	proxy := &httputil.ReverseProxy{
		Transport: follower, FlushInterval: -1,
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Host = "m2" },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, fmt.Sprintf("%T %v", err, err), http.StatusBadGateway)
		},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ok(t, http.NewResponseController(w).EnableFullDuplex())
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()
	user := server.Client()
	post := func(path string, body io.Reader) *http.Response {
		t.Helper()
		at, err := url.JoinPath(server.URL, path) //nolint:gosec // a path of this test
		ok(t, err)
		r, err := http.NewRequestWithContext(within(t), http.MethodPost, at, body)
		ok(t, err)
		answer, err := user.Do(r)
		ok(t, err)
		return answer
	}
	body, pieces := io.Pipe()
	go func() { _, _ = io.WriteString(pieces, "one.") }()
	answer := post("/api/talk", body)
	defer answer.Body.Close()
	for _, next := range []string{"two.", ""} {
		piece := make([]byte, 4)
		if _, err := io.ReadFull(answer.Body, piece); err != nil {
			t.Fatal(err)
		}
		if next != "" {
			_, err := io.WriteString(pieces, next)
			ok(t, err)
		}
	}
	ok(t, pieces.Close())
	if rest, err := io.ReadAll(answer.Body); err != nil || len(rest) != 0 {
		t.Errorf("the end is %q, %v", rest, err)
	}
	// A refusal between the masters is no answer to the user.
	refused := post("/nowhere", http.NoBody)
	defer refused.Body.Close()
	if text, err := io.ReadAll(refused.Body); err != nil || refused.StatusCode != http.StatusBadGateway || !strings.Contains(string(text), "*peer.Refusal") {
		t.Errorf("the user got %d %s, %v", refused.StatusCode, text, err)
	}
}
