//go:build linux

package guardian

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// MariaDB and RabbitMQ name their files after the host, so a container's host name must last as long as
// its data. It is stored in an extended attribute of its volumes, which survives when a volume is moved or
// archived, and which containers cannot change.

const (
	hostnameAttribute = "trusted.supnode.hostname." // followed by the child's ID
	// maxNamesPerVolume keeps one-off children from using up a directory's space for attributes.
	maxNamesPerVolume = 16
)

var (
	notInLabel    = regexp.MustCompile(`[^a-z0-9]+`)
	validHostname = regexp.MustCompile(`^\w[\w.-]{0,63}$`)
)

// derivedHostname returns a DNS label that differs from the names of the child's siblings and from the
// host names of other children.
func derivedHostname(k sup.Key) string {
	sum := sha256.Sum256([]byte(k.String()))
	label := notInLabel.ReplaceAllString(strings.ToLower(string(k.Child)), "-")
	return strings.TrimLeft(fmt.Sprintf("%.54s-%x", label, sum[:4]), "-") // at most 63 bytes, the limit of a label
}

// defaultHostname returns the host name of a container that sets none, given the directories of its
// named volumes.
func (r *Runner) defaultHostname(k sup.Key, p Program, dirs []string) string {
	name := derivedHostname(k)
	if !p.ownNetwork() {
		name, _ = os.Hostname() // if it is empty, Podman chooses
	}
	return r.preserveHostname(k, name, dirs)
}

// preserveHostname returns the host name that a child's volumes have stored, or else stores name.
func (r *Runner) preserveHostname(k sup.Key, name string, dirs []string) string {
	attribute, buffer := hostnameAttribute+string(k.Child), make([]byte, 4<<10)
	var lacking []string
	found := false
	for _, dir := range dirs {
		n, err := unix.Getxattr(dir, attribute, buffer)
		if err != nil || !validHostname.Match(buffer[:n]) { // a value from an archive is not trusted
			lacking = append(lacking, dir)
		} else if !found {
			name, found = string(buffer[:n]), true
		}
	}
	for _, dir := range lacking {
		n, err := unix.Listxattr(dir, buffer)
		if err == nil && bytes.Count(buffer[:n], []byte(hostnameAttribute)) < maxNamesPerVolume {
			err = unix.Setxattr(dir, attribute, []byte(name), 0)
		}
		if err != nil && name != derivedHostname(k) { // a derived name stays the same without being stored
			r.config.Logger.Warn("cannot store a container's host name in its volume; set hostname if it must not change",
				"child", k.String(), "hostname", name, "error", err)
		}
	}
	return name
}
