package peers

import (
	"fmt"
	"net"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Server is the name and RPC address of a server. The tags are part of the wire format.
type Server struct {
	Name sup.NodeName `json:"name"`
	Addr string       `json:"addr"`
}

// Names returns the sorted names of servers.
func Names(servers []Server) (names []sup.NodeName) {
	for _, s := range servers {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return names
}

// ServerID returns a server's Raft ID, which is also its Raft address: the node name and the UUID
// of its data directory. A server with a wiped disk has forgotten its votes, so it must get a new
// ID (B0). Data directories of format 1 keep the bare name.
func ServerID(name sup.NodeName, disk string) raft.ServerID {
	if disk == "" {
		return raft.ServerID(name)
	}
	return raft.ServerID(string(name) + "/" + disk)
}

// DiskOf returns the data directory UUID in id, or "" for a bare name.
func DiskOf(id raft.ServerID) string {
	name := rpc.NodeOf(id)
	return string(id)[min(len(name)+1, len(id)):]
}

// AdminAddr returns the address at which clients reach a node's admin API. If that listens on all
// addresses, it takes the host of the advertised RPC address.
func AdminAddr(listen, advertised string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil || host != "" && !net.ParseIP(host).IsUnspecified() {
		return listen
	}
	host, _, err = net.SplitHostPort(advertised)
	if err != nil {
		return listen
	}
	return net.JoinHostPort(host, port)
}

// Referral names a server and its admin address, for a message to a client.
func Referral(name sup.NodeName, listen, advertised string) string {
	return fmt.Sprintf("%s at %s", name, AdminAddr(listen, advertised))
}
