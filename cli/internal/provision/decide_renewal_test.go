package provision

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

const oneDay = 24 * time.Hour

var today = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func inDays(n int) time.Time { return today.Add(time.Duration(n) * oneDay) }

func keyNamed(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

// spec describes a certificate. Its keys have names, and its dates are in days from today.
type spec struct {
	key, signer string
	from, until int
	names       []string // none for a CA
}

func (s spec) make(t *testing.T) *x509.Certificate {
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "CA"}, IsCA: true, BasicConstraintsValid: true}
	template := *ca
	if s.names != nil {
		template = x509.Certificate{DNSNames: s.names}
	}
	template.NotBefore, template.NotAfter = inDays(s.from), inDays(s.until)
	der, err := x509.CreateCertificate(rand.Reader, &template, ca, keyNamed(s.key).Public(), keyNamed(s.signer))
	expect.NoError(t, err)
	c, err := x509.ParseCertificate(der)
	expect.NoError(t, err)
	return c
}

func pemOf(all ...*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// aged is a cluster of the servers n1, n2 and n3 and the agent n4, whose certificates a test changes.
type aged struct {
	t *testing.T
	Situation
}

func (a *aged) caUntil(key string, until int) *x509.Certificate {
	return spec{key: key, signer: key, from: until - 3650, until: until}.make(a.t)
}

// node returns a certificate that lasts two years.
func (a *aged) node(name sup.NodeName, until int) spec {
	names := []string{string(name), "10.0.0." + string(name[1:]), "127.0.0.1"}
	return spec{key: string(name), signer: "ca", from: until - 730, until: until, names: names}
}

// age gives the directory and all hosts the same files.
func (a *aged) age(ca, nodes int) {
	a.cas, a.renewed = []*x509.Certificate{a.caUntil("ca", ca)}, map[sup.NodeName]*x509.Certificate{}
	for name, files := range a.copies {
		a.copies[name] = Files{files.Config, a.node(name, nodes).make(a.t)}
		a.renewed[name] = a.copies[name].Certificate
	}
	for i, h := range a.Hosts {
		if h.Certificate != nil {
			a.Hosts[i].Certificate, a.Hosts[i].CAFile = a.copies[h.Name].Certificate, pemOf(a.cas...)
		}
	}
}

// onHost and inDirectory change a certificate of the first listed host.
func (a *aged) onHost(s spec)      { a.Hosts[0].Certificate = s.make(a.t) }
func (a *aged) inDirectory(s spec) { a.renewed[a.Hosts[0].Name] = s.make(a.t) }

func (s spec) with(change func(*spec)) spec {
	change(&s)
	return s
}

func (a *aged) revoke(name sup.NodeName, days int) {
	a.Revoked = append(a.Revoked, sup.Revoked{Node: name, Until: inDays(days)})
	delete(a.Members, name)
}

func (a *aged) loseKey() { a.hasCAKey, a.caErr = false, errors.New("no key") }

func (a *aged) stop() {
	a.Members = nil
	for i := range a.Hosts {
		a.Hosts[i].Running = false
	}
}

func describeRenewal(d *Decision, err error) string {
	if err != nil {
		return "refused: " + err.Error()
	}
	var lines []string
	if !d.CAUntil.IsZero() {
		lines = append(lines, "renew the CA until "+day(d.CAUntil))
	}
	for _, name := range d.Revoked {
		lines = append(lines, fmt.Sprintf("%s: left out", name))
	}
	for _, c := range d.Changes {
		lines = append(lines, fmt.Sprintf("%s: %s", c.Name, c))
		if c.Fresh && c.Certify != nil {
			lines = append(lines, "    with a new key")
		}
	}
	for _, warning := range d.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	for _, failure := range d.Failures {
		lines = append(lines, fmt.Sprint("failure: ", failure))
	}
	return strings.Join(lines, "\n")
}

// The expected decisions are in testdata/renewals.txt. Today is 2030-01-01.
func TestDecideRenewals(t *testing.T) {
	const n1, n4, servers = "n1=10.0.0.1", "n4=10.0.0.4", "n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3"
	const everyone = servers + " " + n4
	silent := func(a *aged) { a.Members = nil }
	tlsRenew := func(a *aged) { a.inDirectory(a.node(a.Hosts[0].Name, 729)) }
	tlsRenewCA := func(a *aged) { a.cas[0] = a.caUntil("ca", 3649) }
	skew := func(days int) func(*aged) { return func(a *aged) { a.Hosts[0].Skew = time.Duration(days) * oneDay } }
	localClock := func(days int) func(*aged) {
		return func(a *aged) {
			a.Now = inDays(days)
			skew(-days)(a)
		}
	}
	lasting := func(from, until int) func(*aged) {
		return func(a *aged) {
			a.onHost(a.node("n1", until).with(func(s *spec) { s.from = from }))
			a.renewed["n1"] = a.Hosts[0].Certificate
		}
	}
	otherKey := func(a *aged) { a.inDirectory(a.node("n1", 729).with(func(s *spec) { s.key = "other" })) }
	// The directory has the new CA and its key, and the host trusts both CAs but still has its old certificate.
	newCA := func(a *aged) {
		a.cas = []*x509.Certificate{a.caUntil("new", 3649), a.cas[0]}
		a.Hosts[0].CAFile = pemOf(a.cas...)
		a.inDirectory(a.node("n1", 729).with(func(s *spec) { s.signer = "new" }))
	}
	revoked := func(days int) func(*aged) { return func(a *aged) { a.revoke("n4", days) } }
	type steps = []func(*aged)
	var all strings.Builder
	for _, c := range []struct {
		name      string
		ca, nodes int // the days that they have left
		line      string
		steps     steps
	}{
		{"66 days left", 2000, 66, n1, nil},
		{"64 days left, which is less than two monthly runs need", 2000, 64, n1, nil},
		{"29 days left", 2000, 29, everyone, nil},
		{"the CA comes first", 29, 29, everyone, nil},
		{"the CA caps the date", 100, 29, n1, nil},
		{"after tls renew", 2000, 300, n1, steps{tlsRenew}},
		{"after tls renew of a certificate that is due", 2000, 5, n1, steps{tlsRenew}},
		{"after tls renew of the CA", 2000, 300, n1, steps{tlsRenewCA}},
		{"after tls renew under a CA that is due", 20, 5, n1, steps{func(a *aged) { a.inDirectory(a.node("n1", 20)) }}},
		{"new address while the CA is due", 5, 5, n1 + ",n1.example.com", nil},
		{"new host while the CA is due", 5, 5, "n5=10.0.0.5", nil},

		{"the directory has another key", 2000, 300, n1, steps{otherKey}},
		{"the directory has another key, and the host's is due", 2000, 5, n1, steps{otherKey}},
		{"the directory lacks an address", 2000, 300, n1, steps{func(a *aged) {
			a.inDirectory(a.node("n1", 729).with(func(s *spec) { s.names = s.names[:1] }))
		}}},
		{"the directory has no copy", 2000, 5, n1, steps{func(a *aged) { a.copies, a.renewed = nil, nil }}},
		{"the host has the certificate of another node", 2000, 5, n1, steps{func(a *aged) {
			a.onHost(a.node("n1", 5).with(func(s *spec) { s.names[0] = "n2" }))
		}}},
		{"the node reads other files", 2000, -5, n1, steps{func(a *aged) {
			a.Hosts[0].Config = strings.ReplaceAll(a.Hosts[0].Config, "cert: n1.pem", "cert: /etc/pki/n1.pem")
		}}},

		{"revoked", 2000, 5, n4 + " " + n1, steps{revoked(-100)}},
		{"revoked, after tls renew", 2000, 5, n4, steps{revoked(-100), tlsRenew}},
		{"revoked, at a new address", 2000, 300, "n4=10.0.0.9", steps{revoked(-100)}},
		{"revoked, as a host reports", 2000, -5, "n3=10.0.0.3 " + n1, steps{func(a *aged) { a.revoke("n3", -100) }, silent}},
		{"revoked before the certificate began", 2000, 5, n4, steps{revoked(-800)}},
		{"only the directory's copy is revoked", 2000, 300, n4, steps{revoked(-500), func(a *aged) {
			a.inDirectory(a.node("n4", 400).with(func(s *spec) { s.from = -600 }))
		}}},
		{"revoked and reinstalled", 2000, 300, "+" + n4, steps{revoked(-100)}},
		{"revoked just now, and reinstalled", 2000, 300, "+" + n4, steps{revoked(0)}},
		{"revoked and reinstalled, without the key", 2000, 300, "+" + n4, steps{revoked(-100), (*aged).loseKey}},

		{"unlisted members report", 2000, 5, n1, steps{func(a *aged) { a.Expiring["n3"] = true }}},
		{"unlisted members lack the CA", 5, 5, n1, nil},
		{"an unlisted member is down", 2000, -5, n1, steps{func(a *aged) { delete(a.Expiring, "n4") }}},
		{"an unlisted member is down, after tls renew and a first round", 2000, 729, n1, steps{func(a *aged) {
			delete(a.Expiring, "n4")
			a.HasRenewed = true
		}}},
		{"an unlisted member is down, and nothing is due", 2000, 300, n1, steps{func(a *aged) { delete(a.Expiring, "n4") }}},

		{"expired", 2000, -5, everyone, steps{silent}},
		{"expired and stopped", 2000, -5, everyone, steps{(*aged).stop}},
		{"expired with the CA", -5, -5, everyone, steps{(*aged).stop}},
		{"only the hosts' CA has expired", -5, 300, everyone, steps{(*aged).stop, tlsRenewCA}},
		{"expired, with an agent that can start", 2000, -5, n4 + " " + n1, steps{(*aged).stop, func(a *aged) { a.onHost(a.node("n4", 300)) }}},
		{"expired, after tls renew", 2000, -5, n1, steps{silent, tlsRenew}},
		{"expired, after tls renew elsewhere", 2000, -5, n1, steps{silent, tlsRenew, (*aged).loseKey}},
		{"expired, after tls renew elsewhere, and a host reaches the leader", 2000, -5, n1, steps{silent, tlsRenew, (*aged).loseKey, func(a *aged) {
			a.SeenUp, a.HostKnowsRevocations = map[sup.NodeName]string{"n1": "10.0.0.1:7101"}, true
		}}},
		{"expired, after tls renew elsewhere, and a host lists only the nodes", 2000, -5, n1, steps{silent, tlsRenew, (*aged).loseKey, func(a *aged) {
			a.SeenUp = map[sup.NodeName]string{"n1": "10.0.0.1:7101"}
		}}},
		{"due and stopped, after tls renew elsewhere", 2000, 5, n1, steps{(*aged).stop, tlsRenew, (*aged).loseKey}},
		{"expired, so other changes wait", 2000, -5, n1 + " n2=10.0.0.9 +n3=10.0.0.3 n5=10.0.0.5 --server", steps{silent, func(a *aged) {
			a.Hosts[0].Missing, a.Hosts[0].RestartPending = []string{"restic"}, true
		}}},
		{"expired server that no list has", 2000, -5, n4, steps{silent, func(a *aged) { a.Hosts[0].Config += "secrets: {key_file: k}\n" }}},
		{"expired agent, and the cluster answers", 2000, -5, n4, steps{func(a *aged) { a.Hosts[0].Running = false }}},
		{"expired agent, and the cluster is stopped", 2000, 300, n4 + " " + n1, steps{(*aged).stop, func(a *aged) { a.onHost(a.node("n4", -5)) }}},
		{"due, and the cluster does not answer", 2000, 5, everyone, steps{silent}},
		{"not due, and the cluster does not answer", 2000, 300, n1, steps{silent, tlsRenew}},
		{"reinstalled server, and the cluster does not answer", 2000, -5, "+" + n1, steps{silent}},

		{"due only by the host's clock", 2000, 300, n1, steps{skew(290)}},
		{"due only by this machine's clock", 2000, 300, n1, steps{localClock(290)}},
		{"this machine is ahead", 2000, 5, n1, steps{localClock(3)}},
		{"this machine is a year ahead", 2000, 5, n1, steps{localClock(365)}},
		{"this machine is two years behind", 2000, 5, n1, steps{localClock(-720)}},
		{"this machine is ahead, and the CA is due", 5, 5, n1, steps{localClock(3)}},
		{"the host is years ahead", 2000, 300, n1, steps{skew(4000)}},
		{"the host is behind, after tls renew", 2000, 300, n1, steps{skew(-3), tlsRenew, tlsRenewCA}},
		{"the host is behind, and new", 2000, 300, "n5=10.0.0.5", steps{skew(-3)}},
		{"the host is behind, and gets an address", 2000, 300, n1 + ",n1.example.com", steps{skew(-3)}},
		{"this machine is behind, and the host gets an address", 2000, 300, n1 + ",n1.example.com", steps{localClock(-720)}},
		{"the directory is outdated", 20, 5, n1, steps{(*aged).loseKey, func(a *aged) {
			a.onHost(a.node("n1", 700))
			a.Hosts[0].CAFile = pemOf(a.caUntil("ca", 3600))
		}}},
		{"the host's certificate is not valid yet", 2000, 300, n1, steps{tlsRenew, func(a *aged) { a.onHost(a.node("n1", 900)) }}},

		{"another CA", 2000, 5, n1, steps{newCA}},
		{"another CA, and a new address", 2000, 300, n1 + ",n1.example.com", steps{newCA}},
		{"another CA, after the expiry", 2000, -5, n1, steps{newCA}},
		{"another CA that the host does not trust", 2000, -5, n1, steps{newCA, func(a *aged) { a.Hosts[0].CAFile = pemOf(a.cas[1]) }}},
		{"the CA is not a root", 5, 5, n1, steps{func(a *aged) { a.cas[0].RawIssuer = nil }}},

		{"without the key", 5, 5, n1, steps{(*aged).loseKey}},
		{"without the key, after tls renew elsewhere", 5, 5, n1, steps{(*aged).loseKey, tlsRenew, tlsRenewCA}},
		{"without the key, for a reinstalled host", 2000, -5, "+" + n4, steps{(*aged).loseKey, func(a *aged) { delete(a.Members, "n4") }}},
		{"lifetime of 90 days", 2000, 300, n1, steps{lasting(-85, 5), tlsRenew}},
		{"lifetime of 91 days", 2000, 300, n1, steps{lasting(-86, 5)}},
		{"short-lived and expired", 2000, 300, n1, steps{lasting(-2, -1)}},
		{"short only because the CA ends", 5, 5, n1, steps{lasting(-50, 5)}},
		{"short-lived CA", 5, 5, n1, steps{lasting(-50, 5), func(a *aged) {
			a.cas[0] = spec{key: "ca", signer: "ca", from: -50, until: 5}.make(a.t)
			a.Hosts[0].CAFile = pemOf(a.cas...)
		}}},
	} {
		a := &aged{t, situation(t, 3, 1, c.line)}
		a.Now, a.Expiring = today, map[sup.NodeName]bool{"n1": false, "n2": false, "n3": false, "n4": false}
		a.age(c.ca, c.nodes)
		for _, step := range c.steps {
			step(a)
		}
		if a.Members == nil {
			a.Expiring = nil
		}
		fmt.Fprintf(&all, "# %s (days left: CA %d, nodes %d): %s\n%s\n\n", c.name, c.ca, c.nodes, c.line, describeRenewal(Decide(a.Situation)))
	}
	expect.File(t, "testdata/renewals.txt", all.String())
}

func TestOnlySmallServersOfANewClusterReduceTheHistory(t *testing.T) {
	const three = "n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3"
	small := func(host int) func(*Situation) { return func(s *Situation) { s.Hosts[host].Memory = 2<<30 - 1 } }
	for _, c := range []struct {
		name    string
		servers int
		line    string
		tweak   func(*Situation)
		want    bool
	}{
		{"one small server", 0, three + " n4=10.0.0.4", small(1), true},
		{"2 GiB", 0, "n1=10.0.0.1", func(s *Situation) { s.Hosts[0].Memory = 2 << 30 }, false},
		{"small agent, and unknown servers", 0, three + " n4=10.0.0.4", small(3), false},
		{"small server for an existing cluster", 3, "n4=10.0.0.4 --server", small(0), false},
		{"added to a small cluster", 3, "n4=10.0.0.4", func(s *Situation) { s.EventHistory = 8 << 20 }, true},
		{"interrupted first run", 3, "n1=10.0.0.1 +n2=10.0.0.2", func(s *Situation) {
			s.Members = nil
			delete(s.copies, "n2")
			s.Hosts[0].Config = string(nodeConfig(Node{Host: s.Hosts[0].Host}, s.lastServers, sharedSettings{smallHistory: true}))
		}, true},
	} {
		s := situation(t, c.servers, 0, c.line)
		c.tweak(&s)
		d, err := Decide(s)
		expect.NoError(t, err)
		for _, change := range d.Changes {
			if got := strings.Contains(change.config, "\n  event_history: 8MiB "); got != c.want {
				t.Errorf("%s: %s has event_history: 8MiB = %t, want %t", c.name, change.Name, got, c.want)
			}
		}
	}
}

// newAged returns a cluster whose nodes' certificates have some days left, with the hosts of a command line.
func newAged(t *testing.T, days int, line string) *aged {
	a := &aged{t, situation(t, 3, 1, line)}
	a.Now = today
	a.age(2000, days)
	return a
}

func TestRenewalAloneChangesNothingElse(t *testing.T) {
	const renewed = "renew its certificate until 2032-01-01"
	for name, c := range map[string]struct {
		days   int
		line   string
		change func(*aged)
		want   string
	}{
		"other changes are left out": {5, "n1=10.0.0.1,n1.example.com n4=10.0.0.4 --server", func(a *aged) {
			a.Hosts[0].Missing, a.Hosts[1].Running = []string{"restic"}, false
		}, "n1: " + renewed + "\nn4: " + renewed + "\nwarning"},
		"a reinstalled host": {5, "+n2=10.0.0.2 n1=10.0.0.1", func(*aged) {}, "n1: " + renewed + "\nwarning"},
		"a removed host":     {5, "n4=10.0.0.4 n1=10.0.0.1", func(a *aged) { delete(a.Members, "n4") }, "n1: " + renewed + "\nwarning"},
		"expired":            {-5, "n1=10.0.0.1 n4=10.0.0.4", (*aged).stop, "n1: " + renewed + ", start the node\nn4: nothing to change\n"},
		"expired, and the hosts know that a server was removed": {-5, "n3=10.0.0.3 n1=10.0.0.1", func(a *aged) {
			a.Members, a.Seen = nil, map[sup.NodeName]bool{"n1": true, "n2": true}
		}, "n1: " + renewed + "\nwarning"},
	} {
		a := newAged(t, c.days, c.line)
		c.change(a)
		d := DecideRenewal(a.Situation)
		if got := describeRenewal(d, nil); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: the decision is\n%s\nwant it to begin with\n%s", name, got, c.want)
		}
		if got, want := len(d.Failures), strings.Count(c.line, "+"); got != want {
			t.Errorf("%s: the failures are %v, want %d", name, d.Failures, want)
		}
	}
}

func TestSecretsKeyIsReplacedOnlyByThatOfTheCluster(t *testing.T) {
	for _, c := range []struct {
		line, onHost string
		inUse        []string
		want         bool
	}{
		{"n4=10.0.0.4 --server", "old", []string{"a"}, true},
		{"n4=10.0.0.4 --server", "ours", []string{"a"}, false},
		{"n4=10.0.0.4 --server", "old", []string{"a", "unknown"}, false},
		{"n4=10.0.0.4 --server", "old", nil, false},
		{"n4=10.0.0.4", "old", []string{"a"}, false},
		{"n1=10.0.0.1", "old", []string{"a"}, false},
	} {
		s := situation(t, 3, 1, c.line)
		s.secretsKeyIDs, s.secretsKeySum, s.SecretsKeysInUse, s.Hosts[0].SecretsKeySum = []string{"a", "b"}, "ours", c.inUse, c.onHost
		d, err := Decide(s)
		expect.NoError(t, err)
		if got := d.Changes[0].ReplaceSecretsKey; got != c.want {
			t.Errorf("%s with the key %q, and %v in use: replaced = %t, want %t", c.line, c.onHost, c.inUse, got, c.want)
		}
	}
}
