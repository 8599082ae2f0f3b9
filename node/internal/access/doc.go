// Package access checks the stored tokens, keeps the tokens of clients from agents, and
// compares the files that must be equal on all nodes.
//
// # Tokens
//
// The names socket and anonymous are reserved for the audit log. Each server compares a token's expiry
// with its own clock. An expiry ends streams, downloads and consoles as a revocation does.
//
// An expired token stays in the list, and keeps its name, until it is revoked. Changes that a token
// has submitted before its revocation continue.
//
// "token rm" returns when the servers have confirmed the change. A server that it could not reach
// accepts the token for requests that need no leader, such as stale reads, logs and tunnels, but the
// leader refuses whatever that server forwards. A restart without a leader does not bring an earlier
// list of tokens back.
//
// Until the import, every node reads its own file, and reloads it within seconds of a change. A token
// in a file is therefore revoked only by deleting its line on every host, including those that are
// off.
//
// After the import, tokens files grant nothing, even if you revoke every token. A new or wiped node
// accepts no token until a leader has told it whether the cluster stores them; requests wait, and then
// fail with no_leader. The same holds if the file view in its data_dir is damaged. Only a node that
// has never reached a cluster accepts the tokens of its file for "supnode raft peers", /v1/status and
// /metrics, so that you can find the cause.
//
// An agent sees the tokens that clients send to its own address. "supnode init" therefore saves only
// servers in a context, and Prometheus should get only a viewer token.
//
// An agent answers not_a_server and lists the servers' addresses, and the CLI tries its next address.
// The agent's socket, /healthz and /readyz work as before. So does /metrics, for which the agent shows
// the token to a server.
//
// # Limited tokens
//
// A token that is limited to apps is stored with a role that grants nothing, and a scope. A node accepts it only from
// a server, whose gate has checked the operation. Package scopes has the rules for its commands and queries.
//
// # The audit log
//
// A node writes an audit line at the level info. It does so for every change, console, tunnel and
// one-off command, and for every download of a snapshot, volume, bundle, manifest or checkpoint.
// action is the operation's ID in /openapi.json. path names its object, and object does if the name
// was in the body. A request that starts a single command, as run does, also has its image, program
// and arguments in command. by is the token's name, socket for the admin socket, or anonymous on a
// node without tokens. Messages to actors are logged only if they have a token.
//
// Changes also emit a change_requested event, which names the caller's token but, because viewers can
// read it, never a command line. Only the audit line says which token was created or revoked.
//
// # Revoked certificates
//
// If an agent is compromised, stop or isolate it and run "supnode nodes rm NODE --revoke". Every node
// that reaches the leader rejects its certificate within seconds, and still does after a restart. A
// new certificate for the same name must become valid after the revocation. "supnode tls" backdates
// certificates by an hour, so using a new name is faster. A recovery keeps the revocations that the
// snapshot or the data directory knows. If a server is compromised, replace the CA. A node closes the
// connections of a CA that it no longer trusts, including those of its proxies.
//
// To isolate a node with a firewall, block it from all servers, because any server relays its
// connections. A relay cannot read the traffic or impersonate either side.
package access
