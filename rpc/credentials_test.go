package rpc_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// put copies the files of f over those of old.
func put(t *testing.T, old string, f string) {
	t.Helper()
	b, err := os.ReadFile(f)
	if err == nil {
		err = os.WriteFile(old, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// servedSerial returns the serial number of the certificate that a port presents.
func servedSerial(t *testing.T, p *rpc.Port) string {
	t.Helper()
	c, err := tls.Dial("tcp", p.Advertise(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

func TestCertificatesReloadAtomically(t *testing.T) {
	t.Parallel()
	var log lines
	ca := newCA(t)
	files, renewed := issue(t, ca, "n1"), issue(t, ca, "n1")
	p := open(t, rpc.Config{Node: "n1", TLS: files, Logger: log.logger()})
	q := open(t, rpc.Config{Node: "n2", TLS: issue(t, ca, "n2")})
	echo(p)
	echo(q)
	first := servedSerial(t, p)

	put(t, files.Cert, renewed.Cert) // its key has not been written yet
	p.Reread()
	log.await(t, "is not the key of")
	if now := servedSerial(t, p); now != first {
		t.Errorf("a half-updated key pair was served: %s after %s", now, first)
	}
	mustEcho(t, q, p)
	put(t, files.Key, renewed.Key)
	await.True(t, "the renewed certificate", func() bool { return servedSerial(t, p) != first }) // without an explicit reload
	mustEcho(t, q, p)
	mustEcho(t, p, q)
}

// dialFresh makes a new connection, with a handshake of its own.
func dialFresh(t *testing.T, from, at *rpc.Port) error {
	t.Helper()
	c, err := from.DialMessages(t.Context(), at.Advertise(), at.Node())
	if err == nil {
		c.Close()
	}
	return err
}

// served returns a port that accepts such connections.
func served(t *testing.T, cfg rpc.Config) *rpc.Port {
	p := open(t, cfg)
	p.OnMessages(func(*rpc.MessageConn) {})
	return p
}

// The CA is rotated without downtime: every node trusts both CAs, then gets a new certificate, and
// then drops the old CA.
func TestCARotationWithoutRestart(t *testing.T) {
	old, next := newCA(t), newCA(t)
	a, b, c := issue(t, old, "n1"), issue(t, old, "n2"), issue(t, old, "n3")
	a2, b2 := issue(t, next, "n1"), issue(t, next, "n2")
	oldPEM, err1 := os.ReadFile(a.CA)
	nextPEM, err2 := os.ReadFile(a2.CA)
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	trust := func(f *rpc.TLSFiles, pem ...[]byte) { // each host has a file of its own
		t.Helper()
		f.CA = f.Cert + ".ca"
		if err := os.WriteFile(f.CA, slices.Concat(pem...), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range []*rpc.TLSFiles{a, b} {
		trust(f, oldPEM)
	}
	p, q := served(t, rpc.Config{Node: "n1", TLS: a}), served(t, rpc.Config{Node: "n2", TLS: b})
	stranger := open(t, rpc.Config{Node: "n3", TLS: c})
	for i, step := range []func(){
		func() { trust(a, oldPEM, nextPEM) },
		func() { trust(b, oldPEM, nextPEM) },
		func() { put(t, a.Cert, a2.Cert); put(t, a.Key, a2.Key) },
		func() { put(t, b.Cert, b2.Cert); put(t, b.Key, b2.Key) },
		func() { trust(a, nextPEM) },
		func() { trust(b, nextPEM) },
	} {
		step()
		p.Reread()
		q.Reread()
		if err := errors.Join(dialFresh(t, p, q), dialFresh(t, q, p)); err != nil {
			t.Fatalf("after step %d: %v", i+1, err)
		}
	}
	expect.Error(t, dialFresh(t, stranger, p), "not signed by the CA")
}

func TestCertificateExpiryWarning(t *testing.T) {
	ca := newCA(t)
	for _, c := range []struct {
		life time.Duration
		word string
	}{{40 * 24 * time.Hour, ""}, {20 * 24 * time.Hour, "expires in 19 days"}, {90 * time.Minute, "expires in 1h"}} {
		f, err := ca.IssueNode(t.TempDir(), "n1", nil, c.life)
		if err != nil {
			t.Fatal(err)
		}
		var log lines
		p := open(t, rpc.Config{Node: "n1", TLS: &f, Logger: log.logger()})
		ends := p.Certificates()
		if len(ends) != 2 || ends[0].Field != "rpc.tls.cert" || time.Until(ends[0].Until) > c.life || ends[1].Path != f.CA || time.Until(ends[1].Until) < c.life {
			t.Errorf("%+v", ends)
		}
		if c.word == "" {
			if text := ends[0].Ending(time.Now()); text != "" {
				t.Error(text)
			}
			continue
		}
		log.await(t, c.word)
	}
}

// All nodes can communicate while the new ca.pem is being distributed.
func TestRenewedCAInteroperatesWithPrevious(t *testing.T) {
	dir := t.TempDir()
	ca, err := rpc.NewCA(dir, 20*24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	former := filepath.Join(dir, "former.pem")
	put(t, former, filepath.Join(dir, rpc.CAFile))
	var files []rpc.TLSFiles
	for _, node := range []sup.NodeName{"n1", "n2", "n3"} {
		f, err := ca.IssueNode(dir, node, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	for _, name := range []sup.NodeName{rpc.CAName, "n1", "n2"} {
		if _, until, err := ca.Renew(name); err != nil || time.Until(until) < 365*24*time.Hour {
			t.Fatal(name, until, err)
		}
	}
	files[1].CA = former
	var ports []*rpc.Port // fully updated, with the previous CA, and with a previous certificate
	for i, f := range files {
		ports = append(ports, served(t, rpc.Config{Node: sup.NodeName(fmt.Sprintf("n%d", i+1)), TLS: &f}))
	}
	for _, p := range ports {
		for _, q := range ports {
			if p == q {
				continue
			}
			if err := dialFresh(t, p, q); err != nil {
				t.Errorf("%s to %s: %v", p.Node(), q.Node(), err)
			}
		}
	}
}

func TestRenewedCertificateKeepsItsNamesAndKey(t *testing.T) {
	dir := t.TempDir()
	ca, err := rpc.NewCA(dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	f, err := ca.IssueNode(dir, "n1", []string{"10.0.0.1", "n1.example.com"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	p := open(t, rpc.Config{Node: "n1", TLS: &f})
	before := servedSerial(t, p)
	if _, until, err := ca.Renew("n1"); err != nil || time.Until(until) < 24*time.Hour {
		t.Fatal(until, err)
	}
	p.Reread()
	if servedSerial(t, p) == before {
		t.Error("the renewed certificate is not served")
	}
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(pair.Leaf.VerifyHostname("n1"), pair.Leaf.VerifyHostname("10.0.0.1"), pair.Leaf.VerifyHostname("n1.example.com")); err != nil {
		t.Error(err)
	}
}

func TestConnectionsEndWhenTheirCAIsRemoved(t *testing.T) {
	t.Parallel()
	old, next := newCA(t), newCA(t)
	own, outdated, current := issue(t, next, "n1"), issue(t, old, "n2"), issue(t, next, "n3")
	oldPEM, err1 := os.ReadFile(outdated.CA)
	nextPEM, err2 := os.ReadFile(own.CA)
	expect.NoError(t, errors.Join(err1, err2))
	for _, f := range []*rpc.TLSFiles{own, outdated, current} {
		f.CA = f.Cert + ".ca"
		expect.NoError(t, os.WriteFile(f.CA, slices.Concat(oldPEM, nextPEM), 0o600))
	}
	listen := func(name sup.NodeName, f *rpc.TLSFiles) *rpc.Port {
		p := open(t, rpc.Config{Node: name, TLS: f})
		p.OnTunnel(func(_ sup.NodeName, _ string, c net.Conn) { io.Copy(c, c) })
		return p
	}
	dial := func(from, to *rpc.Port) (echoes func() bool) {
		c, err := from.DialTunnel(t.Context(), to.Advertise(), to.Node(), "")
		expect.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		return func() bool {
			c.Write([]byte{1})
			_, err := c.Read(make([]byte, 1))
			return err == nil
		}
	}
	n1, n2, n3 := listen("n1", own), listen("n2", outdated), listen("n3", current)
	inbound, outbound, keptIn, keptOut := dial(n2, n1), dial(n1, n2), dial(n3, n1), dial(n1, n3)
	if !inbound() || !outbound() || !keptIn() || !keptOut() || n1.Trust().Digest != n3.Trust().Digest {
		t.Fatal("the nodes do not trust each other at first")
	}

	expect.NoError(t, os.WriteFile(own.CA, oldPEM, 0o600)) // which has not signed its own certificate
	n1.Reread()
	expect.Error(t, n1.Trust().Stale, "is not signed by the CA")
	expect.NoError(t, os.WriteFile(own.CA, nextPEM, 0o600))
	n1.Reread()
	if in, out := inbound(), outbound(); in || out || !keptIn() || !keptOut() {
		t.Errorf("the connections of the old CA are open (in: %t, out: %t), or others were closed", in, out)
	}
	if trust := n1.Trust(); trust.Stale != nil || trust.Digest == n3.Trust().Digest {
		t.Errorf("after the reload: %+v", trust)
	}
	n1.SetRevoked(map[sup.NodeName]time.Time{"n3": time.Now().Add(-61 * time.Minute)}) // certificates are backdated by an hour
	if !keptIn() || !keptOut() {
		t.Error("a certificate that became valid after the revocation is rejected")
	}
	n1.SetRevoked(map[sup.NodeName]time.Time{"n3": time.Now().Add(-59 * time.Minute)})
	if in, out := keptIn(), keptOut(); in || out {
		t.Errorf("the connections of a revoked node are open (in: %t, out: %t)", in, out)
	}
}
