package config

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/host/fileperm"
	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/internal/textutil/pemfile"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

func (l *loader) node() {
	in, n := l.in.Node, &l.out.Node
	if in.Name == "" {
		l.missingf("node.name", "node.name is missing: set a unique name, such as n1")
	}
	if in.DataDir == "" {
		l.missingf("node.data_dir",
			"node.data_dir is missing: set a directory used only by this node, such as ./data/%s",
			cmp.Or(in.Name, "n1"))
	}
	if n := sup.NodeName(in.Name); in.Name != "" && !n.Valid() {
		l.badName("node.name", n)
	}
	n.Name, n.DataDir, n.Tags = sup.NodeName(in.Name), l.abs("node.data_dir", in.DataDir), in.Tags
	n.ShutdownTimeout, n.Capacity.Memory = time.Duration(in.ShutdownTimeout), in.Capacity.Memory
	for _, k := range slices.Sorted(maps.Keys(in.Tags)) {
		if why := sup.BadTag(k, in.Tags[k]); why != "" {
			l.errorf("node.tags."+k, "%s", why)
		}
	}
}

func (l *loader) badName(field string, n sup.NodeName) {
	l.errorf(field, "%s: %s", field, n.Wrong())
}

func (l *loader) cluster() {
	in, n := l.in.Cluster, &l.out.Node
	for i, s := range in.Servers {
		at := fmt.Sprintf("cluster.servers[%d]", i)
		switch {
		case s.Name == "":
			l.missingf(at, "this server has no name; expected {name: n%d, addr: HOST:PORT}", i+1)
		case s.Addr == "":
			l.missingf(at, "server %s has no addr; expected {name: %s, addr: HOST:PORT}", s.Name, s.Name)
		default:
			if n := sup.NodeName(s.Name); !n.Valid() {
				l.badName(at+".name", n)
			}
			if wrong := checkAddr(s.Addr, false); wrong != "" {
				l.errorf(at+".addr", "addr %s", wrong)
			}
		}
		n.Servers = append(n.Servers, node.Server{Name: sup.NodeName(s.Name), Addr: s.Addr})
	}
	n.HeartbeatInterval, n.LeaseTTL = time.Duration(in.HeartbeatInterval), time.Duration(in.LeaseTTL)
	n.FastFailover, n.EventHistory = in.FastFailover, int64(in.EventHistory)
	l.notZero("cluster.event_history", n.EventHistory, "at least 64KiB")
}

// rpc determines the node port's listen address. Other nodes dial a server at its address in
// cluster.servers.
func (l *loader) rpc() {
	in, out := l.in.RPC, &l.out.Node.RPC
	for _, a := range [][2]string{{"rpc.listen", in.Listen}, {"rpc.advertise", in.Advertise}} {
		field, addr := a[0], a[1]
		if addr == "" {
			continue
		}
		if wrong := checkAddr(addr, field == "rpc.listen"); wrong != "" {
			l.errorf(field, "%s %s", field, wrong)
		}
	}
	unclear := func() bool {
		return slices.ContainsFunc([]string{"node.name", "cluster.servers", "rpc.listen", "rpc.advertise"}, l.within)
	}
	if !unclear() {
		l.listens()
	}
	if unclear() { // avoid follow-on errors about an unknown address
		l.wrong["rpc.listen"], l.wrong["rpc.advertise"] = true, true
	}
	out.Insecure = in.Insecure
	if out.Agents = sup.Role(cmp.Or(in.Agents, string(sup.RoleViewer))); out.Agents != sup.RoleOperator && out.Agents != sup.RoleViewer {
		l.errorf("rpc.agents", "invalid role %q: expected operator or viewer", in.Agents)
	}
	switch {
	case in.TLS != nil:
		out.TLS = &node.TLSFiles{
			CA: l.abs("rpc.tls.ca", in.TLS.CA), Cert: l.abs("rpc.tls.cert", in.TLS.Cert),
			Key: l.abs("rpc.tls.key", in.TLS.Key),
		}
		l.rpcTLS(in.TLS, out.TLS)
	case in.Insecure:
		l.warn("rpc.insecure: anyone who can reach %s can control this cluster and run any allowed command", out.Listen)
	default:
		for i, s := range l.out.Node.Servers {
			if !textutil.IsLoopback(s.Addr) {
				l.errorf(fmt.Sprintf("cluster.servers[%d].addr", i),
					"%s is not a loopback address: set rpc.tls {ca, cert, key}, or rpc.insecure: true on an isolated test network", s.Addr)
			}
		}
	}
}

// listens checks rpc.listen and rpc.advertise against the address that peers dial.
func (l *loader) listens() {
	in, out, name := l.in.RPC, &l.out.Node.RPC, l.out.Node.Name
	own := ""
	for _, s := range l.out.Node.Servers {
		if s.Name == name {
			own = s.Addr
		}
	}
	switch {
	case own == "" && in.Listen == "":
		l.missingf("rpc.listen", "rpc.listen is missing: %s is not in cluster.servers, so it needs a HOST:PORT to listen on", name)
	case own == "":
		out.Listen, out.Advertise = in.Listen, cmp.Or(in.Advertise, in.Listen)
		if wildcard(out.Advertise) {
			l.errorf("rpc.listen", "other nodes cannot dial rpc.listen %s: set rpc.advertise to a reachable HOST:PORT", in.Listen)
		}
	case in.Advertise != "" && in.Advertise != own:
		l.errorf("rpc.advertise", "rpc.advertise %s must match the addr %s of %s in cluster.servers", in.Advertise, own, name)
	case in.Advertise == "" && in.Listen != "" && in.Listen != own && !wildcard(in.Listen):
		l.errorf("rpc.listen", "rpc.listen %s differs from the addr %s of %s in cluster.servers: make them equal, or set "+
			"rpc.advertise: %s if that address is forwarded here", in.Listen, own, name, own)
	default:
		out.Listen, out.Advertise = cmp.Or(in.Listen, own), own
	}
}

func (l *loader) rpcTLS(in *rpcTLSPart, files *node.TLSFiles) {
	for _, a := range [][2]string{{"ca", in.CA}, {"cert", in.Cert}, {"key", in.Key}} {
		if field, value := a[0], a[1]; value == "" {
			l.missingf("rpc.tls", "rpc.tls.%s is missing: mutual TLS needs ca, cert and key", field)
			return
		}
	}
	switch pem, err := pemfile.Read(files.CA); {
	case err != nil:
		l.errorf("rpc.tls.ca", "rpc.tls.ca cannot be read: %s", err)
	case !x509.NewCertPool().AppendCertsFromPEM(pem):
		l.errorf("rpc.tls.ca", "rpc.tls.ca: %s contains no PEM certificate", files.CA)
	}
	l.keyPair("rpc.tls", files.Cert, files.Key)
}

// keyPair checks that a certificate and its key can be read and belong together.
func (l *loader) keyPair(block, cert, key string) {
	for _, a := range [][2]string{{"cert", cert}, {"key", key}} {
		field, name := a[0], a[1]
		if _, err := os.ReadFile(name); err != nil {
			l.errorf(block+"."+field, "%s.%s cannot be read: %s", block, field, err)
		}
	}
	if l.within(block+".cert") || l.within(block+".key") {
		return
	}
	if _, err := pemfile.LoadKeyPair(cert, key); err != nil {
		l.errorf(block, "%s: cert and key do not match: %s", block, strings.TrimPrefix(err.Error(), "tls: "))
	}
}

func (l *loader) admin() {
	in := l.in.Admin
	l.socket()
	if in.Listen == "off" {
		if in.Socket == "" {
			l.errorf("admin.listen", "admin.listen is off, so admin.socket is required")
		}
		l.plainNodePort(false)
		return
	}
	listen := cmp.Or(in.Listen, DefaultAdmin)
	if wrong := checkAddr(listen, true); wrong != "" {
		l.errorf("admin.listen", "admin.listen %s", wrong)
	}
	guarded := in.TokensFile != ""
	if guarded {
		l.tokens(l.abs("admin.tokens_file", in.TokensFile))
		l.plainNodePort(true)
	}
	switch loopback := textutil.IsLoopback(listen); {
	case loopback && !guarded && (in.Insecure || !localpeer.Supported()):
		l.warn("admin.listen %s has no tokens: any local user can control this cluster and run allowed commands "+
			"as supnode's user; set admin.tokens_file, or use admin.socket with admin.listen: off", listen)
	case loopback || in.TLS != nil && guarded:
	case guarded:
		l.warn("admin.listen %s without admin.tls: tokens, args and env are sent unencrypted", listen)
	case !in.Insecure:
		l.errorf("admin.listen", "admin.listen %s is not a loopback address and has no authentication: listen on 127.0.0.1, set "+
			"admin.tokens_file, or set admin.insecure: true on an isolated test network", listen)
	default:
		l.warn("admin.insecure: anyone who can reach %s can control this cluster and run any allowed command", listen)
	}
	if port := l.out.Node.RPC.Listen; addrsConflict(listen, port) {
		l.errorf("admin.listen", "admin.listen %s conflicts with the node port %s; choose another port", listen, port)
	}
	l.out.Admin.Listen, l.out.Node.Admin, l.out.Admin.Insecure = listen, listen, in.Insecure
	if in.TLS == nil {
		return
	}
	for _, a := range [][2]string{{"cert", in.TLS.Cert}, {"key", in.TLS.Key}} {
		if field, value := a[0], a[1]; value == "" {
			l.missingf("admin.tls", "admin.tls.%s is missing: HTTPS needs cert and key", field)
			return
		}
	}
	l.out.Admin.TLS = &TLS{Cert: l.abs("admin.tls.cert", in.TLS.Cert), Key: l.abs("admin.tls.key", in.TLS.Key)}
	l.keyPair("admin.tls", l.out.Admin.TLS.Cert, l.out.Admin.TLS.Key)
}

// plainNodePort reports a node port without TLS, which would bypass the admin address's access
// control.
func (l *loader) plainNodePort(tokens bool) {
	if l.in.RPC.TLS != nil || l.within("rpc.listen") {
		return
	}
	at := l.out.Node.RPC.Listen
	switch loopback := textutil.IsLoopback(at); {
	case loopback && !localpeer.Supported():
		l.warn("the node port %s has no TLS: any local user can act as a node without a token; set rpc.tls", at)
	case !loopback && tokens:
		l.errorf("rpc.insecure", "the node port %s has no TLS, so anyone who can reach it bypasses admin.tokens_file; set rpc.tls", at)
	}
}

// socket validates the Unix socket settings.
func (l *loader) socket() {
	in, out := l.in.Admin, &l.out.Admin
	if in.Socket == "" {
		if in.SocketMode != "" {
			l.errorf("admin.socket_mode", "admin.socket_mode requires admin.socket")
		}
		return
	}
	out.Socket = l.abs("admin.socket", in.Socket)
	if len(out.Socket) > maxSocketPath {
		l.errorf("admin.socket", "admin.socket %s is too long: the limit is %d bytes", out.Socket, maxSocketPath)
	}
	mode, err := strconv.ParseUint(cmp.Or(in.SocketMode, "0600"), 8, 32)
	if err != nil || mode > 0o777 {
		l.errorf("admin.socket_mode", "invalid mode %q: expected octal digits, such as \"0660\"", in.SocketMode)
	}
	if out.Mode = os.FileMode(mode); mode&0o002 != 0 {
		l.warn("admin.socket_mode %s: any local user can control this cluster and run allowed commands as supnode's user", in.SocketMode)
	}
}

// maxSocketPath is the kernel's limit, excluding the terminating NUL.
const maxSocketPath = 107

// checkPermissions warns about files that other users can modify, and secrets that they can read.
func (l *loader) checkPermissions() {
	changeable := func(field, path string) {
		if path == "" {
			return
		}
		if why := fileperm.Changeable(path); why != "" {
			l.warn("%s: %s", field, why)
		}
	}
	secret := func(field, path string) {
		if path == "" {
			return
		}
		if why := fileperm.Readable(path); why != "" {
			l.warn("%s: %s", field, why)
		}
		changeable(field, path)
	}
	n := l.out.Node
	changeable("node.data_dir", n.DataDir)
	if t := n.RPC.TLS; t != nil {
		changeable("rpc.tls.ca", t.CA)
		changeable("rpc.tls.cert", t.Cert)
		secret("rpc.tls.key", t.Key)
	}
	if t := l.out.Admin.TLS; t != nil {
		secret("admin.tls.key", t.Key)
	}
	changeable("admin.tokens_file", l.abs("admin.tokens_file", l.in.Admin.TokensFile))
	if !n.Exec.Enabled {
		return
	}
	changeable("exec.uploads", n.Exec.Uploads)
	for i, glob := range n.Exec.Allow { // check each glob's leading directory
		path := glob
		if at := strings.IndexAny(glob, `*?[\`); at >= 0 {
			path = glob[:strings.LastIndexByte(glob[:at], '/')+1]
		}
		changeable(fmt.Sprintf("exec.allow[%d] %s", i, glob), path)
	}
}

func (l *loader) tokens(name string) {
	tokens, warnings, err := LoadTokens(name)
	var wrong yamlfile.Errors
	switch {
	case errors.As(err, &wrong):
		at := wrong[0]
		l.errorf("admin.tokens_file", "%s:%d:%d: %s", at.File, at.Line, at.Column, at.Message)
	case err != nil:
		l.errorf("admin.tokens_file", "%s", err)
	}
	l.out.Admin.TokensFile, l.out.Admin.Tokens = name, tokens
	l.out.Warnings = append(l.out.Warnings, warnings...)
}

func (l *loader) publish() { l.out.Node.Publish.Allow = l.in.Publish.Allow }

func (l *loader) exec() {
	in := l.in.Exec
	for i, glob := range in.Allow {
		at := fmt.Sprintf("exec.allow[%d]", i)
		if !strings.HasPrefix(glob, "/") {
			l.errorf(at, "%q must start with /: commands are matched by their resolved absolute path", glob)
		}
		if _, err := path.Match(glob, "/"); err != nil {
			l.errorf(at, "invalid glob %q: %s; * matches within one path element, ** across elements", glob, err)
		}
		if strings.HasSuffix(glob, "/") {
			l.warn("exec.allow: %s matches no command: use %s* for the directory's files, or %s** to include subdirectories",
				glob, glob, glob)
		}
	}
	l.notZero("exec.logs.max_size", int64(in.Logs.MaxSize), "64KiB to 1TiB")
	l.notZero("exec.logs.max_files", int64(in.Logs.MaxFiles), "1 to 1000")
	l.notZero("exec.logs.max_age", int64(in.Logs.MaxAge), "at least 1m")
	l.notZero("exec.logs.max_total", int64(in.Logs.MaxTotal), "at least 1MiB, or leave it out")
	l.out.Node.Exec = node.ExecConfig{Enabled: in.Enabled, Isolation: in.Isolation,
		Allow: in.Allow, DenyEnv: in.DenyEnv, Users: in.Users, Cgroup: in.Cgroup,
		Accounts: os.Getenv(envAccounts), InheritEnv: in.InheritEnv,
		Containers: node.ContainersConfig(in.Containers),
		Uploads:    l.abs("exec.uploads", in.Uploads),
		Volumes:    l.abs("exec.volumes", in.Volumes),
		Logs: node.LogConfig{
			MaxSize: int64(in.Logs.MaxSize), MaxFiles: in.Logs.MaxFiles, MaxAge: time.Duration(in.Logs.MaxAge),
			MaxTotal: int64(in.Logs.MaxTotal),
		}}
	l.out.Node.Exec.DisableConsole = in.DisableConsole
	l.out.Node.Exec.MemoryReserve = l.memoryReserve(in.MemoryReserve)
	if err := backend.CheckDenyEnv(in.DenyEnv); err != nil {
		l.errorf("exec.deny_env", "%s", err)
	}
	if backend.CheckDenyEnv(in.InheritEnv) != nil {
		l.errorf("exec.inherit_env", "each entry must be the name of a variable, or a glob such as JAVA_*")
	}
	if slices.Index(in.Users, AutoUser) > 0 {
		l.errorf("exec.users", "%s must be the first entry", AutoUser)
	}
	switch {
	case !in.Enabled && len(in.Allow) > 0:
		l.warn("exec.allow without exec.enabled: true: no command may run")
	case !in.Enabled && in.Uploads != "":
		l.warn("exec.uploads without exec.enabled: true: no command may run")
	case in.Uploads != "", len(in.Allow) == 0 && len(in.Containers.Images) > 0: // bundles and containers need no exec.allow
	case in.Enabled && len(in.Allow) == 0:
		l.warn("exec.enabled without exec.allow: no command may run")
	case in.Enabled && len(in.DenyEnv) == 0 && slices.ContainsFunc(in.Allow, isLiteral):
		l.warn("exec.allow without exec.deny_env: a manifest can use variables such as BASH_ENV, LD_PRELOAD or " +
			"PYTHONPATH to make an allowed command run other code; set exec.deny_env: [BASH_ENV, ENV, LD_*, " +
			"…]")
	}
}

// envAccounts is set by the drop-in that makes the packaged service root. Its config file then needs no change, and
// means the same as before if the node is started in another way.
const envAccounts = "SUPNODE_ACCOUNTS"

// AutoUser is the entry of exec.users that stands for the account of each app.
const AutoUser = "auto"

// isLiteral reports whether a glob names one command.
func isLiteral(glob string) bool { return !strings.ContainsAny(glob, `*?[\`) }

func (l *loader) log() {
	in := l.in.Log
	levels, formats := []string{"trace", "debug", "info", "warn", "error"}, []string{"text", "json"}
	level, format := cmp.Or(in.Level, "info"), cmp.Or(in.Format, "text")
	if !slices.Contains(levels, level) {
		l.errorf("log.level", "%q is not a log level: use one of %s", level, strings.Join(levels, ", "))
	}
	if !slices.Contains(formats, format) {
		l.errorf("log.format", "%q is not a log format: use text or json", format)
	}
	l.out.Log = Log{Level: level, JSON: format == "json"}
}

// valid runs the node's own validation, which includes the lease timing constraints.
func (l *loader) valid() {
	if heartbeat, ttl := "cluster.heartbeat_interval", "cluster.lease_ttl"; l.within(heartbeat) || l.within(ttl) {
		l.wrong[heartbeat], l.wrong[ttl] = true, true // they are compared with each other
	}
	l.out.Node = l.out.Node.WithDefaults()
	for _, wrong := range l.out.Node.Wrong() {
		l.errorf(wrong.Field, "%s", wrong)
	}
}

// memoryReserve converts exec.memory_reserve for node.ExecConfig.
func (l *loader) memoryReserve(text string) (size sup.Size) {
	switch text = cmp.Or(text, "48MiB"); {
	case text == "off":
		size = -1
	case size.UnmarshalText([]byte(text)) != nil || size < 1<<20:
		l.errorf("exec.memory_reserve", "%.40q must be a size of at least 1MiB, such as 64MiB, or off", text)
	}
	return size
}
