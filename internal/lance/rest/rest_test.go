package rest

import (
	"context"
	"encoding/json"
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
	return New(server.URL+"/", as(Login{Headers: map[string]string{"x-api-key": key}}))
}

func as(login Login) func(context.Context) (Login, error) {
	return func(context.Context) (Login, error) { return login, nil }
}

func try(ctx context.Context, c *Client) error {
	_, err := c.Try(ctx)
	return err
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

// first answers in one way once, and then in another.
func first(once, then http.HandlerFunc) http.HandlerFunc {
	var asked atomic.Bool
	return func(w http.ResponseWriter, r *http.Request) {
		if asked.Swap(true) {
			then(w, r)
		} else {
			once(w, r)
		}
	}
}

func wantError(t *testing.T, err error, text string, down bool) {
	t.Helper()
	if lance.CodeOf(err) != lance.Unreadable || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), key) ||
		lance.NextOf(err).Next == "" || lance.StoreDown(err) != down {
		t.Errorf("got %v, want %q with a next step, and down=%v", err, text, down)
	}
}

func TestListFollowsPagesAndNamespaces(t *testing.T) {
	answers := map[string]http.HandlerFunc{
		"namespace/$/list":           first(answer(200, `{"namespaces":["gone"],"page_token":"n"}`), answer(200, `{"namespaces":["a"]}`)),
		"namespace/$/list n":         answer(200, `{"namespaces":["a"],"page_token":null}`),
		"namespace/$/table/list":     answer(406, `{"code":0}`),
		"namespace/gone/list":        answer(404, `{"code":1}`),
		"namespace/gone/table/list":  answer(404, `{"code":1}`),
		"namespace/a/list":           answer(200, `{"namespaces":["b"]}`),
		"namespace/a/table/list":     answer(200, `{"tables":["x"],"page_token":"&+="}`),
		"namespace/a/table/list &+=": answer(200, `{"tables":[],"page_token":"2"}`),
		"namespace/a/table/list 2":   first(answer(200, `{"tables":["x","closed","dropped"],"page_token":""}`), answer(200, `{"tables":["closed"]}`)),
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
	listed, err := c.List(t.Context(), nil)
	wantError(t, err, `denies access: 403 Forbidden for table "a/closed"`, false)
	if got := fmt.Sprint(listed.Tables); got != "[{[a b y] /y true false false} {[a closed]  false false false} {[a x] /x false false false}]" {
		t.Error(got)
	}
}

// gravitino has catalogs, schemas and tables, and lists tables only in a schema. Its errors have the status as their code.
func gravitino(wholeIDs bool, paths ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		delimiter := r.URL.Query().Get("delimiter")
		parts := strings.SplitN(r.URL.Path, "/", 5)
		id := slices.DeleteFunc(strings.Split(parts[3], delimiter), func(name string) bool { return name == "" })
		names := []string{}
		for _, path := range paths {
			if whole := strings.Split(path, "/"); len(whole) > len(id) && slices.Equal(whole[:len(id)], id) {
				if wholeIDs && len(id) == 2 {
					names = append(names, strings.Join(whole, delimiter))
				} else {
					names = append(names, whole[len(id)])
				}
			}
		}
		switch operation := parts[4]; {
		case operation == "describe" && slices.Contains(paths, strings.Join(id, "/")):
			_ = json.NewEncoder(w).Encode(Table{Location: strings.Join(id, "/")})
		case operation == "describe":
			answer(404, `{"code":404}`)(w, r)
		case operation == "list" && len(id) == 2:
			answer(200, `{"namespaces":[]}`)(w, r)
		case operation == "list":
			_ = json.NewEncoder(w).Encode(map[string][]string{"namespaces": names})
		case len(id) == 2:
			_ = json.NewEncoder(w).Encode(map[string][]string{"tables": names})
		default:
			answer(400, `{"code":400}`)(w, r)
		}
	}
}

func TestTablesAreListedByNameOrByWholeID(t *testing.T) {
	for _, wholeIDs := range []bool{false, true} {
		for _, want := range [][]string{
			{"c/s/items", "c/s/orders", "c/t/items"},
			{"c/s/a$b"},
			{"c/s/c$s$x"},
			{"c/s/c$s$c$s$x", "c/s/c$s$x"},
			{"c/s/c$s$x", "c/s/x"},
			{"c$d/s/c$d$s$x", "c$d/s/x"},
		} {
			c := serve(t, gravitino(wholeIDs, append([]string{"empty", "c/empty"}, want...)...))
			listed, err := c.List(t.Context(), nil)
			var got []string
			for _, table := range listed.Tables {
				got = append(got, table.Location)
			}
			if err != nil || !listed.Complete || !slices.Equal(got, want) || try(t.Context(), c) != nil {
				t.Errorf("whole IDs %v: listed %q, want %q: %v", wholeIDs, got, want, err)
			}
		}
	}
}

// seaweed lists no tables at its root, and elsewhere the whole IDs of all tables below, one a page.
func seaweed(paths ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/table" {
			_ = json.NewEncoder(w).Encode(map[string][]string{"tables": append([]string{}, paths...)})
			return
		}
		delimiter := r.URL.Query().Get("delimiter")
		parts := strings.SplitN(r.URL.Path, "/", 5)
		id := slices.DeleteFunc(strings.Split(parts[3], delimiter), func(name string) bool { return name == "" })
		namespaces, tables := []string{}, []string{}
		for _, path := range paths {
			if whole := strings.Split(path, "/"); len(whole) > len(id) && slices.Equal(whole[:len(id)], id) {
				namespaces = append(namespaces, whole[len(id):min(len(id)+1, len(whole)-1)]...)
				tables = append(tables, strings.Join(whole, delimiter))
			}
		}
		switch operation, page := parts[4], len(r.URL.Query().Get("page_token")); {
		case operation == "list":
			_ = json.NewEncoder(w).Encode(map[string][]string{"namespaces": namespaces})
		case len(id) == 0, operation == "describe" && len(id) < 3:
			answer(400, `{"code":13}`)(w, r)
		case operation == "describe" && slices.Contains(paths, strings.Join(id, "/")):
			_ = json.NewEncoder(w).Encode(Table{Location: strings.Join(id, "/")})
		case operation == "describe":
			answer(404, `{"code":4}`)(w, r)
		case page < len(tables):
			_ = json.NewEncoder(w).Encode(map[string]any{"tables": tables[page : page+1], "page_token": strings.Repeat("n", page+1)})
		default:
			answer(200, `{"tables":[]}`)(w, r)
		}
	}
}

func TestANamespaceMayListTheTablesBelowIt(t *testing.T) {
	for _, want := range [][]string{
		nil,
		{"logs/app/events"},
		{"logs/app/events", "logs/app/old/events", "shop/eu/items"},
		{"b/a/old/t", "b/a/old$t", "b/a$old/t"},
	} {
		listed, err := serve(t, seaweed(want...)).List(t.Context(), nil)
		var got []string
		for _, table := range listed.Tables {
			got = append(got, table.Location)
		}
		if err != nil || !listed.Complete || !slices.Equal(got, want) {
			t.Errorf("listed %q, want %q: %v", got, want, err)
		}
	}
}

func TestOnlyAnAnswerProvesThatThereIsNoTable(t *testing.T) {
	for _, all := range []http.HandlerFunc{answer(501, `{"code":0}`), answer(200, `{"tables":["t"]}`)} {
		_, err := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/table" {
				all(w, r)
			} else {
				seaweed()(w, r)
			}
		}).List(t.Context(), nil)
		wantError(t, err, "400 Bad Request", false)
	}
}

func TestNotImplementedIsUnsupported(t *testing.T) {
	listed, err := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/$/list") {
			answer(501, "")(w, r)
		} else {
			answer(200, `{"tables":["t"],"location":"/t"}`)(w, r)
		}
	}).List(t.Context(), nil)
	if err != nil || len(listed.Tables) != 1 {
		t.Error(listed, err)
	}
}

func TestAMissingAnswerHidesNoTable(t *testing.T) {
	for _, c := range []struct {
		path    string // its end
		handler http.HandlerFunc
		want    string
	}{
		{"c$s$y/describe", answer(404, `{"code":4}`), `lists table "c/s/y", but does not describe it`},
		{"c$s$y/describe", answer(406, `{"code":0}`), "does not describe it"},
		{"c$s$y/describe", answer(200, `{}`), "gives no location"},
		{"c$s$y/describe", answer(500, ``), "500 Internal"},
		{"c$s/table/list", answer(400, ``), "400 Bad Request"},
		{"c$s/table/list", answer(404, `{"code":1}`), "does not exist"},
		{"c$s/table/list", first(answer(200, `{"tables":["x"],"page_token":"n"}`), answer(406, `{"code":0}`)), "later page"},
		{"/table/list", answer(400, ``), "400 Bad Request"},
		{"/table/list", answer(406, `{"code":0}`), "not supported"},
		{"/c/list", answer(400, ``), "400 Bad Request"},
	} {
		others := gravitino(false, "c/s/x", "c/s/y", "c/t/z")
		_, err := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, c.path) {
				c.handler(w, r)
			} else {
				others(w, r)
			}
		}).List(t.Context(), nil)
		wantError(t, err, c.want, false)
	}
}

func TestADroppedTableIsNoFailure(t *testing.T) {
	var dropped atomic.Bool
	listed, err := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "y/describe") {
			dropped.Store(true)
		}
		if dropped.Load() {
			gravitino(true, "c/s/x")(w, r)
		} else {
			gravitino(true, "c/s/x", "c/s/yy")(w, r)
		}
	}).List(t.Context(), nil)
	if err != nil || len(listed.Tables) != 1 {
		t.Error(listed, err)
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
		_, err := serve(t, answer(c.status, c.body)).List(t.Context(), nil)
		wantError(t, err, c.want, c.status == 503)
	}
}

func TestEndlessPages(t *testing.T) {
	var page atomic.Int32
	c := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"namespaces":[%s"a"],"page_token":"%d","tables":[%[1]s"a"]}`, strings.Repeat(`"a",`, maxNames/4), page.Add(1))
	})
	wantError(t, try(t.Context(), c), "lists more than", false)
}

func TestConnectionFailures(t *testing.T) {
	wantError(t, try(t.Context(), connect(t, httptest.NewTLSServer(answer(200, "")))), "is not trusted", false)
	wantError(t, try(t.Context(), serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })), "the REST catalog at", true)

	ctx, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	wantError(t, try(ctx, serve(t, answer(200, ""))), "did not answer in time", true)

	c := serve(t, answer(200, ""))
	c.login = as(Login{Headers: map[string]string{"x-api-key": key + "\nmore"}})
	wantError(t, try(t.Context(), c), "line break", false)
}

func TestTheKeyFollowsNoRedirect(t *testing.T) {
	other := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") })
	c := serve(t, http.RedirectHandler(other.address+"/"+key, http.StatusTemporaryRedirect).ServeHTTP)
	wantError(t, try(t.Context(), c), "redirects are not followed", false)
}
