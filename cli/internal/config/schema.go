package config

import sup "github.com/supnode/supnode/supervisor"

// schema mirrors the config file. docs/reference/config.md is generated from the default and doc tags.
type schema struct {
	Node        nodeBlock    `yaml:"node" doc:"This node's identity and storage."`
	Cluster     clusterBlock `yaml:"cluster" doc:"Cluster settings. Use the same values on every node."`
	RPC         rpcBlock     `yaml:"rpc" doc:"The node port, which carries Raft and other traffic between nodes."`
	Admin       adminBlock   `yaml:"admin" doc:"The HTTP API, dashboard and metrics."`
	Exec        execBlock    `yaml:"exec" doc:"Running commands as children."`
	Secrets     secretsBlock `yaml:"secrets" doc:"Encryption of secrets on the servers."`
	Publish     publishBlock `yaml:"publish" doc:"Ports that manifests publish on this node."`
	Routes      routesBlock  `yaml:"routes" doc:"HTTP and HTTPS for the routes in manifests."`
	Log         logBlock     `yaml:"log" doc:"The node's own log, written to stderr."`
	Supervisors []sup.Spec   `yaml:"supervisors" doc:"Manifests to create once in the cluster's lifetime; a stopped supervisor is not recreated. Apply later edits with supnode apply --config."`
}

type nodeBlock struct {
	Name            string            `yaml:"name" doc:"Unique, stable name: 1 to 63 characters from a-z, 0-9 and -."`
	DataDir         string            `yaml:"data_dir" doc:"Data directory. It is created with mode 0700 and locked while the node runs. Other users must not have both write and execute permission on an existing directory. Its group may have both only if, after resolving links, a directory above it on the same mount belongs to the node's user and has mode 0700."`
	Tags            map[string]string `yaml:"tags" doc:"TAG: VALUE pairs for selectors and placement constraints."`
	Capacity        capacityBlock     `yaml:"capacity" doc:"Resources that commands can reserve on this node."`
	ShutdownTimeout duration          `yaml:"shutdown_timeout" doc:"Time allowed for moving or stopping the children after SIGTERM. Without it, they get 30s plus their own timeouts, at most 15m in all. A value of 30s or more is extended up to 90s for children with a named volume."`
}

type capacityBlock struct {
	Memory sup.Size `yaml:"memory" doc:"Memory that commands can reserve in total. Default: that of the host, or the limit of the node's cgroup."`
}

type clusterBlock struct {
	Servers           []serverEntry `yaml:"servers" doc:"The 1, 3 or 5 initial Raft voters. Nodes also use this list to find the cluster after supnode servers has changed the voters. Unlisted nodes are agents."`
	HeartbeatInterval duration      `yaml:"heartbeat_interval" default:"500ms" doc:"How often a node renews its lease: at least 10ms, and lease_ttl must exceed both 4 times this plus 300ms and 4.5 times this plus 150ms. Change it with supnode cluster set."`
	LeaseTTL          duration      `yaml:"lease_ttl" default:"3s" doc:"How long a node runs its children without renewing its lease: 500ms to 1m. Raft timeouts and the failover delay are derived from it. Change it with supnode cluster set."`
	FastFailover      string        `yaml:"fast_failover" default:"loopback" doc:"When a refused connection proves that a node is dead: loopback (only on the leader's own host), refused (always; unsafe behind NAT or a firewall that rejects connections) or off. Change it with supnode cluster set."`
	EventHistory      sup.Size      `yaml:"event_history" default:"64MiB" doc:"Size of the retained event history: at least 64KiB. Change it with supnode cluster set."`
}

type serverEntry struct {
	Name string `yaml:"name" doc:"The server's node.name."`
	Addr string `yaml:"addr" doc:"HOST:PORT that other nodes dial."`
}

type rpcBlock struct {
	Listen    string      `yaml:"listen" doc:"HOST:PORT to listen on. Defaults to this node's addr in cluster.servers."`
	Advertise string      `yaml:"advertise" doc:"HOST:PORT that other nodes dial. Defaults to the addr in cluster.servers, or to rpc.listen on an agent."`
	TLS       *rpcTLSPart `yaml:"tls" doc:"Mutual TLS, required for non-loopback addresses. Create the files with supnode tls init."`
	Insecure  bool        `yaml:"insecure" default:"false" doc:"Without TLS, allow non-loopback addresses, and nodes or tunnels that run as other users. Anyone who reaches the port then controls the cluster; logs a warning at startup."`
	Agents    string      `yaml:"agents" default:"viewer" doc:"If the cluster has tokens, the role of requests that programs on agents make without a client token: operator or viewer. See docs/operating/security.md."`
}

type rpcTLSPart struct {
	CA   string `yaml:"ca" doc:"PEM file of the CA that signed all node certificates."`
	Cert string `yaml:"cert" doc:"PEM file of this node's certificate, issued for node.name."`
	Key  string `yaml:"key" doc:"PEM file of the private key."`
}

type adminBlock struct {
	Listen     string        `yaml:"listen" default:"127.0.0.1:8101" doc:"HOST:PORT, or off to use only the socket. Without tokens_file it must be a loopback address, and admits only root and the node's user."`
	Socket     string        `yaml:"socket" doc:"Path of a Unix socket that grants full access without a token. Connect with --addr unix:PATH."`
	SocketMode string        `yaml:"socket_mode" doc:"Socket permissions as a string; the default is \"0600\". Use \"0660\" in a setgid directory to admit that directory's group."`
	Insecure   bool          `yaml:"insecure" default:"false" doc:"Without tokens, allow non-loopback addresses, other users and proxies. Anyone who reaches the port then controls the cluster; logs a warning at startup."`
	TLS        *adminTLSPart `yaml:"tls" doc:"Serve HTTPS."`
	TokensFile string        `yaml:"tokens_file" doc:"File of bearer tokens and their roles: viewer, operator or admin. Create tokens with supnode token new."`
}

type adminTLSPart struct {
	Cert string `yaml:"cert" doc:"PEM file of the certificate."`
	Key  string `yaml:"key" doc:"PEM file of the private key."`
}

type publishBlock struct {
	Allow []string `yaml:"allow" doc:"IP addresses and CIDR prefixes, besides 127.0.0.1, on which published ports may listen, such as 0.0.0.0."`
}

type execBlock struct {
	Enabled   bool     `yaml:"enabled" default:"false" doc:"Allow commands. They run under the account of their app, as supnode's user, or as one of exec.users."`
	Isolation string   `yaml:"isolation" default:"group" doc:"With group, each command gets a process group. With pid_namespace (requires root), the kernel also kills all commands if their guardian dies."`
	Allow     []string `yaml:"allow" doc:"Globs that a command's resolved absolute path must match: * within a path element, ** across elements. An empty list allows nothing."`
	Users     []string `yaml:"users" doc:"Names or IDs of the users that commands may run as; the first is the default. Requires root. A first entry auto, like an empty list, selects the app's own account on a host that has such accounts. Elsewhere it is skipped, and an empty list selects supnode's user."`
	DenyEnv   []string `yaml:"deny_env" doc:"Globs of variables that children may not set in env or env_file, such as BASH_ENV and LD_*, which can make an allowed command run other code."`
	Logs      logsPart `yaml:"logs" doc:"Command output, stored in DATA_DIR/logs/SUP/CHILD.log."`
	Cgroup    string   `yaml:"cgroup" default:"auto" doc:"Parent cgroup for commands with limits or named volumes: auto (supnode's own cgroup v2, if delegated), off, or a directory. See docs/guides/exec.md."`
	Uploads   string   `yaml:"uploads" doc:"Directory for unpacked bundles. Local users can read bundles, unless apps have accounts and no command runs a bundle as root. If it is set, operators can run any code on this node, whatever exec.allow says. See docs/guides/exec.md."`
	Volumes   string   `yaml:"volumes" doc:"Directory for named volumes, outside node.data_dir. The node never creates it, so that an unmounted disk is noticed. See docs/guides/volumes.md."`

	InheritEnv []string `yaml:"inherit_env" doc:"Globs of the node's variables that a command of another user inherits, besides PATH, the locale, TZ and proxy settings."`

	MemoryReserve string `yaml:"memory_reserve" default:"48MiB" doc:"Memory that commands must leave to the node, or off. Requires a cgroup. See docs/operating/sizing.md."`

	DisableConsole bool `yaml:"disable_console" default:"false" doc:"Refuse supnode exec in the commands of this node. See docs/guides/console.md."`

	Containers containersPart `yaml:"containers" doc:"Containers, which need Podman and root. See docs/guides/containers.md."`
}

type containersPart struct {
	Images  []string `yaml:"images" doc:"Globs that an image's registry and path must match, such as docker.io/library/*. The name uploaded stands for uploaded archives. An empty list allows no containers."`
	Volumes []string `yaml:"volumes" doc:"Globs that a host path must match, once resolved, to be mounted. Read-only mounts of /etc/localtime and /etc/timezone need no entry."`
}

type logsPart struct {
	MaxSize  sup.Size `yaml:"max_size" default:"10MiB" doc:"Size at which a log is rotated: 64KiB to 1TiB."`
	MaxFiles int      `yaml:"max_files" default:"3" doc:"Log files kept per child, including the current one: 1 to 1000."`
	MaxAge   duration `yaml:"max_age" default:"720h" doc:"Delete the log of a command that no longer runs on this node after this long without output: at least 1m."`
	MaxTotal sup.Size `yaml:"max_total" doc:"Total log size above which the oldest inactive logs are deleted. Defaults to a tenth of the disk."`
}

type logBlock struct {
	Level  string `yaml:"level" default:"info" doc:"One of trace, debug, info, warn or error."`
	Format string `yaml:"format" default:"text" doc:"Either text or json."`
}
