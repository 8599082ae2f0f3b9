package ports

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/node/internal/traffic/certs"
)

// acmeInterval is how often a new leader checks whether any host needs a certificate.
const acmeInterval = time.Second

// ACMEConfig says where the leader obtains certificates.
type ACMEConfig struct {
	Directory, Email string
	// Roots reads the authorities of the directory's own certificate. It returns nil for the system's.
	Roots func() (*x509.CertPool, error)
}

// issueCertificates runs on the leader until ctx is done.
func (r *Router) issueCertificates(ctx context.Context, server service.Server) {
	store := certificateStore{r, server}
	// The state must include all that the previous leader has recorded.
	for caughtUp := false; !caughtUp; {
		if !poll.Sleep(ctx, acmeInterval) {
			return
		}
		caughtUp = len(store.Hosts()) > 0 && server.CatchUp(ctx) == nil
	}
	config := r.config.ACME
	roots, _ := config.Roots() // if the file has since become unreadable, each attempt reports an unknown authority
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	(&certs.Issuer{Store: store, Directory: config.Directory, Email: config.Email, Client: &http.Client{Transport: transport},
		AwaitNodes: r.AwaitChallenge, Log: r.log.Named("acme")}).Run(ctx)
}

// certificateStore implements certs.Store with secrets, which are encrypted and backed up.
type certificateStore struct {
	routes *Router
	server service.Server
}

func acmeSecret(host string) string {
	if host == certs.Account {
		return fsm.ACMEAccount
	}
	return fsm.ACMEPrefix + host
}

func (s certificateStore) Hosts() map[string]certs.Entry {
	hosts := map[string]certs.Entry{}
	s.server.View(func(state *fsm.State) {
		for x := range state.Secrets() {
			if host, ok := fsm.ACMEHost(x.Name); ok {
				hosts[host] = certs.Entry{Version: x.UpdatedAt}
			}
		}
	})
	for _, host := range s.routes.ACMEHosts() {
		hosts[host] = certs.Entry{Routed: true, Version: hosts[host].Version}
	}
	return hosts
}

func (s certificateStore) Get(host string) ([]byte, error) {
	var stored *fsm.Secret
	s.server.View(func(state *fsm.State) { stored = state.Secret(acmeSecret(host)) })
	if stored == nil {
		return nil, nil
	}
	return s.routes.keys.Value(stored)
}

func (s certificateStore) Put(ctx context.Context, host string, value []byte) error {
	return s.commit(ctx, fsm.Command{PutSecret: &fsm.PutSecret{Name: acmeSecret(host), Value: value}})
}

func (s certificateStore) Delete(ctx context.Context, host string) error {
	return s.commit(ctx, fsm.Command{DeleteSecret: &fsm.DeleteSecret{Name: acmeSecret(host)}})
}

// commit is not forwarded, so a former leader cannot overwrite the work of its successor.
func (s certificateStore) commit(ctx context.Context, cmd fsm.Command) (err error) {
	if cmd.Request, err = request.Identify(cmd, ""); err != nil {
		return err
	}
	cmd.Request.By = "acme"
	_, err = s.server.Execute(ctx, request.Envelope{Command: cmd})
	return err
}
