// Package fileperm checks whether other users can modify or read a file. A user who can modify a
// program or its configuration gains that program's privileges.
//
//	if why := fileperm.Changeable("/opt/app/worker"); why != "" {
//		log.Warn("command is writable by other users", "reason", why)
//	}
//
// The checks use the current owners and permission bits.
package fileperm
