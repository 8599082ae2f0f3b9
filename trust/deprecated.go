// Package trust is an implementation detail that checks whether other users can modify or read a file.
//
// Deprecated: This package is an implementation detail and remains only for compatibility.
package trust

import "github.com/supnode/supnode/internal/fileperm"

const ServiceAccount = fileperm.ServiceAccount

func Changeable(path string) string       { return fileperm.Changeable(path) }
func Readable(path string) string         { return fileperm.Readable(path) }
func ServiceGroup() (gid int, found bool) { return fileperm.ServiceGroup() }
