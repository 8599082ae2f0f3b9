package daemon

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/internal/api/httpserver"
	"github.com/supnode/supnode/internal/host/loopback"
	"github.com/supnode/supnode/internal/host/reload"
	"github.com/supnode/supnode/internal/textutil/pemfile"
	"github.com/supnode/supnode/rpc"
)

// Check reports the problems that a node would have with cfg, which was loaded from file.
func Check(file string, cfg *config.Config) (warnings []string, err error) {
	inUse, err := certificates(cfg)
	if err != nil {
		return nil, err
	}
	return slices.Concat(cfg.Warnings, reload.Endings(inUse, time.Now()), adminCertificateWarnings(cfg), nodeUserWarnings(file, cfg),
		listenWarnings(cfg)), nil
}

func listenWarnings(cfg *config.Config) []string {
	port := loopback.Port{Listen: cfg.Node.RPC.Listen, Advertise: cfg.Node.RPC.Advertise}
	for _, s := range cfg.Node.Servers {
		port.Servers = append(port.Servers, s.Addr)
	}
	if warning := port.Warning(context.Background()); warning != "" {
		return []string{warning}
	}
	return nil
}

// adminCertificateWarnings reports a certificate from "tls init NODE" that was given no address.
// Any other name may be the one that clients use, whatever the node listens on.
func adminCertificateWarnings(cfg *config.Config) []string {
	if cfg.Admin.TLS == nil {
		return nil
	}
	pair, err := pemfile.LoadKeyPair(cfg.Admin.TLS.Cert, cfg.Admin.TLS.Key)
	name := string(cfg.Node.Name)
	if err != nil || len(pair.Leaf.IPAddresses) > 0 || slices.ContainsFunc(pair.Leaf.DNSNames, func(n string) bool { return n != name }) {
		return nil
	}
	for _, addr := range []string{cfg.Admin.Listen, cfg.Node.RPC.Advertise} {
		if host, _, _ := net.SplitHostPort(addr); pair.Leaf.VerifyHostname(host) == nil {
			return nil
		}
	}
	return []string{fmt.Sprintf("admin.tls.cert has no address, so clients can verify it only if they connect to the host name %s; "+
		"issue a certificate with supnode tls init %[1]s=ADDRESS", name)}
}

// certificates loads the node's certificates, failing as its start would.
func certificates(cfg *config.Config) (all []reload.Certificate, err error) {
	if f := cfg.Node.RPC.TLS; f != nil {
		all, err = rpc.ReadCertificates(rpc.TLSFiles(*f), cfg.Node.Name)
		if err != nil {
			return nil, err
		}
	}
	if f := cfg.Admin.TLS; f != nil {
		served, err := httpserver.ReadCertificates(f.Cert, f.Key)
		if err != nil {
			return nil, err
		}
		all = append(all, served...)
	}
	return all, nil
}
