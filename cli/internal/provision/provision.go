// Package provision decides what supnode init does, and writes its files: a directory that stays on the
// user's machine, with the CA and the shared credentials, and in it one directory for each host.
//
// NewPlan sees only that directory, so its plans add hosts and change none. Decide also sees the hosts and
// the running cluster, which is the record of the members. An interrupted run of either can be repeated.
package provision

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/provision/certfile"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// File names.
const (
	ConfigFile  = "supnode.yaml"
	TokenFile   = "admin.token"
	tokensFile  = "tokens.yaml"
	secretsFile = "secrets.key"
	serversFile = bundle.ClusterMarker
)

// MaxHosts limits the hosts of one run.
const MaxHosts = 1000

// Node is a host with its part in the cluster.
type Node struct {
	Host
	Server  bool // it gets the secrets key
	InPlace bool // it shares the user's machine with other nodes, and runs in its directory
}

// server is an entry of cluster.servers.
type server struct {
	Name sup.NodeName `json:"name"`
	Addr string       `json:"addr"`
}

// Plan describes what Write will do.
type Plan struct {
	Dir        string
	First      bool   // the cluster is new
	Added      []Node // nodes without a directory
	Existing   []Host // requested hosts that have one
	Containers bool   // added nodes may run containers; NewPlan takes it from the initial servers
	servers    []server

	smallHistory bool // NewPlan takes it from the initial servers too

	changes []Change  // see Adopt
	caUntil time.Time // see Decision.CAUntil
	// renewed holds the certificates that Write has signed for the keys on the hosts.
	renewed map[sup.NodeName]*x509.Certificate
}

// Open returns a plan that adds nothing to the directory dir, which need not exist.
func Open(dir string) (*Plan, error) {
	p := &Plan{Dir: dir}
	switch err := readYAML(p.path(serversFile), &p.servers); {
	case errors.Is(err, fs.ErrNotExist):
		p.First = true
	case err != nil:
		return nil, err
	case len(p.servers) == 0:
		return nil, fmt.Errorf("%s lists no servers; copy cluster.servers from a node's config file into it", p.path(serversFile))
	}
	return p, nil
}

// NewPlan checks hosts, at least one, against each other and the cluster in dir. The first
// one, three or five hosts of a new cluster are its servers. asServers prepares added hosts to
// become servers too.
func NewPlan(dir string, hosts []Host, asServers bool) (*Plan, error) {
	p, err := Open(dir)
	if err != nil {
		return nil, err
	}
	copies, err := p.readCopies()
	if err != nil {
		return nil, err
	}
	known := hostsOf(p.servers)
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		known = append(known, hostAt(name, copies[name].settings().RPC.Advertise))
	}
	if err := CheckHosts(hosts, known); err != nil {
		return nil, err
	}
	if p.First {
		p.servers = founders(hosts)
	}
	p.Containers = slices.ContainsFunc(p.servers, func(s server) bool { return copies[s.Name].settings().allowsAnyImage() })
	p.smallHistory = slices.ContainsFunc(p.servers, func(s server) bool { return copies[s.Name].settings().hasSmallHistory() })
	for _, h := range hosts {
		for _, o := range known {
			if o.Name == h.Name && o.Address != "" && o.NodeAddr() != h.NodeAddr() {
				return nil,
					fmt.Errorf("%s already has the address %s in %s; add --ssh to change it, or choose another --dir for a new cluster",
						h.Name, o.NodeAddr(), dir)
			}
		}
		if exists(p.path(string(h.Name))) {
			if err := p.checkExisting(h); err != nil {
				return nil, err
			}
			p.Existing = append(p.Existing, h)
			continue
		}
		shared := len(hosts) > 1 || slices.ContainsFunc(known, func(o Host) bool { return o.Name != h.Name })
		p.Added = append(p.Added, Node{Host: h, Server: asServers || p.IsInitialServer(h.Name), InPlace: h.loopback() && shared})
	}
	return p, p.checkCredentials()
}

// IsInitialServer reports whether a node is one of the servers that create the cluster.
func (p *Plan) IsInitialServer(name sup.NodeName) bool {
	return slices.ContainsFunc(p.servers, func(s server) bool { return s.Name == name })
}

// IsServer reports whether a node is an initial server, or is added as a future one.
func (p *Plan) IsServer(name sup.NodeName) bool {
	return p.IsInitialServer(name) || slices.ContainsFunc(p.Added, func(n Node) bool { return n.Name == name && n.Server })
}

// RunsContainers reports whether the config file in a node's directory allows containers.
func (p *Plan) RunsContainers(name sup.NodeName) bool {
	return p.readCopy(name).settings().runsContainers()
}

// ServerURLs returns the admin URLs of the initial servers, at the addresses that nodes dial.
func (p *Plan) ServerURLs() []string { return adminURLs(p.servers) }

func adminURLs(servers []server) (urls []string) {
	for _, s := range servers {
		urls = append(urls, hostAt(s.Name, s.Addr).URL())
	}
	return urls
}

func (p *Plan) path(elem ...string) string { return filepath.Join(p.Dir, filepath.Join(elem...)) }

// checkExisting returns an error unless the directory of a host already is what was asked for.
func (p *Plan) checkExisting(h Host) error {
	dir := p.path(string(h.Name))
	if p.First || !exists(filepath.Join(dir, ConfigFile)) {
		return fmt.Errorf("%s exists and is not part of a cluster in %s; move it, or choose another --dir", dir, p.Dir)
	}
	files := p.readCopy(h.Name)
	for _, alias := range h.Aliases {
		if files.Certificate != nil && !slices.Contains(files.addresses(), alias) {
			return fmt.Errorf(
				"the certificate in %s is not valid for %s; to issue a new one, add --ssh or move that directory away",
				dir, alias)
		}
	}
	return nil
}

// NewNodes returns the nodes for which Write issues a certificate.
func (p *Plan) NewNodes() []Node {
	nodes := slices.Clone(p.Added)
	for _, c := range p.changes {
		if c.Certify != nil {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}

// checkCredentials returns an error if new nodes would get other credentials than earlier ones.
func (p *Plan) checkCredentials() error {
	nodes := p.NewNodes()
	if p.First {
		if exists(p.path(tokensFile)) && !exists(p.path(TokenFile)) {
			return fmt.Errorf("%s exists and was not written by supnode init; choose another --dir", p.path(tokensFile))
		}
		if !exists(p.path(rpc.CAFile)) && !exists(p.path(rpc.CAKeyFile)) {
			return nil
		}
	} else if len(nodes) == 0 {
		return nil
	}
	if _, err := rpc.LoadCA(p.Dir); err != nil || p.First {
		return err
	}
	needed := []string{tokensFile}
	if slices.ContainsFunc(nodes, func(n Node) bool { return n.Server }) {
		needed = append(needed, secretsFile)
	}
	return p.checkShared(needed...)
}

// checkShared returns an error if the directory lacks one of the named files, which all servers have.
func (p *Plan) checkShared(names ...string) error {
	for _, name := range names {
		if !exists(p.path(name)) {
			return fmt.Errorf("%s is missing; copy it back from /etc/supnode on a server", p.path(name))
		}
	}
	return nil
}

// Write carries out the plan. newToken returns an admin token, and tokenEntry its line in a tokens
// file.
func (p *Plan) Write(newToken func() string, tokenEntry func(token string) string) error {
	if err := os.MkdirAll(p.Dir, 0o700); err != nil {
		return err
	}
	release, err := durable.LockDir(p.Dir)
	if err != nil {
		return err
	}
	defer release()
	if p.First {
		if exists(p.path(serversFile)) {
			return fmt.Errorf("another supnode init has just created a cluster in %s", p.Dir)
		}
		if err := p.writeShared(newToken, tokenEntry); err != nil {
			return err
		}
	}
	for _, n := range p.Added {
		if err := p.writeNode(n, nodeConfig(n, p.servers, sharedSettings{p.Containers, p.smallHistory})); err != nil {
			return fmt.Errorf("write the files of %s: %w", n.Name, err)
		}
	}
	return p.writeChanges()
}

// writeShared writes the files that stay on the user's machine. The list of servers comes last and
// marks them as complete.
func (p *Plan) writeShared(newToken func() string, tokenEntry func(string) string) error {
	if err := p.hideFromGit(); err != nil {
		return err
	}
	if !exists(p.path(rpc.CAFile)) {
		if _, err := rpc.NewCA(p.Dir, 0); err != nil {
			return err
		}
	}
	key := make([]byte, 32)
	rand.Read(key)
	if err := errors.Join(p.create(secretsFile, base64.StdEncoding.EncodeToString(key)+"\n"),
		p.create(TokenFile, newToken()+"\n")); err != nil {
		return err
	}
	token, err := p.Token()
	if err == nil {
		err = p.create(tokensFile, tokenEntry(token))
	}
	if err != nil {
		return err
	}
	return p.writeServers()
}

func (p *Plan) writeServers() error {
	list := "# Where added hosts look for the cluster. supnode init --ssh updates this list from the running cluster.\n"
	return durable.WriteFile(p.path(serversFile), []byte(list+formatServers(p.servers, "")))
}

// hideFromGit makes Git ignore a new directory, or only the keys and tokens if it has other files.
func (p *Plan) hideFromGit() error {
	const name = ".gitignore"
	if entries, _ := os.ReadDir(p.Dir); len(entries) == 0 {
		return p.create(name, "# This directory holds private keys.\n*\n")
	}
	f, err := os.OpenFile(p.path(name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "\n# Keys and tokens from supnode init.\n*-key.pem\n%s\n%s\n%s\n", secretsFile, tokensFile, TokenFile)
	return errors.Join(err, f.Close())
}

// create writes a private file unless it exists.
func (p *Plan) create(name, text string) error {
	if exists(p.path(name)) {
		return nil
	}
	return durable.WriteFile(p.path(name), []byte(text))
}

// writeNode fills a temporary directory and renames it, so that a host's directory is never partial.
func (p *Plan) writeNode(n Node, config []byte) error {
	ca, err := rpc.LoadCA(p.Dir)
	if err != nil {
		return err
	}
	name := string(n.Name)
	tmp, err := os.MkdirTemp(p.Dir, "."+name+"-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if _, err := ca.IssueNode(tmp, n.Name, n.certified(), 0); err != nil {
		return err
	}
	shared := []string{rpc.CAFile, tokensFile}
	if n.Server {
		shared = append(shared, secretsFile)
	}
	for _, file := range shared {
		data, err := os.ReadFile(p.path(file))
		if err == nil {
			err = durable.WriteFile(filepath.Join(tmp, file), data)
		}
		if err != nil {
			return err
		}
	}
	if n.InPlace {
		if err := os.Mkdir(filepath.Join(tmp, volumesDir), 0o711); err != nil {
			return err
		}
	}
	// A copy that preserves modes gives the directory's mode to /etc/supnode.
	err = errors.Join(durable.WriteFile(filepath.Join(tmp, ConfigFile), config), os.Chmod(tmp, 0o755),
		os.Chmod(filepath.Join(tmp, ConfigFile), 0o644), os.Chmod(filepath.Join(tmp, rpc.CAFile), 0o644))
	if err != nil {
		return err
	}
	// tls renew looks for the certificate next to the CA.
	if err := os.Symlink(filepath.Join(name, name+".pem"), p.path(name+".pem")); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := os.Rename(tmp, p.path(name)); err != nil {
		return err
	}
	return durable.Sync(p.path(name))
}

// Token returns the first admin token.
func (p *Plan) Token() (string, error) {
	text, err := os.ReadFile(p.path(TokenFile))
	return strings.TrimSpace(string(text)), err
}

// CA returns the CA's certificate in PEM format, or "" if there is none yet.
func (p *Plan) CA() string {
	text, _ := os.ReadFile(p.path(rpc.CAFile))
	return string(text)
}

// SignedBy reports whether a PEM certificate has the key of the cluster's CA, as a renewed one does.
func (p *Plan) SignedBy(ca string) bool {
	given, own := certfile.Parse([]byte(ca)), certfile.Read(p.path(rpc.CAFile))
	return len(given) > 0 && len(own) > 0 && certfile.SameKey(given[0], own[0])
}

// NodeHasRun reports whether a config file belongs to a node that has run on this machine. The file
// that the package installs does not, until its first start. A file that cannot be read may.
func NodeHasRun(file string) bool {
	var config struct {
		Node struct {
			DataDir string `json:"data_dir"`
		}
	}
	if err := readYAML(file, &config); err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	dir := config.Node.DataDir
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(filepath.Dir(file), dir)
	}
	_, err := os.Stat(dir)
	return !errors.Is(err, fs.ErrNotExist)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// readYAML reads the fields of into from a file, and ignores the others.
func readYAML(path string, into any) error {
	src, err := yamlfile.Read(path)
	if err != nil {
		return err
	}
	return parseYAML(path, src, into)
}

func parseYAML(path string, src []byte, into any) error {
	f, err := yamlfile.Parse(path, src)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(f.JSON(), into); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}
