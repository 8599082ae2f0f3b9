// Package rotation finds out whether the CA in a directory has been replaced.
package rotation

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/cli/internal/provision/certfile"
	"github.com/supnode/supnode/rpc"
)

// Connection is a saved context.
type Connection struct {
	Addrs []string
	CA    string // PEM
}

// Check returns an error if there is evidence that the CA in dir has been replaced: dir holds
// a certificate from a newer CA, or the saved connections trust only a newer CA for its servers.
// serverURLs is empty for a directory from tls init. Otherwise its nodes have directories with configFile.
func Check(dir, configFile string, serverURLs []string, saved map[string]Connection) error {
	cas := certfile.Read(filepath.Join(dir, rpc.CAFile))
	if len(cas) == 0 {
		return nil
	}
	ca := cas[0] // the one that belongs to the key; see rpc.LoadCA
	isNewer := func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawIssuer, ca.RawSubject) && c.NotBefore.After(ca.NotBefore) && c.CheckSignatureFrom(ca) != nil
	}
	replaced := func(evidence string) error {
		return fmt.Errorf("the CA in %s has been replaced: %s; move the new %s and %s into that directory, or use the one that holds them",
			dir, evidence, rpc.CAFile, rpc.CAKeyFile)
	}
	entries, _ := os.ReadDir(dir)
	files := []string{rpc.CAFile}
	for _, e := range entries {
		name := e.Name()
		if _, err := os.Stat(filepath.Join(dir, name, configFile)); err == nil && len(serverURLs) > 0 {
			files = append(files, filepath.Join(name, rpc.CAFile), filepath.Join(name, name+".pem"))
		} else if node, ok := strings.CutSuffix(name, "-key.pem"); ok {
			files = append(files, node+".pem")
		}
	}
	var known []*x509.Certificate // every CA that this machine has seen
	for _, file := range files {
		known = append(known, certfile.Read(filepath.Join(dir, file))...)
	}
	for _, c := range saved {
		known = append(known, certfile.Parse([]byte(c.CA))...)
	}
	for _, file := range files {
		path := filepath.Join(dir, file)
		for _, c := range certfile.Read(path) {
			// The old CA may have signed c after the new one was created, so the issuer's own date decides.
			issuer := certfile.IssuerOf(c, known)
			if issuer != nil && isNewer(issuer) {
				return replaced(path + " comes from a newer CA")
			}
			if issuer == nil && isNewer(c) && !arrivedAfter(filepath.Join(dir, rpc.CAKeyFile), path) {
				return fmt.Errorf("%w. If it comes from an earlier CA instead, delete it", replaced(path+" seems to come from a newer CA"))
			}
		}
	}
	var evidence error
	for name, c := range saved {
		trusted := certfile.Parse([]byte(c.CA))
		switch newer := slices.ContainsFunc(trusted, isNewer); {
		case !newer && slices.ContainsFunc(trusted, func(o *x509.Certificate) bool { return o.CheckSignatureFrom(ca) == nil }):
			return nil // the other connections may be those of another cluster at the same addresses
		case newer && slices.ContainsFunc(c.Addrs, func(addr string) bool { return slices.Contains(serverURLs, addr) }):
			evidence = replaced(fmt.Sprintf("the context %q trusts a newer CA for its servers", name))
		}
	}
	return evidence
}

// arrivedAfter reports whether a file was written or moved into its place after another.
func arrivedAfter(path, other string) bool {
	var a, b unix.Stat_t
	return unix.Stat(path, &a) == nil && unix.Stat(other, &b) == nil && a.Ctim.Nano() > b.Ctim.Nano()
}
