package provision

import (
	"fmt"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// dataDir is node.data_dir of a node on a host of its own.
const dataDir = "/var/lib/supnode"

// volumesDir is exec.volumes of a node that runs in its directory.
const volumesDir = "volumes"

// AdminSocket is the admin.socket of a host that init has set up.
const AdminSocket = "/run/supnode/admin.sock"

// defaultACME is routes.acme of a server.
const defaultACME = `{directory: "https://acme-v02.api.letsencrypt.org/directory"}`

// On a server with less memory than smallServer, a full event history of the default size takes a large
// part of it, so the hosts of its cluster get smallHistory.
const (
	smallServer           = 2 << 30
	smallHistory sup.Size = 8 << 20
)

// sharedSettings are the choices that added hosts take over from the first ones.
type sharedSettings struct {
	containers   bool
	smallHistory bool
}

// formatServers returns the lines of a YAML list.
func formatServers(servers []server, indent string) (list string) {
	for _, s := range servers {
		list += fmt.Sprintf("%s- {name: %q, addr: %q}\n", indent, s.Name, s.Addr)
	}
	return list
}

// nodeConfig returns the config file of a node.
func nodeConfig(n Node, servers []server, shared sharedSettings) []byte {
	data, uploads, volumes, listen := dataDir, "/var/cache/supnode", "/var/lib/supnode-volumes", n.listenAddress()
	if n.InPlace {
		data, uploads, volumes = "./data", "./uploads", "./"+volumesDir
	}
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("# Written by supnode init. Paths are relative to this file.")
	line("# Reference: /usr/share/doc/supnode/reference/config.md")
	line("\nnode:\n  name: %q\n  data_dir: %s", n.Name, data)
	line("\ncluster:\n  servers:")
	b.WriteString(formatServers(servers, "    "))
	if shared.smallHistory {
		line("  event_history: %s  # saves memory on small servers; see docs/operating/sizing.md", smallHistory)
	}
	line("\nrpc:\n  listen: %q\n  advertise: %q", hostPort(listen, n.Port), n.NodeAddr())
	line("  tls: {ca: ca.pem, cert: %[1]s.pem, key: %[1]s-key.pem}", n.Name)
	line("  agents: viewer  # an agent's certificate alone cannot change the cluster")
	line("\nadmin:\n  listen: %q", hostPort(listen, n.AdminPort()))
	line("  tls: {cert: %[1]s.pem, key: %[1]s-key.pem}\n  tokens_file: %s", n.Name, tokensFile)
	if !n.InPlace {
		line("  socket: %s  # root's commands on this host use it", AdminSocket)
	}
	line("\nexec:  # whoever has an operator or admin token can run any program here")
	line("  enabled: true\n  allow: [\"/**\"]\n  uploads: %s", uploads)
	line("  volumes: %s  # the data of named volumes; the directory must exist", volumes)
	if shared.containers && !n.InPlace {
		line("  users: [auto, nobody]  # commands without an image run under the account of their app, and never as root")
	}
	if shared.containers {
		line("  containers: {images: [\"**\"]}  # any image; see docs/guides/containers.md")
	} else {
		line("  # containers: {images: [\"docker.io/library/*\"]}  # needs root and Podman; see docs/guides/containers.md")
	}
	line("\npublish:\n  allow: [0.0.0.0, \"::\"]  # manifests may open ports to the network")
	line("\nroutes:  # used while a manifest has a route; see docs/guides/https.md\n  http: \":80\"\n  https: \":443\"")
	if n.Server {
		line("  # Asking Let's Encrypt for a certificate accepts its terms of service.")
		line("  acme: %s", defaultACME)
		line("\nsecrets:\n  key_file: %s", secretsFile)
	}
	return []byte(b.String())
}
