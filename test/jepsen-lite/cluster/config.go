package cluster

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"text/template"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proxy"
)

// Config configures a cluster.
type Config struct {
	Binary          string // the supnode to run
	Dir             string // an empty directory for the cluster's files
	Nodes           int
	Spare           int // extra nodes that Join can start
	Servers         int // how many of them the config files list as servers; 0 = all
	Timing          history.Timing
	FastFailover    string        // loopback | refused | off
	Proxied         bool          // the nodes reach each other through link proxies only
	Disks           bool          // each data directory is on a disk that can stall; see CheckDisks
	Keeper          bool          // nodes that start from now on run under a keeper, as in the packaged unit
	Allow           []string      // programs that children may run
	Uploads         bool          // children may run from bundles
	Volumes         bool          // children may have named volumes
	Secrets         bool          // the nodes share a key for secrets
	Settings        string        // YAML that is merged into every config file; see Configure
	ShutdownTimeout time.Duration // of a graceful leave; 0 = 5 s
	LogLevel        string        // of the nodes; empty = info
	Log             func(format string, args ...any)
	OnExit          func(*ExitError) // called on another goroutine when a node exits by itself; see Node.ExpectExit
}

var file = template.Must(template.New("config").Parse(`node:
  name: {{.Name}}
  data_dir: {{.Data}}
  shutdown_timeout: {{.Shutdown}}
cluster:
  servers:
{{- range .Servers}}
    - {name: {{.Name}}, addr: "{{.Addr}}"}
{{- end}}
  heartbeat_interval: {{.H}}
  lease_ttl: {{.TTL}}
  fast_failover: {{.FastFailover}}
rpc:
  listen: {{.RPC}}
  advertise: {{.Advertise}}
admin:
  listen: {{.Admin}}
exec:
  enabled: true
  allow: [{{range $i, $p := .Allow}}{{if $i}}, {{end}}"{{$p}}"{{end}}]
{{- if .Uploads}}
  uploads: {{.Data}}/uploads
{{- end}}
{{- if .Volumes}}
  volumes: {{.Volumes}}
{{- end}}
{{- if .Key}}
secrets: {key_file: {{.Key}}}
{{- end}}
log: {level: {{.Level}}}
`))

type server struct{ Name, Addr string }

// Volumes returns the node's exec.volumes.
func (n *Node) Volumes() string { return filepath.Join(n.cluster.Dir, "volumes-"+n.Name) }

// write writes the node's config file. With proxies, the node dials peers through its own links and
// advertises its shared link.
func (n *Node) write() error {
	c, advertise := n.cluster.Config, n.RPC
	var servers []server
	for _, name := range n.cluster.listed {
		peer := n.cluster.Node(name)
		addr := peer.RPC
		switch {
		case n.cluster.Net == nil:
		case peer == n:
			addr = n.cluster.Net.Addr(proxy.Anyone, n.Name)
			advertise = addr
		default:
			addr = n.cluster.Net.Addr(n.Name, peer.Name)
		}
		servers = append(servers, server{peer.Name, addr})
	}
	keyFile := ""
	if c.Secrets {
		keyFile = n.File + ".key"
		if err := os.WriteFile(keyFile, base64.StdEncoding.AppendEncode(nil, make([]byte, 32)), 0o600); err != nil {
			return err
		}
	}
	volumes := ""
	if c.Volumes {
		volumes = n.Volumes()
		if err := os.MkdirAll(volumes, 0o711); err != nil {
			return err
		}
	}
	var b bytes.Buffer
	err := file.Execute(&b, map[string]any{
		"Name": n.Name, "Data": n.Data, "Shutdown": c.ShutdownTimeout, "Servers": servers, "H": c.Timing.H, "TTL": c.Timing.TTL,
		"FastFailover": c.FastFailover, "RPC": n.RPC, "Advertise": advertise, "Admin": n.Admin, "Allow": c.Allow, "Level": c.LogLevel,
		"Uploads": c.Uploads, "Key": keyFile, "Volumes": volumes,
	})
	if err != nil {
		return err
	}
	text := b.String()
	for _, settings := range append([]string{c.Settings}, n.settings...) {
		if text, err = merge(text, settings); err != nil {
			return err
		}
	}
	return os.WriteFile(n.File, []byte(text), 0o600)
}
