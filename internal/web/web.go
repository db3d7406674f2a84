// Package web serves the pages for browsers. They are made here from what our own API answers to the person who looks, so
// roles count as everywhere. Nothing is loaded from elsewhere, and all can be read and done without JavaScript.
package web

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/inside"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// patience is how long a page waits while the masters change their leader.
const patience = 10 * time.Second

// perPage is how many rows a page shows.
const perPage = 50

// How often pages are refreshed, in seconds: those of running jobs, the home page, and others.
const often, regularly, seldom = 2, 5, 15

// maxForm bounds what a form sends.
const maxForm = 64 << 10

//go:embed pages parts assets
var files embed.FS

// site is all pages.
type site struct {
	api   http.Handler
	mux   *http.ServeMux
	outer http.Handler // refuses what a page of another site has a browser send
	pages map[authz.Role]func() templates
	now   func() time.Time
}

// own are the first parts of the paths of pages. All others are the API's.
var own = []string{"", "assets", "catalogs", "cluster", "do", "jobs", "login", "logout", "rules", "tables", "workers"}

// New puts the pages in front of our own API.
func New(apiHandler http.Handler, now func() time.Time) http.Handler {
	s := &site{api: apiHandler, mux: http.NewServeMux(), pages: map[authz.Role]func() templates{}, now: now}
	for _, role := range []authz.Role{authz.RoleRead, authz.RoleMaintain, authz.RoleSubmit, authz.RoleOperate, authz.RoleAdmin} {
		s.pages[role] = sync.OnceValue(func() templates { return s.parse(role) })
	}
	s.mux.Handle("GET /assets/", cached(http.FileServerFS(files)))
	s.mux.HandleFunc("GET /{$}", s.show(homePage))
	s.mux.HandleFunc("GET /tables", s.show(tablesPage))
	s.mux.HandleFunc("GET /tables/{name...}", s.show(tablePage))
	s.mux.HandleFunc("GET /catalogs/{name}", s.show(catalogPage))
	s.mux.HandleFunc("GET /rules", s.show(rulesPage))
	s.mux.HandleFunc("GET /rules/edit", s.showWithin(previewPatience, rulePage))
	s.mux.HandleFunc("GET /jobs", s.show(jobsPage))
	s.mux.HandleFunc("GET /jobs/{id}", s.show(jobPage))
	s.mux.HandleFunc("GET /workers", s.show(workersPage))
	s.mux.HandleFunc("GET /cluster", s.show(clusterPage))
	s.mux.HandleFunc("GET /login", s.show(func(*visit) (string, any, error) { return "login.html", nil, nil }))
	s.mux.HandleFunc("POST /login", s.login)
	s.mux.HandleFunc("POST /logout", s.logout)
	s.mux.HandleFunc("GET /do/drop", s.show(dropPage))
	s.mux.HandleFunc("POST /do/keep", s.showWithin(previewPatience, keep))
	s.mux.HandleFunc("POST /do/{what}", s.show(act))
	s.mux.HandleFunc("/", s.show(func(*visit) (string, any, error) {
		return "", nil, &api.Problem{Status: http.StatusNotFound, Detail: "there is no such page"}
	}))
	protection := http.NewCrossOriginProtection()
	protection.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, r, &api.Problem{Status: http.StatusForbidden, Detail: "a page of another site had your browser send this; nothing was changed", Step: remedy.Do("open the page here, and press the button again")})
	}))
	s.outer = protection.Handler(s.mux)
	return s
}

// templates are the pages by their files' names.
type templates map[string]*template.Template

// parse makes the pages for a role. They offer only what it may do.
func (s *site) parse(role authz.Role) templates {
	base := template.Must(template.New("base").Funcs(s.words()).Funcs(permissions(role)).ParseFS(files, "parts/*.html"))
	names, _ := files.ReadDir("pages") // it is part of the program
	pages := templates{}
	for _, f := range names {
		pages[f.Name()] = template.Must(template.Must(base.Clone()).ParseFS(files, "pages/"+f.Name()))
	}
	return pages
}

// cached lets browsers keep what only changes with the program.
func cached(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "private, max-age=300")
		next.ServeHTTP(w, r)
	})
}

// ServeHTTP serves a page, or passes the request on to the API.
func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if !slices.Contains(own, first) {
		s.api.ServeHTTP(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	if r.Method == http.MethodPost { // a browser does not send a form again by itself, so Back needs its copy of the answer
		h.Set("Cache-Control", "private, no-cache")
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	s.outer.ServeHTTP(w, r)
}

// visit is a request for a page, or for something to be done.
type visit struct {
	*site
	ctx context.Context
	r   *http.Request
}

func ask[T any](v *visit, method, path string, query url.Values, body any) (T, error) {
	return inside.Call[T](v.ctx, v.caller(v.r), method, path, query, body)
}

// once is ask for what would fail if it were done again.
func once[T any](v *visit, method, path string, body any) (T, error) {
	c := v.caller(v.r)
	c.Once = true
	return inside.Call[T](v.ctx, c, method, path, nil, body)
}

func get[T any](v *visit, path string, query url.Values) (T, error) {
	return ask[T](v, http.MethodGet, path, query, nil)
}

// form returns a field of the form that was sent.
func (v *visit) form(name string) string { return strings.TrimSpace(v.exact(name)) }

// exact is form for a name that the page has put there: spaces at its ends are part of it.
func (v *visit) exact(name string) string { return v.sent().Get(name) }

// sent returns the fields of the form: the body of a POST, or else the query.
func (v *visit) sent() url.Values {
	_ = v.r.ParseForm() // a form that cannot be read lacks fields, which each action reports
	if v.r.Method == http.MethodPost {
		return v.r.PostForm
	}
	return v.r.Form
}

// given makes parameters of names and values, but for those without a value.
func given(pairs ...string) url.Values {
	query := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	return query
}

// link is the address of a page with parameters.
func link(path string, pairs ...string) string {
	return strings.TrimSuffix(path+"?"+given(pairs...).Encode(), "?")
}

// choice is one of the links that filter or sort a list.
type choice struct {
	Label, Link string
	Count       string
	Current     bool
}

// page is what every page shows.
type page struct {
	Title    string
	Section  string // the entry of the menu that it belongs to
	Path     string // of the page, to come back to it
	Caller   api.Caller
	LoggedIn bool // by the form, so they can log out
	Refresh  int  // seconds until it is shown anew; 0: never
	Problem  *api.Problem
	Data     any
}

// places has the title of each page, unless its data has one, and its entry of the menu.
var places = map[string]struct{ title, section string }{
	"home.html": {"Overview", "/"}, "tables.html": {"Tables", "/tables"}, "table.html": {"", "/tables"}, "catalog.html": {"", "/tables"},
	"rules.html": {"Rules", "/rules"}, "rule.html": {"", "/rules"}, "jobs.html": {"Jobs", "/jobs"}, "job.html": {"", "/jobs"},
	"workers.html": {"Workers", "/workers"}, "cluster.html": {"Cluster", "/cluster"},
	"login.html": {"Log in", ""}, "problem.html": {"That did not work", ""}, "submitted.html": {"Submitted", "/jobs"},
	"stopped.html": {"Rules changed", "/rules"}, "drop.html": {"Drop an index", "/tables"},
}

// content returns the template of a page and what it shows, or as data the way to another page.
type content func(*visit) (name string, data any, err error)

// seeOther is a path of ours to which the browser is sent.
type seeOther string

func (s *site) show(c content) http.HandlerFunc { return s.showWithin(patience, c) }

func (s *site) showWithin(limit time.Duration, c content) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), limit)
		defer cancel()
		name, data, err := c(&visit{s, ctx, r})
		if err != nil {
			s.fail(w, r, err)
			return
		}
		if to, elsewhere := data.(seeOther); elsewhere {
			http.Redirect(w, r, string(to), http.StatusSeeOther)
			return
		}
		status := http.StatusOK
		if d, ok := data.(refusable); ok {
			status = d.status()
		}
		s.render(w, r, status, name, page{Data: data})
	}
}

// problemOf is an error as the API would answer it.
func problemOf(err error) *api.Problem {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p
	}
	return &api.Problem{Status: http.StatusServiceUnavailable, Detail: "no master answered in time", Step: remedy.Do("try again shortly")}
}

// fail says what went wrong. Who is not known can log in.
func (s *site) fail(w http.ResponseWriter, r *http.Request, err error) {
	p := problemOf(err)
	if p.Code == refuse.CodeUnauthenticated {
		s.render(w, r, http.StatusUnauthorized, "login.html", page{Problem: p})
		return
	}
	s.render(w, r, max(p.Status, http.StatusBadRequest), "problem.html", page{Problem: p})
}

// named is data with a title of its own, live is data that changes by itself, refusable is a form that may
// come back with an error.
type (
	named     interface{ title() string }
	live      interface{ refresh() int }
	refusable interface{ status() int }
)

func (s *site) render(w http.ResponseWriter, r *http.Request, status int, name string, p page) {
	p.Title, p.Section = places[name].title, places[name].section
	if d, ok := p.Data.(named); ok {
		p.Title = d.title()
	}
	if d, ok := p.Data.(live); ok {
		p.Refresh = d.refresh()
	}
	_, err := r.Cookie(cookieOf(r))
	p.LoggedIn = err == nil && proxied(r) == ""
	p.Path = r.URL.RequestURI()
	role := authz.RoleRead
	if status != http.StatusUnauthorized {
		p.Caller = s.whoCalls(r)
	}
	if p.Caller.Role.Includes(role) {
		role = p.Caller.Role
	}
	var out bytes.Buffer
	if err := s.pages[role]()[name].ExecuteTemplate(&out, "base.html", p); err != nil {
		http.Error(w, "this page cannot be shown: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(withAddress(out.Bytes(), r)) //nolint:gosec // a template has escaped the page, and withAddress its part; the browser may be gone
}

// back is the page of ours from which a form was sent.
func back(r *http.Request) string { return ownPath(r.PostFormValue("back")) }

// ownPath returns a path if it is that of a page of ours, and else that of the home page.
func ownPath(path string) string {
	u, err := url.Parse(path)
	if err != nil || u.Host != "" || u.Scheme != "" || !strings.HasPrefix(u.Path, "/") || strings.HasPrefix(u.Path, "//") || strings.Contains(u.Path, `\`) ||
		strings.HasPrefix(u.Path, "/do/") || strings.HasPrefix(u.Path, "/login") {
		return "/"
	}
	return u.RequestURI()
}
