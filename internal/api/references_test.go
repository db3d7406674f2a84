package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/job/authz"
)

func TestOnlyAnAdminIntroducesAReference(t *testing.T) {
	m := apitest.New(t)
	m.Config.CompleteCatalog = nil // it would call the services
	url := "http://" + m.Serve(t) + api.Prefix
	operator, admin := tokenOf(t, m, authz.RoleOperate), tokenOf(t, m, authz.RoleAdmin)
	expect := func(want int, token, method, path, body string) {
		t.Helper()
		before := m.Config.State.Applied().Index
		status, text := call(t, method, url+path, token, body)
		if status != want || want == http.StatusForbidden && (m.Config.State.Applied().Index != before || !strings.Contains(text, "only an admin")) {
			t.Errorf("%s %s: %d %s", path, body, status, text)
		}
	}

	const (
		secret    = `{"options":[{"key":"aws_secret_access_key","ref":"file:/keys/lake"}]}`
		rest      = `{"options":[{"key":"rest.uri","value":"https://a.example"},{"key":"rest.header.x-api-key","ref":"env:KEY"}]}`
		refresher = `{"refresher":{"kind":"http","tls":false,"url":"https://a.example","password_ref":"env:KEY"}}`
	)
	for i, c := range []struct{ stored, old, changed string }{
		{secret, "/keys/lake", "/keys/master.key"},
		{secret, "aws_secret_access_key", "user_agent"},
		{rest, "a.example", "b.example"},
		{rest, `"options":`, `"root":"https://b.example","options":`},
		{rest, `"options":[`, `"options":[{"key":"rest.oauth.uri","value":"https://b.example"},`},
		{refresher, "a.example", "b.example"},
		{refresher, `"kind"`, `"ca_ref":"file:/keys/master.key","kind"`},
		{`{"options":[{"key":"AWS_Web_Identity_Token_File","value":"/keys/token"}]}`, "token\"", "master.key\""},
		{`{"options":[{"key":"base_1.service_account","value":"/keys/a.json"}]}`, "a.json", "b.json"},
		{`{"options":[{"key":"authority_host","value":"https://a.example"}]}`, "a.example", "b.example"},
	} {
		path := fmt.Sprint("/catalogs/c", i)
		expect(http.StatusForbidden, operator, http.MethodPut, path, c.stored)
		expect(http.StatusOK, admin, http.MethodPut, path, c.stored)
		expect(http.StatusForbidden, operator, http.MethodPut, path+"?expected_revision=1", strings.Replace(c.stored, c.old, c.changed, 1))
		expect(http.StatusOK, operator, http.MethodPut, path+"?expected_revision=1", `{"store":"kept",`+c.stored[1:])
		expect(http.StatusOK, operator, http.MethodPut, path+"?expected_revision=2", `{}`)
		expect(http.StatusForbidden, operator, http.MethodPut, path+"?expected_revision=3", c.stored)
	}

	for _, name := range []string{"webhook.url", "webhook.secret"} {
		set := func(value string) string { return fmt.Sprintf(`{"values":{%q:%s}}`, name, value) }
		expect(http.StatusForbidden, operator, http.MethodPatch, "/settings", set(`"env:KEY"`))
		expect(http.StatusOK, admin, http.MethodPatch, "/settings", set(`"env:KEY"`))
		expect(http.StatusOK, operator, http.MethodPatch, "/settings", set(`"env:KEY"`))
		expect(http.StatusForbidden, operator, http.MethodPatch, "/settings", set(`"file:/keys/master.key"`))
		expect(http.StatusOK, operator, http.MethodPatch, "/settings", set("null"))
	}
}
