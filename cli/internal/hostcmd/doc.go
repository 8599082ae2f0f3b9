// Package hostcmd implements the commands that act on this host: start, dev, sweep, init, config,
// context, tls and token.
//
// # Running init again
//
// "init --ssh" asks the running cluster for its members, and compares them with the hosts that you
// list. It can add a host, promote agents, change an address and replace a lost host. It never removes
// or changes a host that you leave out. Without --ssh, init cannot see the hosts, so it only adds new
// ones.
//
// A directory whose servers have run never founds a second cluster, because it may be an old copy, and
// the first cluster may still run on other hosts. If all the servers that it knows are empty and no
// cluster answers, init refuses. List a server that still runs, or rebuild the cluster. To start an
// empty cluster with the same keys, delete the .ssh files.
//
// In the config file on a host, init sets only the node's addresses, cluster.servers and, for a new
// server, secrets.key_file and routes.acme. The plan names each of them, and the previous file stays
// next to the new one as supnode.yaml.~1~. Your other edits are kept. If you have changed a node's
// address on its host, repeating your old command keeps that too, with a warning.
//
// An agent that "init --ssh --server" promotes gets the secrets key and restarts in place. If its host
// has another key, and the cluster uses that of the directory, the old file is kept as
// secrets.key.~1~. "init --ssh" updates cluster.servers on the hosts that you list, and the addresses
// in your context. A removed server continues as an agent, and a removal that would leave no working
// majority is refused. "supnode raft peers" shows the servers as one of them sees them.
//
// Before it changes the address of a node that is up, init tests the new one from the other hosts, and
// changes nothing if a connection times out or has no route. It warns about a host on which it cannot
// run the test. It then asks for confirmation; without a terminal, add --yes.
//
// If the cluster does not answer your machine, init asks the listed hosts which nodes are up, through
// their admin.socket. A node without that socket counts as up while it runs. A node that reaches no
// leader, or whose host has lost the old address, moves without a test or a confirmation.
//
// init configures admin.socket unless the hosts have loopback addresses. If no server has that socket
// and the last admin token is lost, add it to the config file of a server, and restart that server.
package hostcmd
