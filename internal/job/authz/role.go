// Package authz has the roles of callers, and what each may do.
package authz

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/enum"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// Role is what a caller may do.
type Role uint8

// The numbers are stored in the journal and never change.
const (
	RoleRead     Role = 1 // see everything
	RoleSubmit   Role = 2 // submit any job
	RoleOperate  Role = 3 // act on jobs, backends, catalogs and settings
	RoleAdmin    Role = 4 // members, tokens, and all else
	RoleWorker   Role = 5 // register as a worker, and nothing else
	RoleMaintain Role = 6 // submit the jobs that lose no rows and override no protection
	RoleNotify   Role = 7 // send change notices, and nothing else
	RoleBackup   Role = 8 // download a snapshot, and nothing else
)

// RoleNames lists the roles for a message.
const RoleNames = "read, notify, maintain, submit, operate, admin, worker or backup"

// AccessLevel is the first feature level with the roles maintain and notify, and with tokens that have limits.
const AccessLevel int32 = 4

// BackupLevel is the first feature level with the role backup.
const BackupLevel int32 = 5

var roleNames = map[Role]string{
	RoleRead: "read", RoleSubmit: "submit", RoleOperate: "operate", RoleAdmin: "admin", RoleWorker: "worker",
	RoleMaintain: "maintain", RoleNotify: "notify", RoleBackup: "backup",
}

// builtOn has the roles to which each one adds its own powers.
var builtOn = map[Role][]Role{
	RoleMaintain: {RoleRead, RoleNotify},
	RoleSubmit:   {RoleMaintain},
	RoleOperate:  {RoleSubmit},
	RoleAdmin:    {RoleOperate, RoleWorker, RoleBackup},
}

// String returns the name that configuration and commands use.
func (r Role) String() string { return enum.Name(roleNames, r) }

// Valid reports whether r is one of the roles.
func (r Role) Valid() bool { return enum.Has(roleNames, r) }

// Includes reports whether r may do what other may. A number that is no role includes nothing, and no role includes it.
func (r Role) Includes(other Role) bool {
	return r.Valid() && (r == other || slices.ContainsFunc(builtOn[r], func(lower Role) bool { return lower.Includes(other) }))
}

// FeatureLevel is the first that knows the role.
func (r Role) FeatureLevel() int32 {
	switch r {
	case RoleBackup:
		return BackupLevel
	case RoleMaintain, RoleNotify:
		return AccessLevel
	default:
		return 1
	}
}

// ParseRole reads the name that String returns.
func ParseRole(name string) (Role, bool) { return enum.Parse(roleNames, name) }

// RoleFor returns the least role that may submit a kind of job. A repair can lose rows, an undo can bring damage back,
// and the count for a filter tells what rows hold.
func RoleFor(m mutation.Kind) Role {
	if m == mutation.Repair || m == mutation.Undo || m.ChoosesRows() {
		return RoleSubmit
	}
	return RoleMaintain
}

// Access is what binds the caller of a submission. The zero value binds nothing.
type Access struct {
	Tables rule.Scope
	// Maintains says that the caller has only the role maintain.
	Maintains bool
}

// MarshalText writes the name.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads a name.
func (r *Role) UnmarshalText(text []byte) error { return enum.Unmarshal(r, roleNames, text) }
