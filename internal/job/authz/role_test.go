package authz_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/authz"
)

// TestRoles: a role may do what those before it may, and no more. A worker may do one thing, which only an admin may do
// too. A number that is no role may do nothing, and nobody may do what it asks for.
func TestRoles(t *testing.T) {
	names := []string{"read", "maintain", "submit", "operate", "admin"}
	for i, name := range names {
		r, ok := authz.ParseRole(name)
		if !ok || r.String() != name || !r.Valid() {
			t.Fatalf("%s is read as %s, %v", name, r, ok)
		}
		for j, other := range names {
			if o, _ := authz.ParseRole(other); r.Includes(o) != (i >= j) {
				t.Errorf("%s includes %s: %v", name, other, r.Includes(o))
			}
		}
		if w := authz.RoleWorker; !w.Valid() || w.Includes(r) || r.Includes(w) != (r == authz.RoleAdmin) {
			t.Errorf("worker and %s include each other", r)
		}
		if n := authz.RoleNotify; n.Includes(r) || r.Includes(n) != (r != authz.RoleRead) {
			t.Errorf("notify and %s include each other", r)
		}
		if b := authz.RoleBackup; !b.Valid() || b.Includes(r) || r.Includes(b) != (r == authz.RoleAdmin) {
			t.Errorf("backup and %s include each other", r)
		}
		for _, none := range []authz.Role{0, 9, 255} {
			if r.Includes(none) || none.Includes(r) || none.Includes(none) || none.Valid() {
				t.Errorf("%s and %s include each other", r, none)
			}
		}
	}
	for _, name := range []string{"", "Read", "owner", "unknown(9)"} {
		if r, ok := authz.ParseRole(name); ok {
			t.Errorf("%q is %s", name, r)
		}
	}
}
