package localdir

import (
	"cmp"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Origin returns the origin of the project in a directory.
func Origin(dir string) (*sup.Origin, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	resolved, _ := filepath.EvalSymlinks(dir) // the files may have come from a pipe
	return &sup.Origin{Repository: repository(dir), Directory: cmp.Or(resolved, dir)}, nil
}

// repository returns the Git remote of a directory followed by its path within the repository, such as
// github.com/acme/shop/deploy. It returns "" if there is no remote, or Git cannot tell.
func repository(dir string) string {
	remote := mainRemote(dir)
	if remote == "" {
		return ""
	}
	within, err := runGit(dir, "rev-parse", "--show-prefix")
	if err != nil {
		return ""
	}
	return path.Join(remote, strings.TrimSuffix(within, "\n"))
}

// RemoteOf returns the remote of the repository that contains a file, or "", and whether Git tracks that file.
func RemoteOf(file string) (remote string, isTracked bool) {
	dir := filepath.Dir(file)
	if remote = mainRemote(dir); remote == "" {
		return "", false
	}
	names, _ := listFiles(dir, "--", ":(literal)"+filepath.Base(file))
	return remote, len(names) > 0
}

// mainRemote returns the remote origin, or else the first. The others do not count, because the copies of a template
// often keep it as a remote.
func mainRemote(dir string) string {
	out, _ := runGit(dir, "remote")
	remotes := strings.Fields(out)
	if len(remotes) == 0 {
		return ""
	}
	name := remotes[max(0, slices.Index(remotes, "origin"))]
	address, err := runGit(dir, "config", "--get", "remote."+name+".url")
	if err != nil {
		return ""
	}
	return canonicalRemote(strings.TrimSpace(address))
}

// scpRemote matches the short form of an SSH remote, [USER@]HOST:PATH.
var scpRemote = regexp.MustCompile(`^(?:[^/]*@)?([^/:]+):(.*)$`)

// canonicalRemote returns the host and path of a remote, which its SSH and HTTPS forms share. Forges ignore
// their case. It returns "" for an invalid URL, in which the credentials cannot be found.
func canonicalRemote(address string) string {
	host, location := "", address
	if strings.Contains(address, "://") {
		u, err := url.Parse(address)
		if err != nil {
			return ""
		}
		host, location = u.Hostname(), u.Path
	} else if m := scpRemote.FindStringSubmatch(address); m != nil {
		host, location = m[1], m[2]
	}
	return path.Clean(strings.TrimSuffix(strings.ToLower(path.Join(host, location)), ".git"))
}
