package job

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/authz"
)

func TestUnauthorizedWorkers(t *testing.T) {
	tokens := []*Token{{Name: "w", Role: authz.RoleWorker, Hash: Hash{1}, CreatedAt: 5}, {Name: "r", Role: authz.RoleRead, Hash: Hash{2}}}
	for name, tc := range map[string]struct {
		entry Backend
		valid bool
	}{
		"token":                    {Backend{Credential: Credential{Kind: CredentialToken, Name: "w", Hash: Hash{1}}}, true},
		"token of the same name":   {Backend{Credential: Credential{Kind: CredentialToken, Name: "w", Hash: Hash{3}}}, false},
		"token that lost its role": {Backend{Credential: Credential{Kind: CredentialToken, Name: "r", Hash: Hash{2}}}, false},
		"certificate":              {Backend{Credential: Credential{Kind: CredentialCertificate, Name: "c", ExpiresAt: 11}}, true},
		"expired certificate":      {Backend{Credential: Credential{Kind: CredentialCertificate, Name: "w", ExpiresAt: 9}}, false},
		"level 1":                  {Backend{UpdatedBy: "w", CreatedAt: 6, UpdatedAt: 6}, true},
		"level 1, revoked":         {Backend{UpdatedBy: "gone", CreatedAt: 6, UpdatedAt: 6}, false},
		"level 1, created again":   {Backend{UpdatedBy: "w", CreatedAt: 4, UpdatedAt: 4}, false},
		"level 1, undrained":       {Backend{UpdatedBy: ActorAnonymous, CreatedAt: 6, UpdatedAt: 7}, false},
		"level 1, anonymous":       {Backend{UpdatedBy: ActorAnonymous}, true},
		"of up":                    {Backend{UpdatedBy: "up", Labels: []Label{{Key: "lancemaster-up"}}}, true},
	} {
		tc.entry.Worker = true
		if why := tc.entry.Unauthorized(tokens, 10); (why == "") != tc.valid {
			t.Errorf("%s: %q", name, why)
		}
	}
}
