package provision

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/cli/internal/provision/certfile"
	"github.com/supnode/supnode/cli/internal/provision/rotation"
	"github.com/supnode/supnode/internal/textutil/pemfile"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// certificatePaths returns the places of a node's certificate in the directory. tls renew changes the second, which
// is a link to the first unless tls init has written it, or the directory was copied without its links.
func (p *Plan) certificatePaths(name sup.NodeName) []string {
	return []string{p.path(string(name), certificateFile(name)), p.path(certificateFile(name))}
}

// latestCertificate returns the directory's certificate of a node that expires last, or nil.
func (p *Plan) latestCertificate(name sup.NodeName) (latest *x509.Certificate) {
	for _, path := range p.certificatePaths(name) {
		text, _ := os.ReadFile(path) // either may be missing
		if c := p.Issued(text); c != nil && (latest == nil || c.NotAfter.After(latest.NotAfter)) {
			latest = c
		}
	}
	return latest
}

// writeRenewals signs the certificates of a decision, and updates the directory's copies of them.
func (p *Plan) writeRenewals() error {
	if !p.caUntil.IsZero() {
		ca, err := p.extend(nil, p.caUntil)
		if err == nil {
			err = certfile.Update(p.path(rpc.CAFile), ca)
		}
		if err != nil {
			return fmt.Errorf("renew the CA: %w", err)
		}
	}
	p.renewed = map[sup.NodeName]*x509.Certificate{}
	for _, c := range p.changes {
		if err := p.writeRenewal(c.Name, c.Renewal); err != nil {
			return fmt.Errorf("renew the certificate of %s: %w", c.Name, err)
		}
	}
	return nil
}

func (p *Plan) writeRenewal(name sup.NodeName, r Renewal) error {
	if ca := p.currentCA(); r.CA && ca != nil {
		if err := certfile.Update(p.path(string(name), rpc.CAFile), ca); err != nil {
			return err
		}
	}
	if r.until.IsZero() {
		return nil
	}
	renewed, err := p.extend(r.certificate, r.until)
	if err != nil {
		return err
	}
	p.renewed[name] = renewed
	for _, path := range p.certificatePaths(name) {
		if err := certfile.Update(path, renewed); err != nil {
			return err
		}
	}
	return nil
}

// extend signs a node's certificate again, or the CA's own if old is nil. Only its end and its serial number change.
func (p *Plan) extend(old *x509.Certificate, until time.Time) (*x509.Certificate, error) {
	ca, err := pemfile.LoadKeyPair(p.path(rpc.CAFile), p.path(rpc.CAKeyFile))
	if err != nil {
		return nil, err
	}
	template := *cmp.Or(old, ca.Leaf)
	template.NotAfter = until
	return certfile.SignAgain(template, ca)
}

// moveBeginning makes the certificate in a node's directory begin no later than a given time.
func (p *Plan) moveBeginning(name sup.NodeName, latest time.Time) error {
	path := p.path(string(name), certificateFile(name))
	issued, err := pemfile.LoadKeyPair(path, p.path(string(name), keyFile(name)))
	if err != nil || !issued.Leaf.NotBefore.After(latest) {
		return err
	}
	ca, err := pemfile.LoadKeyPair(p.path(rpc.CAFile), p.path(rpc.CAKeyFile))
	if err != nil {
		return err
	}
	template := *issued.Leaf
	template.NotBefore = latest
	moved, err := certfile.SignAgain(template, ca)
	if err != nil {
		return err
	}
	return certfile.Write(path, certfile.Encode(moved))
}

// currentCA returns the certificate of the CA whose key belongs in the directory, or nil.
func (p *Plan) currentCA() *x509.Certificate {
	return cmp.Or(certfile.Read(p.path(rpc.CAFile))...)
}

// WithCurrentCA returns the PEM text of a context with the directory's CA certificate in place of its earlier
// versions, unless that certificate is not valid on this machine.
func (p *Plan) WithCurrentCA(text string) string {
	if ca := p.currentCA(); ca != nil && certfile.IsValid(ca, time.Now()) {
		return string(certfile.WithRenewed([]byte(text), ca))
	}
	return text
}

// renewedFiles returns the host's own files with the certificates of a change's renewal, by name.
func (p *Plan) renewedFiles(c Change) map[string][]byte {
	files, r := map[string][]byte{}, c.Renewal
	if ca := p.currentCA(); r.CA && ca != nil {
		files[rpc.CAFile] = certfile.WithRenewed(r.caFile, ca)
	}
	if next := cmp.Or(r.copied, p.renewed[c.Name]); next != nil {
		files[certificateFile(c.Name)] = certfile.Replace(r.certificateFile, next, r.certificate.Equal)
	}
	return files
}

// CheckNotReplaced returns an error if there is evidence that the CA in dir has been replaced.
func CheckNotReplaced(dir string, saved map[string]rotation.Connection) error {
	var servers []server
	_ = readYAML(filepath.Join(dir, serversFile), &servers) // a directory from tls init has none
	return rotation.Check(dir, ConfigFile, adminURLs(servers), saved)
}
