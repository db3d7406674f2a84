package web

import (
	"context"
	"html/template"
	"net"
	"net/http"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/inside"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// cookieOf names the cookie with the access token of whoever has logged in. Browsers send cookies to all ports of a host, and
// another master may be there.
func cookieOf(r *http.Request) string {
	name := "lancemaster-token"
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		name += "-" + port
	}
	return name
}

// proxied returns the token that a proxy has added to a request, or nothing. Some proxies send a bearer token of their own.
func proxied(r *http.Request) string {
	token, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !bearer || !strings.HasPrefix(token, auth.TokenPrefix) {
		return ""
	}
	return token
}

func (s *site) caller(r *http.Request) inside.Caller {
	c := inside.Caller{API: s.api, Request: r, Token: proxied(r)}
	if cookie, err := r.Cookie(cookieOf(r)); err == nil && c.Token == "" {
		c.Token = cookie.Value
	}
	return c
}

// whoCalls returns the person who looks at a page. One who is not known has no role.
func (s *site) whoCalls(r *http.Request) api.Caller {
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	who, _ := inside.Call[api.Caller](ctx, s.caller(r), http.MethodGet, "/caller", nil, nil)
	return who
}

// permissions are what the templates call to find out what they may offer.
func permissions(role authz.Role) template.FuncMap {
	return template.FuncMap{
		"may": func(name string) bool {
			needed, _ := authz.ParseRole(name)
			return role.Includes(needed)
		},
		"maySubmit": func(kind mutation.Kind) bool { return role.Includes(authz.RoleFor(kind)) },
	}
}

// login keeps a token in a cookie, if it is good.
func (s *site) login(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	c := inside.Caller{API: s.api, Request: r, Token: strings.TrimSpace(r.PostFormValue("token"))}
	if c.Token == "" {
		s.fail(w, r, &api.Problem{Code: refuse.CodeUnauthenticated, Detail: "no token was given", Step: remedy.Run("an admin makes one with", remedy.Lancemaster("token", "create"))})
		return
	}
	if _, err := inside.Call[api.Catalogs](ctx, c, http.MethodGet, "/catalogs", nil, nil); err != nil {
		s.fail(w, r, err)
		return
	}
	http.SetCookie(w, &http.Cookie{Name: cookieOf(r), Value: c.Token, Path: "/", HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.TLS != nil}) //nolint:gosec // without TLS a browser would not send a secure one
	http.Redirect(w, r, back(r), http.StatusSeeOther)                                                                                                   //nolint:gosec // back returns only paths of ours
}

func (s *site) logout(w http.ResponseWriter, r *http.Request) {
	http.SetCookie(w, &http.Cookie{Name: cookieOf(r), Path: "/", MaxAge: -1, HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.TLS != nil}) //nolint:gosec // without TLS a browser would not send a secure one
	http.Redirect(w, r, "/login", http.StatusSeeOther)
}
