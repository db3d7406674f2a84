package web_test

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// proxy adds a bearer token to each request.
type proxy string

func (p proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	r.Header.Set("Authorization", "Bearer "+string(p))
	return http.DefaultTransport.RoundTrip(r)
}

func (b *browser) behindProxy(name string, role authz.Role, tables rule.Scope) {
	b.t.Helper()
	text := auth.NewToken()
	hash, err := auth.HashToken(text)
	if err != nil {
		b.t.Fatal(err)
	}
	b.master.Must(b.t, job.PutToken{Header: job.Header{At: times.MillisOf(b.master.Now()), Actor: "ops"}, Token: name, Role: role, Hash: hash, Tables: tables})
	b.client.Transport = proxy(text)
}

var pagesWithForms = []string{"/", "/tables", "/tables/lake/indexed", "/rules", "/jobs", "/jobs/1", "/workers", "/cluster", "/catalogs/lake"}

func (b *browser) submitAs(actor, table string) {
	b.t.Helper()
	if _, err := b.master.Config.Submit(b.t.Context(), intake.Submission{Actor: actor, Table: table, Column: "id", IndexName: "new"}); err != nil {
		b.t.Fatal(err)
	}
}

func TestPagesOfferOnlyWhatTheRoleMayDo(t *testing.T) {
	b := open(t, 0)
	b.submitAs("somebody", "lake/indexed")
	actions := regexp.MustCompile(`(?:action|href)="/(?:do|rules)/(\w+)`)
	for role, want := range map[authz.Role]string{
		authz.RoleRead:     "",
		authz.RoleMaintain: "check create drop optimize verify",
		authz.RoleOperate:  "cancel check create drain drop edit keep optimize verify",
	} {
		b.behindProxy("ann-"+role.String(), role, "")
		var offered []string
		for _, path := range pagesWithForms {
			b.see(path, http.StatusOK, "ann-"+role.String()+", "+role.String())
			for _, found := range actions.FindAllStringSubmatch(b.page, -1) {
				offered = append(offered, found[1])
			}
		}
		slices.Sort(offered)
		if got := strings.Join(slices.Compact(offered), " "); got != want || strings.Contains(b.page, "Log out") {
			t.Errorf("%s is offered %q, not %q", role, got, want)
		}
	}
}

func TestPagesKeepToTheTablesOfAToken(t *testing.T) {
	b := open(t, 0)
	b.submitAs("ann", "lake/indexed")
	b.submitAs("ann", "lake/typed")
	b.behindProxy("ann", authz.RoleMaintain, "lake/ind*")
	for _, path := range pagesWithForms {
		if b.see(path, http.StatusOK, "maintain on lake/ind*"); strings.Contains(b.page, "typed") {
			t.Errorf("%s names another table:\n%s", path, b.page)
		}
	}
	b.see("/jobs/1", http.StatusOK, "Cancel this job")
	b.see("/jobs/2", http.StatusNotFound)
	b.see("/tables/lake/typed", http.StatusForbidden, "is limited to the tables")
}

func TestTheRoleBackupSeesNoPage(t *testing.T) {
	b := open(t, 0)
	b.submitAs("somebody", "lake/indexed")
	b.behindProxy("nightly", authz.RoleBackup, "")
	for _, path := range pagesWithForms {
		b.see(path, http.StatusForbidden, "needs the role read")
	}
}

func TestABearerTokenOfTheProxyItselfIsIgnored(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.client.Transport = proxy("eyJhbGciOi")
	b.see("/jobs", http.StatusOK)
}
