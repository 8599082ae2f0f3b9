package config

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/supnode/supnode/internal/manifest/yamlfile"
)

// Load reads a config file. Paths in it are relative to the file's directory.
func Load(name string) (*Config, error) {
	src, err := yamlfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("read the config file: %w", err)
	}
	dir, err := filepath.Abs(filepath.Dir(name))
	if err != nil {
		return nil, fmt.Errorf("find the config file's directory: %w", err)
	}
	return parse(name, src, dir)
}

func parse(name string, src []byte, dir string) (*Config, error) {
	f, err := yamlfile.Parse(name, src)
	if err != nil {
		return nil, err
	}
	if f.Has("children") && !f.Has("node") {
		return nil, yamlfile.Errors{f.Errorf("", "this is a supervisor manifest; use it with supnode apply %s", name)}
	}
	l := loader{file: f, path: filepath.Join(dir, filepath.Base(name)), dir: dir, wrong: map[string]bool{}, holes: map[string]bool{}}
	var undecoded yamlfile.Errors
	switch err := f.Decode(&l.in); {
	case errors.As(err, &undecoded):
		l.undecoded(undecoded)
	case err != nil:
		return nil, err
	}
	l.out.Node.File = l.path
	if l.wrong[""] { // the document is not a mapping
		return nil, l.errs
	}
	for _, check := range []func(){
		l.node, l.cluster, l.rpc, l.admin, l.exec, l.publish, l.routes, l.secrets,
		l.warnOfExposure, l.log, l.supervisors, l.valid, l.checkPermissions,
	} {
		check()
	}
	if len(l.errs) > 0 {
		return nil, l.errs.Sorted()
	}
	return &l.out, nil
}

// loader builds a Config section by section and collects at most one error per field.
type loader struct {
	file *yamlfile.File
	path string // of the file
	dir  string
	in   schema
	out  Config

	errs  yamlfile.Errors
	wrong map[string]bool // fields that are wrong
	holes map[string]bool // blocks with undecodable keys, which may explain missing fields

	undecodedManifests []string // the paths of entries of supervisors, which report their own errors
}

// undecoded records the decoder's errors.
func (l *loader) undecoded(errs yamlfile.Errors) {
	for _, e := range errs {
		if strings.HasPrefix(e.Field, "supervisors[") {
			l.undecodedManifests = append(l.undecodedManifests, e.Field[:strings.IndexByte(e.Field, ']')+1])
			continue
		}
		l.errs = append(l.errs, e)
		l.wrong[e.Field] = true
		l.holes[block(e.Field)] = true
	}
}

// errorf records an error, unless the field or one of its parents already has one.
func (l *loader) errorf(field, format string, args ...any) {
	if l.hasError(field) {
		return
	}
	l.errs = append(l.errs, l.file.Errorf(field, format, args...))
	l.wrong[field] = true
}

// missingf records a missing field.
func (l *loader) missingf(field, format string, args ...any) {
	if !l.holes[block(field)] {
		l.errorf(field, format, args...)
	}
	l.wrong[field] = true
}

// hasError reports whether a field or one of its parents has an error.
func (l *loader) hasError(field string) bool {
	for i := range field {
		if (field[i] == '.' || field[i] == '[') && l.wrong[field[:i]] {
			return true
		}
	}
	return l.wrong[field]
}

// notZero rejects an explicit zero, which the node would replace with the default.
func (l *loader) notZero(field string, n int64, hint string) {
	if n == 0 && l.file.Has(field) {
		l.errorf(field, "%s: 0 is too small: use %s", field, hint)
	}
}

// within reports whether anything in a field is wrong.
func (l *loader) within(field string) bool {
	for w := range l.wrong {
		if rest, ok := strings.CutPrefix(w, field); ok && (rest == "" || rest[0] == '.' || rest[0] == '[') {
			return true
		}
	}
	return l.hasError(field)
}

// block returns the block that contains a field.
func block(field string) string { return field[:strings.IndexAny(field+".", ".[")] }

func (l *loader) warn(format string, args ...any) {
	l.out.Warnings = append(l.out.Warnings, fmt.Sprintf(format, args...))
}

// abs resolves a path against the config file's directory. It rejects ~ and $HOME.
func (l *loader) abs(field, p string) string {
	if p == "~" || strings.HasPrefix(p, "~/") || strings.HasPrefix(p, "$") {
		l.errorf(field, "%s: %s is not expanded: use an absolute path, or ./%s for a directory with that name", field, p, p)
	}
	if p == "" || filepath.IsAbs(p) {
		return p
	}
	return filepath.Join(l.dir, p)
}

// checkAddr returns the reason that HOST:PORT is invalid, or "".
func checkAddr(addr string, mayBeWildcard bool) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Sprintf("%q is not HOST:PORT, like 127.0.0.1:7101", addr)
	}
	if wrong := checkHost(host); wrong != "" {
		return fmt.Sprintf("%q: %s", addr, wrong)
	}
	if n, err := net.LookupPort("tcp", port); err != nil || n < 1 || strings.TrimLeft(port, "0123456789") != "" {
		return fmt.Sprintf("%q has no port between 1 and 65535", addr)
	}
	if !mayBeWildcard && wildcard(net.JoinHostPort(host, port)) {
		return fmt.Sprintf("%q cannot be dialed by other nodes; use the host's address, such as 10.0.0.1:%s", addr, port)
	}
	return ""
}

// checkHost returns the reason that a host is neither an IP address nor a name, or "".
func checkHost(host string) string {
	if host == "" || net.ParseIP(host) != nil || strings.Contains(host, ":") { // may include a zone
		return ""
	}
	if strings.Trim(host, "0123456789.") == "" {
		return host + " is not an IP address: expected four numbers from 0 to 255"
	}
	if at := strings.IndexFunc(host, func(r rune) bool {
		return !(r == '-' || r == '_' || r == '.' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= 0x80)
	}); at >= 0 {
		return fmt.Sprintf("%s is not a valid host name or address: unexpected %q", host, host[at:at+1])
	}
	return ""
}

// addrsConflict reports whether two listen addresses conflict.
func addrsConflict(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB {
		return false
	}
	same := func(host string) string { return strings.Replace(host, "localhost", "127.0.0.1", 1) }
	return same(hostA) == same(hostB) || wildcard(a) || wildcard(b)
}

func wildcard(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err == nil && (host == "" || (ip != nil && ip.IsUnspecified()))
}
