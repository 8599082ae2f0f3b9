package provision

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/cli/internal/provision/certfile"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestRenewedCertificateReplacesOnlyItsEarlierVersions(t *testing.T) {
	a := &aged{t: t}
	old, renewed, later, other := a.caUntil("ca", 5), a.caUntil("ca", 3000), a.caUntil("ca", 3600), a.caUntil("other", 5)
	file := func(all ...*x509.Certificate) string {
		text := "# the CAs\n"
		for _, c := range all {
			text += string(pemOf(c)) + "# a comment\n"
		}
		return text
	}
	for name, c := range map[string]struct{ text, want string }{
		"alone":                   {file(old), file(renewed)},
		"during a replacement":    {file(other, old), file(other, renewed)},
		"after a replacement":     {file(other), file(other)},
		"renewed by someone else": {file(later), file(later)},
		"empty":                   {"", ""},
		"after a damaged block":   {"-----BEGIN X\n" + file(old), "-----BEGIN X\n" + file(renewed)},
	} {
		if got := string(certfile.WithRenewed([]byte(c.text), renewed)); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, c.want)
		}
	}
}

func readFile(t *testing.T, elem ...string) []byte {
	text, err := os.ReadFile(filepath.Join(elem...))
	expect.NoError(t, err)
	return text
}

// The host has another key than the directory, as after a colleague has changed its address.
func TestRenewalIsForTheKeyOnTheHost(t *testing.T) {
	dir, etc := t.TempDir(), t.TempDir()
	ca, err := rpc.NewCA(dir, 200*oneDay)
	expect.NoError(t, err)
	host, err := ParseHost("n1=10.0.0.1")
	expect.NoError(t, err)
	plan, err := NewPlan(dir, []Host{host}, false)
	expect.NoError(t, err)
	expect.NoError(t, plan.Write(func() string { return "token" }, func(string) string { return "" }))
	files, err := ca.IssueNode(etc, "n1", host.certified(), 0)
	expect.NoError(t, err)

	plan, err = Open(dir)
	expect.NoError(t, err)
	h := Inspected{Host: host, HasData: true, Running: true, HasProgram: true, Skew: 190 * oneDay}
	h.CAFile, h.CertificateFile = readFile(t, dir, "ca.pem"), readFile(t, files.Cert)
	h.Files = Files{string(readFile(t, dir, "n1", ConfigFile)), plan.Issued(h.CertificateFile)}
	s, err := plan.Situation([]Inspected{h})
	expect.NoError(t, err)
	s.Now = time.Now()
	d, err := Decide(s)
	expect.NoError(t, err)
	expect.NoError(t, plan.Adopt(d))
	copyBefore := readFile(t, dir, "n1", "n1.pem")
	expect.NoError(t, plan.Write(nil, nil))
	uploads, err := plan.Uploads(d.Changes[0])
	expect.NoError(t, err)

	if got := strings.Join(slices.Sorted(maps.Keys(uploads)), " "); got != "ca.pem n1.pem" {
		t.Fatalf("uploads %s, want ca.pem n1.pem", got)
	}
	for name, data := range uploads {
		expect.NoError(t, os.WriteFile(filepath.Join(etc, name), data, 0o600))
	}
	files.CA = filepath.Join(etc, "ca.pem")
	loaded, err := rpc.ReadCertificates(files, "n1")
	expect.NoError(t, err)
	for i, validity := range []time.Duration{rpc.DefaultNodeValidity, rpc.DefaultCAValidity} {
		if want := s.Now.Add(validity).Truncate(time.Second); !loaded[i].Until.Equal(want) {
			t.Errorf("%s is valid until %s, want %s", loaded[i].Field, loaded[i].Until, want)
		}
	}
	if !bytes.Equal(readFile(t, dir, "n1", "n1.pem"), copyBefore) {
		t.Error("the directory's certificate was replaced by one for another key")
	}
	if got := plan.WithCurrentCA(string(h.CAFile)); got != string(uploads["ca.pem"]) {
		t.Errorf("a context gets\n%s\nwant\n%s", got, uploads["ca.pem"])
	}
	if _, err := rpc.LoadCA(dir); err != nil {
		t.Errorf("the renewed CA does not load: %v", err)
	}
}

// A revocation that init could not see still covers the renewed certificate.
func TestRenewalKeepsTheBeginning(t *testing.T) {
	plan := &Plan{Dir: t.TempDir()}
	_, err := rpc.NewCA(plan.Dir, 0)
	expect.NoError(t, err)
	old := (&aged{}).node("n1", -3000).make(t)
	renewed, err := plan.extend(old, time.Now().Add(oneDay))
	expect.NoError(t, err)
	if !renewed.NotBefore.Equal(old.NotBefore) || renewed.SerialNumber.Cmp(old.SerialNumber) == 0 {
		t.Errorf("the certificate begins on %s with the serial %s, want %s and a new serial", renewed.NotBefore, renewed.SerialNumber, old.NotBefore)
	}
}

func TestNewAddressKeepsTheBeginningUnlessTheClusterAnswers(t *testing.T) {
	for name, c := range map[string]struct{ answers, hasCopy bool }{
		"the cluster answers":          {answers: true, hasCopy: true},
		"the cluster does not answer":  {hasCopy: true},
		"the directory lacks the host": {},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			plan, err := NewPlan(dir, []Host{hostAt("n1", "10.0.0.1:7101"), hostAt("n2", "10.0.0.2:7101")}, false)
			expect.NoError(t, err)
			expect.NoError(t, plan.Write(func() string { return "token" }, func(string) string { return "" }))
			began := time.Now().Add(-100 * oneDay).Truncate(time.Second)
			expect.NoError(t, plan.moveBeginning("n2", began))
			h := Inspected{Host: hostAt("n2", "10.0.0.9:7101"), HasData: true, HasProgram: true}
			h.CAFile, h.CertificateFile = readFile(t, dir, "ca.pem"), readFile(t, dir, "n2", "n2.pem")
			h.Files = Files{string(readFile(t, dir, "n2", ConfigFile)), plan.Issued(h.CertificateFile)}
			if !c.hasCopy {
				expect.NoError(t, os.RemoveAll(filepath.Join(dir, "n2")))
			}

			plan, err = Open(dir)
			expect.NoError(t, err)
			s, err := plan.Situation([]Inspected{h})
			expect.NoError(t, err)
			s.Now = time.Now()
			if c.answers {
				s.Members = map[sup.NodeName]Member{"n1": {Addr: "10.0.0.1:7101", Up: true, Server: true}}
			}
			d, err := Decide(s)
			expect.NoError(t, err)
			expect.NoError(t, plan.Adopt(d))
			expect.NoError(t, plan.Write(nil, nil))
			uploads, err := plan.Uploads(d.Changes[0])
			expect.NoError(t, err)

			pair, err := tls.X509KeyPair(uploads["n2.pem"], uploads["n2-key.pem"])
			expect.NoError(t, err)
			expect.NoError(t, pair.Leaf.VerifyHostname("10.0.0.9"))
			expect.NoError(t, pair.Leaf.CheckSignatureFrom(plan.currentCA()))
			if kept := pair.Leaf.NotBefore.Equal(began); kept == c.answers {
				t.Errorf("the certificate begins on %s; kept = %t, want %t", pair.Leaf.NotBefore, kept, !c.answers)
			}
		})
	}
}

func TestAddedHostTakesOverTheSmallHistory(t *testing.T) {
	dir := t.TempDir()
	for _, arg := range []string{"n1=10.0.0.1", "n2=10.0.0.2"} {
		host, err := ParseHost(arg)
		expect.NoError(t, err)
		plan, err := NewPlan(dir, []Host{host}, false)
		expect.NoError(t, err)
		plan.smallHistory = plan.smallHistory || plan.First
		expect.NoError(t, plan.Write(func() string { return "token" }, func(string) string { return "" }))
	}
	if config := readFile(t, dir, "n2", ConfigFile); !bytes.Contains(config, []byte("event_history: 8MiB")) {
		t.Errorf("n2 lacks event_history: 8MiB:\n%s", config)
	}
}
