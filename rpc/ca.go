package rpc

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/textutil/pemfile"
	sup "github.com/supnode/supnode/supervisor"
)

// CA file names and default certificate lifetimes.
const (
	CAFile    = "ca.pem"
	CAKeyFile = "ca-key.pem"

	DefaultCAValidity   = 10 * 365 * 24 * time.Hour
	DefaultNodeValidity = 2 * 365 * 24 * time.Hour
	// backdate lets a certificate be used at once on hosts whose clocks are behind.
	backdate = time.Hour
)

// CA is a cluster's certificate authority. Its key can impersonate any node, so ca-key.pem should
// not be stored on nodes.
type CA struct {
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA creates ca.pem and ca-key.pem (mode 0600) in dir. It never overwrites a file. If valid is
// zero, it uses DefaultCAValidity.
func NewCA(dir string, valid time.Duration) (*CA, error) {
	valid = cmp.Or(valid, DefaultCAValidity)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	t, err := caTemplate(valid)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	if err := writePair(filepath.Join(dir, CAFile), filepath.Join(dir, CAKeyFile), der, key); err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	return &CA{dir: dir, cert: cert, key: key}, nil
}

// LoadCA reads a CA created by NewCA.
func LoadCA(dir string) (*CA, error) {
	certPath, keyPath := filepath.Join(dir, CAFile), filepath.Join(dir, CAKeyFile)
	certPEM, err := pemfile.Read(certPath)
	if err != nil {
		return nil, fmt.Errorf("no CA in %s: %w", dir, err)
	}
	certs, err := parseCertificates("CA", certPath, certPEM)
	if err != nil {
		return nil, err
	}
	keyPEM, err := pemfile.Read(keyPath)
	if err != nil {
		return nil, fmt.Errorf("the CA's key is needed to issue certificates: %w", err)
	}
	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return nil, fmt.Errorf("%s contains no PEM key", keyPath)
	}
	k, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyPath, err)
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok || !key.PublicKey.Equal(certs[0].PublicKey) {
		return nil, fmt.Errorf("%s is not the key of %s", keyPath, certPath)
	}
	return &CA{dir: dir, cert: certs[0], key: key}, nil
}

// hostName matches a DNS name, optionally with a leading wildcard label.
var hostName = regexp.MustCompile(`^(\*|[A-Za-z0-9_-]{1,63})(\.[A-Za-z0-9_-]{1,63})*$`)

// IssueNode creates NAME.pem and NAME-key.pem (mode 0600) in dir, for both server and client
// authentication. The subject alternative names are the node name, which peers verify, and hosts.
// It never overwrites a file. If valid is zero, it uses DefaultNodeValidity. The certificate
// expires no later than the CA.
func (ca *CA) IssueNode(dir string, node sup.NodeName, hosts []string, valid time.Duration) (TLSFiles, error) {
	if !node.Valid() {
		return TLSFiles{}, errors.New(node.Wrong())
	}
	valid = cmp.Or(valid, DefaultNodeValidity)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return TLSFiles{}, fmt.Errorf("issue %s: %w", node, err)
	}
	t, err := ca.nodeTemplate(node, valid)
	if err != nil {
		return TLSFiles{}, err
	}
	t.DNSNames = []string{string(node)}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else if !hostName.MatchString(h) {
			return TLSFiles{}, fmt.Errorf("issue %s: %q is neither an IP address nor a host name", node, h)
		} else if h != string(node) {
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, t, ca.cert, key.Public(), ca.key)
	if err != nil {
		return TLSFiles{}, fmt.Errorf("issue %s: %w", node, err)
	}
	f := TLSFiles{
		CA:   filepath.Join(ca.dir, CAFile),
		Cert: filepath.Join(dir, string(node)+".pem"),
		Key:  filepath.Join(dir, string(node)+"-key.pem"),
	}
	return f, writePair(f.Cert, f.Key, der, key)
}

// CAName selects the CA's own certificate in Renew.
const CAName = "ca"

// Renew replaces the first certificate in NAME.pem in the CA's directory, keeping its names and
// key. A node certificate is valid for DefaultNodeValidity, but not beyond the CA's expiry. The CA
// certificate (CAName) is valid for DefaultCAValidity; the old and new CA certificates verify the
// same node certificates.
func (ca *CA) Renew(name sup.NodeName) (path string, until time.Time, err error) {
	path, err = filepath.EvalSymlinks(filepath.Join(ca.dir, string(name)+".pem"))
	if err != nil {
		return path, until, fmt.Errorf("renew %s: %w", name, err)
	}
	b, err := pemfile.Read(path)
	if err != nil {
		return path, until, fmt.Errorf("renew %s: %w", name, err)
	}
	old, err := parseCertificates("the certificate", path, b)
	if err != nil {
		return path, until, err
	}
	var t *x509.Certificate
	signer := ca.cert
	if name == CAName {
		if t, err = caTemplate(DefaultCAValidity); err == nil {
			t.RawSubject, t.SubjectKeyId, signer = old[0].RawSubject, old[0].SubjectKeyId, t
		}
	} else if t, err = ca.nodeTemplate(name, DefaultNodeValidity); err == nil {
		t.DNSNames, t.IPAddresses = old[0].DNSNames, old[0].IPAddresses
	}
	if err != nil {
		return path, until, err
	}
	der, err := x509.CreateCertificate(rand.Reader, t, signer, old[0].PublicKey, ca.key)
	if err != nil {
		return path, until, fmt.Errorf("renew %s: %w", name, err)
	}
	if name == CAName {
		if ca.cert, err = x509.ParseCertificate(der); err != nil {
			return path, until, fmt.Errorf("renew %s: %w", name, err)
		}
	}
	return path, t.NotAfter, durable.Replace(path, 0o644, func(w io.Writer) error {
		err := pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: der})
		for _, more := range old[1:] {
			err = errors.Join(err, pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: more.Raw}))
		}
		return err
	})
}

func caTemplate(valid time.Duration) (*x509.Certificate, error) {
	t, err := template("supnode cluster CA", valid)
	if err != nil {
		return nil, err
	}
	t.IsCA, t.BasicConstraintsValid, t.MaxPathLenZero = true, true, true
	t.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return t, nil
}

// nodeTemplate describes a certificate for servers and clients. It does not outlive the CA.
func (ca *CA) nodeTemplate(node sup.NodeName, valid time.Duration) (*x509.Certificate, error) {
	t, err := template(string(node), valid)
	if err != nil {
		return nil, err
	}
	if t.NotAfter.After(ca.cert.NotAfter) {
		t.NotAfter = ca.cert.NotAfter
	}
	t.BasicConstraintsValid, t.KeyUsage = true, x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	return t, nil
}

func template(name string, valid time.Duration) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("generate serial number: %w", err)
	}
	now := time.Now()
	return &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: name},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(valid)}, nil
}

// writePair writes a certificate (0644) and its key (0600), neither of which may exist.
func writePair(certPath, keyPath string, der []byte, key *ecdsa.PrivateKey) error {
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("encode the key %s: %w", keyPath, err)
	}
	if err := os.MkdirAll(filepath.Dir(certPath), 0o755); err != nil {
		return err
	}
	if err := writeNew(keyPath, 0o600, &pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}); err != nil {
		return err
	}
	if err := writeNew(certPath, 0o644, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
		return errors.Join(err, os.Remove(keyPath))
	}
	return nil
}

func writeNew(path string, mode fs.FileMode, blocks ...*pem.Block) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists: move it or choose another directory", path)
	}
	if err != nil {
		return err
	}
	for _, b := range blocks {
		err = errors.Join(err, pem.Encode(f, b))
	}
	if err = errors.Join(err, f.Close(), durable.Sync(path)); err != nil {
		return errors.Join(err, os.Remove(path)) // a partial file would block the next attempt
	}
	return nil
}
