package config

import (
	"os"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/node"
)

// DefaultAdmin is the default of admin.listen.
const DefaultAdmin = "127.0.0.1:8101"

// Config is a validated config file with defaults filled in.
type Config struct {
	Node  node.Config // without Logger
	Admin Admin
	Log   Log
	// Warnings describe valid but unsafe settings. They are logged at every start.
	Warnings []string
}

// Admin configures the HTTP API.
type Admin struct {
	Listen     string // empty: no TCP
	Socket     string // path of a Unix socket; empty: none
	Mode       os.FileMode
	TLS        *TLS // nil: plain HTTP
	TokensFile string
	Tokens     []admin.Token // if empty, root and the node's user have full access
	Insecure   bool          // so has everyone else
}

// TLS names a certificate and key in PEM files.
type TLS struct{ Cert, Key string }

// Log configures logging.
type Log struct {
	Level string // trace | debug | info | warn | error
	JSON  bool
}

// URL returns the base URL of the HTTP API.
func (a Admin) URL() string {
	if a.Listen == "" {
		return "unix:" + a.Socket
	}
	if a.TLS != nil {
		return "https://" + a.Listen
	}
	return "http://" + a.Listen
}
