package supervisor

import "slices"

// Role is the permission level of a token. Each role includes the lower ones.
type Role string

// The roles.
const (
	RoleViewer   Role = "viewer"   // read access, without arguments, values of env and output
	RoleOperator Role = "operator" // manages supervisors and children
	RoleAdmin    Role = "admin"    // manages the cluster
)

// Roles lists all roles from least to most privileged.
var Roles = []Role{RoleViewer, RoleOperator, RoleAdmin}

// Known reports whether r is a valid role.
func (r Role) Known() bool { return slices.Contains(Roles, r) }

// Includes reports whether r grants the permissions of needed.
func (r Role) Includes(needed Role) bool {
	return slices.Index(Roles, r) >= slices.Index(Roles, needed)
}
