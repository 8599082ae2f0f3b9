package ports

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/certs"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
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
		if !poll.Next(ctx, acmeInterval) {
			return
		}
		caughtUp = len(store.Hosts()) > 0 && server.CatchUp(ctx) == nil
	}
	config := r.config.ACME
	roots, _ := config.Roots() // if the file has since become unreadable, each attempt reports an unknown authority
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	issuer := &certs.Issuer{Store: store, Directory: config.Directory, Email: config.Email, Client: &http.Client{Transport: transport},
		AwaitNodes: r.AwaitChallenge, Log: r.log.Named("acme"), Agreed: func(ctx context.Context) bool {
			differing, majority := r.compareAuthorities(ctx, server)
			return len(differing) == 0 && majority
		}}
	r.issuer.Store(&runningIssuer{issuer, ctx})
	defer r.issuer.Store(nil)
	issuer.Run(ctx)
}

// runningIssuer is the Issuer of the current leadership.
type runningIssuer struct {
	*certs.Issuer
	leading context.Context
}

// compareAuthorities returns the other servers that name another authority than this one does, and
// reports whether a majority names the same.
func (r *Router) compareAuthorities(ctx context.Context, server service.Server) (differing []sup.NodeName, majority bool) {
	ctx, cancel := context.WithTimeout(ctx, r.peers.Port.Timeout(portsTimeout))
	defer cancel()
	others, same := server.OtherVoters(), 1
	for i, directory := range peers.FanOut(others, func(s peers.Server) *string {
		var status routeStatus
		_ = r.peers.Port.Call(ctx, s.Addr, s.Name, methodRoutes, "", &status) // a silent server has no say
		return status.Directory
	}) {
		if directory != nil && *directory == r.config.ACME.Directory {
			same++
		} else if directory != nil {
			differing = append(differing, others[i].Name)
		}
	}
	return differing, 2*same > len(others)+1
}

// differingAuthorities finds the servers whose authority is not the leader's.
func (r *Router) differingAuthorities(ctx context.Context) (found []service.Problem) {
	server := r.host.Server()
	if server == nil || !server.IsLeader() || len(r.ACMEHosts()) == 0 {
		return nil
	}
	differing, _ := r.compareAuthorities(ctx, server)
	for _, name := range differing {
		found = append(found, service.Problem{Node: name, Detail: fmt.Sprintf("routes.acme.directory differs from that of the leader %s; "+
			"each host keeps its certificate authority until all servers name the same", r.peers.Name)})
	}
	return found
}

// Renew has the leader order a certificate for a host now, and returns its expiry.
func (r *Router) Renew(ctx context.Context, host string) (time.Time, error) {
	expires, err := r.renew.Call(ctx, strings.ToLower(host))
	return time.Unix(expires, 0).UTC(), err
}

// renewAtLeader returns the expiry in Unix seconds. Errors other than problems make the caller retry.
func (r *Router) renewAtLeader(ctx context.Context, _ service.Server, host string) (int64, error) {
	if !slices.Contains(r.ACMEHosts(), host) {
		return 0, &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf(
			"no route has the host %.260q with tls: acme; to replace your own certificate, put its secret again", host)}
	}
	issuer := r.issuer.Load()
	if issuer == nil {
		return 0, r.host.Router.NotLeader() // it is still catching up
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(issuer.leading, cancel)()
	expires, err := issuer.Renew(ctx, host)
	if err != nil && issuer.leading.Err() == nil && ctx.Err() == nil {
		err = &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf("cannot renew the certificate of %s: %s", host, err)}
	}
	return expires.Unix(), err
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

func (s certificateStore) Get(host string) ([]byte, error) { return s.read(acmeSecret(host)) }

func (s certificateStore) read(name string) ([]byte, error) {
	var stored *fsm.Secret
	s.server.View(func(state *fsm.State) { stored = state.Secret(name) })
	if stored == nil {
		return nil, nil
	}
	return s.routes.keys.Value(stored)
}

func (s certificateStore) Former(host string) []byte {
	r := s.routes
	r.mu.Lock()
	name, served := r.ownSecrets[host], r.serving[host].PEM
	r.mu.Unlock()
	if name == "" {
		return nil
	}
	if value, err := s.read(name); err == nil && value != nil {
		return value
	}
	return served // the secret was deleted right after the apply
}

func (s certificateStore) Put(ctx context.Context, host string, value []byte) error {
	if err := s.commit(ctx, fsm.Command{PutSecret: &fsm.PutSecret{Name: acmeSecret(host), Value: value}}); err != nil {
		return err
	}
	s.routes.mu.Lock()
	defer s.routes.mu.Unlock()
	delete(s.routes.ownSecrets, host)
	return nil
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
