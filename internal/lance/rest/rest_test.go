package rest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
)

const key = "hunter2"

func connect(t *testing.T, server *httptest.Server) *Client {
	t.Helper()
	t.Cleanup(server.Close)
	c, err := New(server.URL+"/", map[string]string{"x-api-key": key})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func serve(t *testing.T, handler http.HandlerFunc) *Client {
	t.Helper()
	return connect(t, httptest.NewServer(handler))
}

func answer(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func wantError(t *testing.T, err error, text string, down bool) {
	t.Helper()
	if lance.CodeOf(err) != lance.Unreadable || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), key) ||
		lance.NextOf(err) == "" || lance.StoreDown(err) != down {
		t.Errorf("got %v, want %q with a next step, and down=%v", err, text, down)
	}
}

func TestListFollowsPagesAndNamespaces(t *testing.T) {
	answers := map[string]http.HandlerFunc{
		"namespace/$/list":           answer(200, `{"namespaces":["gone"],"page_token":"n"}`),
		"namespace/$/list n":         answer(200, `{"namespaces":["a"],"page_token":null}`),
		"namespace/$/table/list":     answer(406, `{"code":0}`),
		"namespace/gone/list":        answer(404, `{"code":1}`),
		"namespace/gone/table/list":  answer(404, `{"code":1}`),
		"namespace/a/list":           answer(200, `{"namespaces":["b"]}`),
		"namespace/a/table/list":     answer(200, `{"tables":["x"],"page_token":"&+="}`),
		"namespace/a/table/list &+=": answer(200, `{"tables":[],"page_token":"2"}`),
		"namespace/a/table/list 2":   answer(200, `{"tables":["x","closed","dropped"],"page_token":""}`),
		"namespace/a$b/list":         answer(406, `{"code":0}`),
		"namespace/a$b/table/list":   answer(200, `{"tables":["y"]}`),
		"table/a$x/describe":         answer(200, `{"location":"/x","managed_versioning":null}`),
		"table/a$b$y/describe":       answer(200, `{"location":"/y","managed_versioning":true}`),
		"table/a$closed/describe":    answer(403, ``),
		"table/a$dropped/describe":   answer(404, `{"code":4}`),
	}
	var requests atomic.Int32
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 3 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		answers[strings.TrimSpace(strings.TrimPrefix(r.URL.Path, "/v1/")+" "+r.URL.Query().Get("page_token"))](w, r)
	})
	listed, err := c.List(t.Context())
	wantError(t, err, `denies access: 403 Forbidden for table "a/closed"`, false)
	if got := fmt.Sprint(listed.Tables); got != "[{[a b y] /y true} {[a dropped]  false} {[a x] /x false}]" {
		t.Error(got)
	}
}

func TestOddNamesArriveWhole(t *testing.T) {
	for _, name := range []string{"a b+c", "100%41", "a/b?c#d", "ü", "$", "a$b~0!", ".."} {
		id := []string{"shop", name}
		c := serve(t, func(w http.ResponseWriter, r *http.Request) {
			path := strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/v1/table/"), "/describe")
			body, _ := io.ReadAll(r.Body)
			if !slices.Equal(strings.Split(path, r.URL.Query().Get("delimiter")), id) || strings.Count(r.RequestURI, "/") != 4 ||
				!strings.Contains(string(body), `"vend_credentials":false`) {
				t.Errorf("%q is sent as %s with %s", id, r.RequestURI, body)
			}
			fmt.Fprint(w, `{"location":"/t"}`)
		})
		if _, err := c.Describe(t.Context(), id); err != nil {
			t.Error(err)
		}
	}
}

func TestAFailureIsNoEmptyList(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{401, `{"code":16,"error":"bad key ` + key + `"}`, "denies access: 401"},
		{404, "", "404 Not Found"},
		{404, `{"code":1}`, "does not exist"},
		{406, `{"code":0}`, "not supported"},
		{500, key, "500 Internal"},
		{503, "", "503 Service"},
		{200, "<html>" + key, "does not answer like"},
		{200, "{}", "does not answer like"},
		{200, "null", "does not answer like"},
		{200, strings.Repeat(" ", maxAnswer+1), "more than 16 MiB"},
		{200, `{"namespaces":[],"tables":[],"page_token":"again"}`, "repeats a page token"},
		{200, `{"namespaces":["a","b"],"tables":[]}`, "more than 16 deep"},
		{200, `{"namespaces":[],"tables":["t"]}`, "gives no location"},
	} {
		_, err := serve(t, answer(c.status, c.body)).List(t.Context())
		wantError(t, err, c.want, c.status == 503)
	}
}

func TestEndlessPages(t *testing.T) {
	var page atomic.Int32
	c := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"namespaces":[%s"a"],"page_token":"%d","tables":[%[1]s"a"]}`, strings.Repeat(`"a",`, maxNames/4), page.Add(1))
	})
	wantError(t, c.Try(t.Context()), "lists more than", false)
}

func TestConnectionFailures(t *testing.T) {
	wantError(t, connect(t, httptest.NewTLSServer(answer(200, ""))).Try(t.Context()), "is not trusted", false)
	wantError(t, serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }).Try(t.Context()), "the REST catalog at", true)

	ctx, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	wantError(t, serve(t, answer(200, "")).Try(ctx), "did not answer in time", true)

	_, err := New("http://127.0.0.1", map[string]string{"x-api-key": key + "\nmore"})
	wantError(t, err, "line break", false)
}

func TestTheKeyFollowsNoRedirect(t *testing.T) {
	other := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") })
	c := serve(t, http.RedirectHandler(other.address+"/"+key, http.StatusTemporaryRedirect).ServeHTTP)
	wantError(t, c.Try(t.Context()), "redirects are not followed", false)
}
