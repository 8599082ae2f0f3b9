//go:build integration

package edges

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// certificates is a directory with the output of `supnode tls init` and some invalid certificates.
type certificates struct {
	t   *testing.T
	dir string
}

func newCertificates(t *testing.T, nodes ...string) certificates {
	t.Helper()
	dir := t.TempDir()
	if status, _, output := supnode(t, append([]string{"tls", "init", "--dir", dir}, nodes...)...); status != 0 {
		t.Fatal(output)
	}
	return certificates{t, dir}
}

func (c certificates) file(name string) string { return filepath.Join(c.dir, name) }

// block is the rpc.tls of a node.
func (c certificates) block(cert string) string {
	return fmt.Sprintf("tls: {ca: %s, cert: %s, key: %s}", c.file("ca.pem"), c.file(cert+".pem"), c.file(cert+"-key.pem"))
}

// expired creates a node certificate that expired an hour ago, and returns the name of its files.
func (c certificates) expired(node, as string) {
	c.t.Helper()
	read := func(name string) []byte {
		b, _ := pem.Decode([]byte(mustRead(c.t, c.file(name))))
		return b.Bytes
	}
	ca, err := x509.ParseCertificate(read("ca.pem"))
	if err != nil {
		c.t.Fatal(err)
	}
	caKey, err := parseKey(read("ca-key.pem"))
	if err != nil {
		c.t.Fatal(err)
	}
	old, err := x509.ParseCertificate(read(node + ".pem"))
	if err != nil {
		c.t.Fatal(err)
	}
	old.SerialNumber, old.NotBefore, old.NotAfter = big.NewInt(77), time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
	der, err := x509.CreateCertificate(nil, old, ca, old.PublicKey, caKey)
	if err != nil {
		c.t.Fatal(err)
	}
	put(c.t, c.file(as+".pem"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	put(c.t, c.file(as+"-key.pem"), mustRead(c.t, c.file(node+"-key.pem")))
}

func parseKey(der []byte) (*ecdsa.PrivateKey, error) {
	if k, err := x509.ParseECPrivateKey(der); err == nil {
		return k, nil
	}
	k, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	return k.(*ecdsa.PrivateKey), nil
}

// A node with the wrong certificate is rejected. Both sides log the reason, the rejected node also
// reports it in /readyz, and the cluster keeps working.
func TestPeerWithWrongCertificate(t *testing.T) {
	t.Parallel()
	good, strangers := newCertificates(t, "n1", "n2", "n3", "a1", "a2"), newCertificates(t, "a1")
	w := startCluster(t, func(_ *testCluster, n *cluster.Node) { configure(t, n.File, "rpc: {%s}", good.block(n.Name)) })
	unharmed := w.undisturbed(t)
	t.Cleanup(unharmed)
	for what, c := range map[string]struct {
		tls    string
		itself []string // expected from the rejected node
		others []string // what a server logs
	}{
		"of another CA":    {strangers.block("a1"), []string{"certificate is not signed by the CA in " + strangers.file("ca.pem"), "may belong to another cluster"}, []string{"refused a TLS connection"}},
		"of another node":  {good.block("a2"), []string{"rpc.tls.cert", "is the certificate of a2, not of node a1"}, nil},
		"no certificate":   {"insecure: false", []string{"TLS", "set rpc.tls on both nodes or on neither"}, []string{"plain-text connection"}},
		"the right one":    {good.block("a1"), nil, nil},
		"half a wrong one": {strings.Replace(strangers.block("a1"), strangers.file("ca.pem"), good.file("ca.pem"), 1), []string{"rpc.tls.c"}, nil},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			file, admin := agentOf(t, w, "a1", filepath.Join(t.TempDir(), "a1"))
			name := "a1"
			if what == "the right one" {
				name = "a2"
				c.tls = good.block("a2")
			}
			configure(t, file, "{node: {name: %s}, rpc: {%s}}", name, c.tls)
			if what == "of another node" || what == "half a wrong one" { // seen before anything is sent
				refused(t, file, 1, c.itself...)
				return
			}
			p := start(t, file)
			if c.itself == nil {
				p.Ready(admin)
				p.Leaves(syscall.SIGTERM)
				return
			}
			await.Nil(t, "the node to report why it is rejected", func() error {
				a, err := try(t.Context(), "GET", "http://"+admin+"/readyz", "")
				if err != nil {
					return err
				}
				for _, word := range c.itself {
					if !strings.Contains(a.body, word) || a.status != 503 {
						return fmt.Errorf("no %q in %s\n%s", word, a.body, p.Said())
					}
				}
				return nil
			})
			await.Nil(t, "the node to log the reason", func() error { return harness.Lacks(p.Said(), append(c.itself, "no leader is known")...) })
			wantOutput(t, p.Said())
			await.Nil(t, "the servers to log the reason twice", func() error {
				logs := ""
				for _, n := range w.Names() {
					logs += mustRead(t, w.Node(n).LogFile)
				}
				for _, word := range c.others {
					if strings.Count(logs, word) <= len(w.Names()) {
						return fmt.Errorf("too few occurrences of %q in %s", word, logs)
					}
				}
				// A rejected node retries slowly enough that many of them cannot overload a server.
				for _, more := range regexp.MustCompile(`more_of_the_same=(\d+)`).FindAllStringSubmatch(logs, -1) {
					if n, _ := strconv.Atoi(more[1]); n > 30 {
						t.Errorf("a server was dialed %d times in a second", n)
					}
				}
				return nil
			})
			p.Leaves(syscall.SIGTERM)
		})
	}
}

// Unusable rpc.tls or admin.tls files are reported at startup, with their position in the config
// file.
func TestTLSFilesThatCannotBeUsed(t *testing.T) {
	t.Parallel()
	good := newCertificates(t, "n1", "n2")
	good.expired("n1", "old")
	put(t, good.file("empty.pem"), "")
	put(t, good.file("junk.pem"), "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
	use := func(ca, cert, key string) string {
		return fmt.Sprintf("{ca: %s, cert: %s, key: %s}", good.file(ca), good.file(cert), good.file(key))
	}
	for what, c := range map[string]struct {
		tls    string
		status int
		words  []string
	}{
		"no CA":                  {use("no.pem", "n1.pem", "n1-key.pem"), 2, []string{"rpc.tls.ca cannot be read", "no such file"}},
		"an empty CA":            {use("empty.pem", "n1.pem", "n1-key.pem"), 2, []string{"rpc.tls.ca", "empty.pem contains no PEM certificate"}},
		"a CA that is junk":      {use("junk.pem", "n1.pem", "n1-key.pem"), 2, []string{"rpc.tls.ca", "junk.pem contains no PEM certificate"}},
		"a cert that is junk":    {use("ca.pem", "junk.pem", "n1-key.pem"), 2, []string{"rpc.tls: cert and key do not match"}},
		"a key of another cert":  {use("ca.pem", "n1.pem", "n2-key.pem"), 2, []string{"rpc.tls: cert and key do not match", "private key does not match public key"}},
		"a folder for a key":     {use("ca.pem", "n1.pem", "."), 2, []string{"rpc.tls.key cannot be read", "is a directory"}},
		"an expired cert":        {use("ca.pem", "old.pem", "old-key.pem"), 1, []string{"rpc.tls.cert", "old.pem", "expired"}},
		"a cert of another node": {use("ca.pem", "n2.pem", "n2-key.pem"), 1, []string{"rpc.tls.cert", "n1", "n2"}},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			l := newSingleServer(t, "rpc: {tls: "+c.tls+"}\n")
			output := refused(t, l.file, c.status, c.words...)
			if c.status == 2 && !strings.Contains(output, l.file+":5:") {
				t.Errorf("the error has no position: %s", output)
			}
			if _, err := os.Stat(filepath.Join(l.data, "raft", "raft.db")); err == nil {
				t.Error("a Raft log was created")
			}
		})
	}
	t.Run("an unreadable key", func(t *testing.T) {
		t.Parallel()
		put(t, good.file("closed-key.pem"), mustRead(t, good.file("n2-key.pem")))
		if err := os.Chmod(good.file("closed-key.pem"), 0); err != nil {
			t.Fatal(err)
		}
		command := []string{program, "start", "--config", newSingleServer(t, "rpc: {tls: "+use("ca.pem", "n2.pem", "closed-key.pem")+"}\n").file}
		if os.Geteuid() == 0 { // root can read any file unless it drops its capabilities
			command = append([]string{"setpriv", "--bounding-set=-all", "--inh-caps=-all"}, command...)
		}
		output, err := exec.CommandContext(within(t), command[0], command[1:]...).CombinedOutput()
		if exit := (*exec.ExitError)(nil); !errors.As(err, &exit) || exit.ExitCode() != 2 {
			t.Errorf("exited with %v", err)
		}
		wantOutput(t, string(output), "rpc.tls.key cannot be read", "permission denied")
	})
	t.Run("HTTPS", func(t *testing.T) {
		t.Parallel()
		l := newSingleServer(t, "")
		configure(t, l.file, "admin: {tls: {cert: %s, key: %s}}", good.file("n1.pem"), good.file("n2-key.pem"))
		refused(t, l.file, 2, "admin.tls: cert and key do not match", l.file+":3:")
		configure(t, l.file, "admin: {tls: {cert: %s, key: %s}}", good.file("n1.pem"), good.file("n1-key.pem"))
		p := start(t, l.file)
		await.Nil(t, "HTTPS", func() error {
			if !strings.Contains(p.Said(), "node started") {
				return errors.New(p.Said())
			}
			c, err := tls.Dial("tcp", l.admin, &tls.Config{InsecureSkipVerify: true})
			if err == nil {
				c.Close()
			}
			return err
		})
		if a, err := try(within(t), "GET", "http://"+l.admin+"/v1/status", ""); err == nil && a.status != 400 {
			t.Errorf("plain HTTP is answered: %d %s", a.status, a.body)
		}
		p.Leaves(syscall.SIGTERM)
	})
}
