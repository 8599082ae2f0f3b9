package provision

import (
	"cmp"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"

	"github.com/supnode/supnode/cli/internal/provision/yamledit"
	sup "github.com/supnode/supnode/supervisor"
)

// settings holds the parts of a config file that init reads.
type settings struct {
	Node struct {
		Name    sup.NodeName
		DataDir string `json:"data_dir"`
	}
	Cluster struct {
		Servers      []server
		EventHistory any `json:"event_history"`
	}
	RPC struct {
		Listen, Advertise string
		TLS               struct{ CA, Cert string }
	}
	Admin  struct{ Listen, Socket string }
	Exec   struct{ Containers struct{ Images []string } }
	Routes struct {
		HTTPS string
		ACME  any
	}
	Secrets struct {
		KeyFile string `json:"key_file"`
	}
}

func (s settings) runsContainers() bool { return len(s.Exec.Containers.Images) > 0 }

// allowsAnyImage is false for a narrower list, which is the user's own edit that an added host must not widen.
func (s settings) allowsAnyImage() bool { return slices.Contains(s.Exec.Containers.Images, "**") }

func (s settings) hasSmallHistory() bool { return s.Cluster.EventHistory == smallHistory.String() }

// host returns the address that the node advertises.
func (s settings) host() Host {
	return hostAt(s.Node.Name, cmp.Or(s.RPC.Advertise, addrOf(s.Cluster.Servers, s.Node.Name), s.RPC.Listen))
}

// addrOf returns the address of a server, or "" if it is not in the list.
func addrOf(servers []server, name sup.NodeName) string {
	if i := slices.IndexFunc(servers, func(s server) bool { return s.Name == name }); i >= 0 {
		return servers[i].Addr
	}
	return ""
}

// edit gives block.key a value in YAML. A value that ends with a line break goes below the key.
type edit struct{ block, key, value string }

// edits returns the changes that give a node its address and its list of servers and, with promote,
// the settings of a server. init changes no other setting.
func (s settings) edits(h Host, servers []server, promote bool) (edits []edit) {
	if old := s.host(); old.NodeAddr() != h.NodeAddr() {
		edits = append(edits, edit{"rpc", "advertise", strconv.Quote(h.NodeAddr())})
		for _, block := range [][2]string{{"rpc", s.RPC.Listen}, {"admin", s.Admin.Listen}} {
			if moved := moveListener(block[1], old, h); moved != block[1] {
				edits = append(edits, edit{block[0], "listen", strconv.Quote(moved)})
			}
		}
	}
	if !slices.Equal(s.Cluster.Servers, servers) {
		edits = append(edits, edit{"cluster", "servers", formatServers(servers, "")})
	}
	if promote && s.Secrets.KeyFile == "" {
		edits = append(edits, edit{"secrets", "key_file", secretsFile})
		if s.Routes.HTTPS != "" && s.Routes.ACME == nil {
			edits = append(edits, edit{"routes", "acme", defaultACME})
		}
	}
	return edits
}

// moveListener changes the parts of a listen address that follow from a node's address.
func moveListener(listen string, from, to Host) string {
	address, port, err := net.SplitHostPort(listen)
	if err != nil {
		return listen
	}
	switch address {
	case from.listenAddress():
		address = to.listenAddress()
	case from.Address:
		address = to.Address
	}
	switch port {
	case strconv.Itoa(from.Port):
		return hostPort(address, to.Port)
	case strconv.Itoa(from.AdminPort()):
		return hostPort(address, to.AdminPort())
	}
	return net.JoinHostPort(address, port)
}

// applyEdits changes only the lines of the given settings, because a YAML encoder would reformat the user's
// file. It parses each result, and fails unless exactly that setting has changed.
func applyEdits(text string, edits []edit) (string, error) {
	for _, e := range edits {
		edited := yamledit.Set(text, e.block, e.key, e.value)
		var want, got, alone map[string]any
		err := cmp.Or(parseYAML(ConfigFile, []byte(text), &want), parseYAML(ConfigFile, []byte(edited), &got),
			parseYAML(ConfigFile, []byte(yamledit.Format("", e.key, e.value)), &alone))
		if block, ok := want[e.block].(map[string]any); ok {
			block[e.key] = alone[e.key]
		} else if want != nil {
			want[e.block] = alone
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			return "", fmt.Errorf("cannot set %s.%s without changing other settings; write the block %[1]s with one key per line, "+
				"and without anchors", e.block, e.key)
		}
		text = edited
	}
	return text, nil
}
