// Package certs checks the certificates of routes, and obtains and renews them with ACME.
//
// # Orders and renewals
//
// The leader orders certificates with ACME and renews them after two thirds of their life, or when the
// authority suggests (ACME Renewal Information), as it does before it revokes certificates. The
// authority must reach port 80 of the name, at any node that serves the route. A missing certificate
// does not fail an apply, but is a problem. A renewal does not name the certificate that it replaces,
// so it counts towards the authority's usual rate limits.
//
// After a failure, the leader waits a minute, and twice as long each time up to a day. It retries a
// renewal every 15 minutes around the expiry, and at least hourly afterwards.
//
// Certificates are stored as secrets named acme:HOST. Only the route's nodes get the key. They keep it
// in memory, and continue to serve it without a quorum. A server that restarts loads it from its
// data_dir, and an agent needs one reachable server. Until a node has its certificates, it refuses
// HTTPS connections, so that clients try another address. If no server provides them, "supnode status"
// names the node.
//
// While the servers name different authorities, each host is renewed by its previous authority, and
// "supnode status" names the servers that differ. A publicly trusted certificate outlasts a change to
// a staging or private authority, and any valid one outlasts a change to self-signed.
//
// While a route's current certificate is valid, one of your own that has expired or is not valid yet
// is refused, whether you put it or name it in tls. If you change tls back to acme, your certificate
// is served until the cluster has obtained its own.
package certs
