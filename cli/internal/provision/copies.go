package provision

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/provision/certfile"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Files are the files of a node, either on its host or in the cluster's directory.
type Files struct {
	Config      string
	Certificate *x509.Certificate
}

// settings ignores errors: a file may be missing, and applyEdits changes no invalid one.
func (f Files) settings() (s settings) {
	_ = parseYAML(ConfigFile, []byte(f.Config), &s)
	return s
}

// addresses returns those for which the certificate is valid.
func (f Files) addresses() []string {
	if f.Certificate == nil {
		return nil
	}
	addrs := slices.Clone(f.Certificate.DNSNames)
	for _, ip := range f.Certificate.IPAddresses {
		addrs = append(addrs, ip.String())
	}
	return addrs
}

// Issued parses a PEM certificate, and returns nil unless it comes from the cluster's CA.
func (p *Plan) Issued(text []byte) *x509.Certificate {
	chain := certfile.Parse(text)
	if len(chain) == 0 || certfile.IssuerOf(chain[0], certfile.Read(p.path(rpc.CAFile))) == nil {
		return nil
	}
	return chain[0]
}

func certificateFile(name sup.NodeName) string { return string(name) + ".pem" }
func keyFile(name sup.NodeName) string         { return string(name) + "-key.pem" }

// readCopy leaves out what the node's directory lacks.
func (p *Plan) readCopy(name sup.NodeName) Files {
	config, _ := os.ReadFile(p.path(string(name), ConfigFile))
	certificate, _ := os.ReadFile(p.path(string(name), certificateFile(name)))
	return Files{string(config), p.Issued(certificate)}
}

func (p *Plan) readCopies() (map[sup.NodeName]Files, error) {
	entries, err := os.ReadDir(p.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	copies := map[sup.NodeName]Files{}
	for _, e := range entries {
		if name := sup.NodeName(e.Name()); name.Valid() && exists(p.path(e.Name(), ConfigFile)) {
			copies[name] = p.readCopy(name)
		}
	}
	return copies, nil
}

// Situation returns the input of Decide with the parts that come from the directory.
func (p *Plan) Situation(hosts []Inspected) (Situation, error) {
	for _, h := range hosts {
		if !exists(p.path(string(h.Name))) {
			continue
		}
		if err := p.checkExisting(Host{Name: h.Name}); err != nil {
			return Situation{}, UsageError{err}
		}
	}
	copies, err := p.readCopies()
	s := Situation{Hosts: hosts, dir: p.Dir, lastServers: p.servers, copies: copies, hasCAKey: exists(p.path(rpc.CAKeyFile))}
	s.cas, s.renewed = certfile.Read(p.path(rpc.CAFile)), map[sup.NodeName]*x509.Certificate{}
	_, s.caErr = rpc.LoadCA(p.Dir)
	keys, _ := os.ReadFile(p.path(secretsFile)) // Adopt reports a missing file if a host needs it
	ring, _ := secret.ParseKeyring(string(keys))
	s.secretsKeyIDs, s.secretsKeySum = ring.IDs(), fmt.Sprintf("%x", sha256.Sum256(keys))
	for _, h := range hosts {
		s.renewed[h.Name] = p.latestCertificate(h.Name)
	}
	if exists(p.path(rpc.CAFile)) {
		names, _ := fs.Glob(os.DirFS(p.Dir), LoginFile("", "*")) // the pattern is valid
		for _, name := range names {
			s.logins = append(s.logins, p.path(name))
		}
	}
	return s, err
}

// Adopt makes Write produce the files that a decision needs. It fails if the directory lacks the keys for that.
func (p *Plan) Adopt(d *Decision) error {
	p.servers, p.changes, p.caUntil = d.servers, d.Changes, d.CAUntil
	if slices.ContainsFunc(d.Changes, func(c Change) bool { return c.needsSecretsKey && !c.Fresh }) {
		if err := p.checkShared(secretsFile); err != nil {
			return err
		}
	}
	return p.checkCredentials()
}

func (p *Plan) writeChanges() error {
	if err := p.writeRenewals(); err != nil || len(p.changes) == 0 {
		return err
	}
	for _, c := range p.changes {
		var err error
		n := c.Node
		n.Aliases = c.Certify
		switch {
		case c.Certify == nil:
		case exists(p.path(string(c.Name))):
			err = p.reissue(n.Host)
		default:
			err = p.writeNode(n, []byte(c.config))
		}
		if err == nil && !c.beginsBy.IsZero() {
			err = p.moveBeginning(c.Name, c.beginsBy)
		}
		if err != nil {
			return fmt.Errorf("write the files of %s: %w", c.Name, err)
		}
	}
	return p.writeServers()
}

// reissue replaces the certificate last, so that the next run repeats an interrupted call.
func (p *Plan) reissue(h Host) error {
	ca, err := rpc.LoadCA(p.Dir)
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(p.Dir, "."+string(h.Name)+"-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if _, err := ca.IssueNode(tmp, h.Name, h.certified(), 0); err != nil {
		return err
	}
	for _, file := range []string{keyFile(h.Name), certificateFile(h.Name)} {
		if err := os.Rename(filepath.Join(tmp, file), p.path(string(h.Name), file)); err != nil {
			return err
		}
	}
	return durable.Sync(p.path(string(h.Name), certificateFile(h.Name)))
}

// Uploads returns the files that a change puts into /etc/supnode, by name. Write must have been called.
func (p *Plan) Uploads(c Change) (map[string][]byte, error) {
	dir := p.path(string(c.Name))
	sources := map[string]string{} // the directory of each file
	if c.Fresh {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			sources[e.Name()] = dir
		}
		if !c.Server { // it may have been one
			delete(sources, secretsFile)
		}
		sources[rpc.CAFile] = p.Dir // it may have been renewed
		if exists(p.path(tokensFile)) {
			sources[tokensFile] = p.Dir // the node's copy may still have a revoked token
		}
	}
	if c.Certify != nil {
		sources[keyFile(c.Name)], sources[certificateFile(c.Name)] = dir, dir
	}
	if c.needsSecretsKey && (sources[secretsFile] == "" || exists(p.path(secretsFile))) {
		sources[secretsFile] = p.Dir // a new key is added only there
	}
	files := p.renewedFiles(c)
	for name, source := range sources {
		data, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			return nil, err
		}
		files[name] = data
	}
	if c.Fresh || len(c.edits) > 0 {
		files[ConfigFile] = []byte(c.config)
	}
	return files, nil
}

// UpdateCopy repeats a change in the node's directory once the host has it. An address that only the host's
// file has is therefore the user's edit.
func (p *Plan) UpdateCopy(c Change) error {
	files := p.readCopy(c.Name)
	edits := files.settings().edits(c.Host, c.servers, c.needsSecretsKey)
	if files.Config == "" || len(edits) == 0 || c.keptAddress || c.Minimal {
		return nil
	}
	if c.needsSecretsKey && !exists(p.path(string(c.Name), secretsFile)) {
		key, err := os.ReadFile(p.path(secretsFile))
		if err == nil {
			err = p.create(filepath.Join(string(c.Name), secretsFile), string(key))
		}
		if err != nil {
			return err
		}
	}
	path := p.path(string(c.Name), ConfigFile)
	text, err := applyEdits(files.Config, edits)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return errors.Join(durable.WriteFile(path, []byte(text)), os.Chmod(path, 0o644))
}

// LoginFile returns the file in a cluster's directory that remembers the USER@HOST of a node that init has started.
func LoginFile(dir string, name sup.NodeName) string { return filepath.Join(dir, string(name)+".ssh") }

// Login returns the contents of a node's LoginFile. Both results are empty for a new host.
func (p *Plan) Login(name sup.NodeName) (user, destination string) {
	saved, _ := os.ReadFile(LoginFile(p.Dir, name))
	at := bytes.LastIndexByte(saved, '@')
	return string(saved[:max(at, 0)]), strings.TrimSpace(string(saved[at+1:]))
}
