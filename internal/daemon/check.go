package daemon

import (
	"slices"
	"time"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli/config"
	"github.com/supnode/supnode/internal/reload"
	"github.com/supnode/supnode/rpc"
)

// Check reports the problems that a node would have with cfg, which was loaded from file.
func Check(file string, cfg *config.Config) (warnings []string, err error) {
	inUse, err := certificates(cfg)
	if err != nil {
		return nil, err
	}
	return slices.Concat(cfg.Warnings, reload.Endings(inUse, time.Now()), nodeUserWarnings(file, cfg)), nil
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
		served, err := admin.ReadCertificates(f.Cert, f.Key)
		if err != nil {
			return nil, err
		}
		all = append(all, served...)
	}
	return all, nil
}
