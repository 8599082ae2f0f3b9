package supervisor

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/api/phrase"
)

// Limits of ChildSpec.Publish and ChildSpec.Labels.
const (
	maxPublished      = 16 // ports per child
	maxPublishedNodes = 1000
	maxLabels         = 32
	maxLabelBytes     = 256 // of a name or a value
)

// Publish lists the stable ports of a command or replica set. In JSON, a list of one may be written
// as its element, and an element as its listen address.
type Publish []PublishedPort

// PublishedPort is a TCP port at which nodes accept connections for a command or replica set.
type PublishedPort struct {
	Listen        ListenAddr `json:"listen" doc:"PORT or IP:PORT to listen on. The default IP is 127.0.0.1; others must be in the node's publish.allow." cbor:"1,keyasint"`
	Port          int        `json:"port,omitempty" doc:"Port of the command. Default: the child's PORT, which the node assigns if the spec gives none." cbor:"2,keyasint,omitempty"`
	Nodes         []NodeName `json:"nodes,omitempty" doc:"Nodes that listen. Default: all nodes with exec." cbor:"3,keyasint,omitempty"`
	ProxyProtocol bool       `json:"proxy_protocol,omitempty" doc:"Begin each connection with a PROXY protocol header (version 1) that has the client's address." cbor:"4,keyasint,omitempty"`
}

// ListenAddr is PORT, which means 127.0.0.1:PORT, or IP:PORT.
type ListenAddr string

// AddrPort parses a. The result is not valid if a is not.
func (a ListenAddr) AddrPort() netip.AddrPort {
	text := string(a)
	if !strings.Contains(text, ":") {
		text = "127.0.0.1:" + text
	}
	addr, err := netip.ParseAddrPort(text)
	if err != nil || addr.Port() == 0 || addr.Addr().Zone() != "" {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

// Port returns the port number, or 0 if a is not valid.
func (a ListenAddr) Port() int { return int(a.AddrPort().Port()) }

// UnmarshalJSON implements json.Unmarshaler. It also accepts a number.
func (a *ListenAddr) UnmarshalJSON(b []byte) error {
	if _, err := strconv.Atoi(string(b)); err == nil {
		*a = ListenAddr(b)
		return nil
	}
	return json.Unmarshal(b, (*string)(a))
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *Publish) UnmarshalJSON(b []byte) error {
	items := []json.RawMessage{b}
	if bytes.HasPrefix(b, []byte("[")) || string(b) == "null" {
		items = nil
		if err := json.Unmarshal(b, &items); err != nil {
			return err
		}
	}
	*p = nil
	for _, item := range items {
		var port PublishedPort
		var into any = &port.Listen
		if item[0] == '{' {
			into = &port
		}
		d := json.NewDecoder(bytes.NewReader(item))
		d.DisallowUnknownFields()
		if d.Decode(into) != nil {
			return fmt.Errorf("invalid publish %.100s: %s", item, phrase.PublishForms)
		}
		*p = append(*p, port)
	}
	return nil
}

// String lists the listen addresses.
func (p Publish) String() string {
	var list []string
	for _, port := range p {
		list = append(list, string(port.Listen))
	}
	return strings.Join(list, ", ")
}

// normalized spells addresses in one way, so that they can be compared.
func (p Publish) normalized() (out Publish) {
	for _, port := range p {
		if addr := port.Listen.AddrPort(); addr.IsValid() {
			port.Listen = ListenAddr(addr.String())
		}
		if len(port.Nodes) == 0 {
			port.Nodes = nil
		}
		out = append(out, port)
	}
	return out
}

// publisher is where a manifest publishes a port.
type publisher struct {
	location string
	parent   string // the location of its supervisor's children
	set      ChildID
}

// publish validates the published ports of a child and reserves them within the manifest.
func (v *validator) publish(at string, c ChildSpec) {
	switch {
	case len(c.Publish) == 0:
		return
	case c.Behavior != ExecBehavior || c.Schedule != nil || c.IsJob():
		v.add(at+"publish", "only commands that run continuously can publish a port")
		return
	case len(c.Publish) > maxPublished:
		v.add(at+"publish", "%d ports exceed the limit of %d", len(c.Publish), maxPublished)
		return
	case v.copies > 1:
		v.add(at+"publish", "an enclosing sub-supervisor has a count; set count on this child instead")
		return
	}
	// The export of a set whose replicas differ lists them one by one.
	set, _ := c.ID.nthOf()
	own := publisher{parent: at[:strings.LastIndexByte(at, '[')+1], set: set}
	for i, p := range c.Publish {
		in := fmt.Sprintf("%spublish[%d].", at, i)
		own.location = in + "listen"
		port := p.Listen.Port()
		sibling := func(p PublishedPort) bool { return p.Listen.Port() == port }
		switch other, taken := v.published[port]; {
		case port == 0:
			v.add(own.location, `%.100q is not a port or IP:PORT, such as 8080 or "0.0.0.0:80"`, p.Listen)
		case v.ports[port] != "":
			v.add(own.location, "port %d is the port of child %q; publish another port", port, v.ports[port])
		case taken && (set == "" || other.set != set || other.parent != own.parent || slices.ContainsFunc(c.Publish[:i], sibling)):
			v.add(own.location, "port %d is already published at %s", port, other.location)
		case v.published == nil:
			v.published = map[int]publisher{port: own}
		default:
			v.published[port] = own
		}
		if p.Port < 0 || p.Port > maxPort {
			v.add(in+"port", "%d is not between 1 and %d", p.Port, maxPort)
		} else if p.Port == port && port != 0 && !c.HasOwnNetwork() && !c.LacksNetwork() {
			v.add(own.location, "the command itself listens on port %d; publish another port", port)
		}
		if len(p.Nodes) > maxPublishedNodes {
			v.add(in+"nodes", "%d nodes exceed the limit of %d", len(p.Nodes), maxPublishedNodes)
		}
		for j, node := range p.Nodes {
			if !node.Valid() {
				v.add(fmt.Sprintf("%snodes[%d]", in, j), "%s", node.Wrong())
			}
		}
	}
}

var labelName = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`)

func (v *validator) labels(at string, c ChildSpec) {
	switch {
	case len(c.Labels) == 0:
		return
	case c.Port == 0 && !c.IsPrivate() && !c.LacksNetwork() || c.Schedule != nil:
		v.add(at+"labels", "labels describe an endpoint, so the child needs a port or a private network, and no schedule")
	case len(c.Labels) > maxLabels:
		v.add(at+"labels", "%d labels exceed the limit of %d", len(c.Labels), maxLabels)
	}
	for _, name := range sortedKeys(c.Labels) {
		switch value := c.Labels[name]; {
		case len(name) > maxLabelBytes || !labelName.MatchString(name):
			v.add(at+"labels",
				"%.100q is not a label name; use up to %d letters, digits and _, not beginning with a digit",
				name, maxLabelBytes)
		case name == "__address__" || strings.HasPrefix(name, "__meta_"):
			v.add(at+"labels."+name, "this name is reserved for service discovery")
		case len(value) > maxLabelBytes || strings.ToValidUTF8(value, "") != value:
			v.add(at+"labels."+name, "a value must be UTF-8 of at most %d bytes", maxLabelBytes)
		}
	}
}

// PortInfo is the status of a published port.
type PortInfo struct {
	Listen     ListenAddr   `json:"listen"`
	Supervisor Name         `json:"supervisor"`
	Child      ChildID      `json:"child" doc:"The child or replica set."`
	Ready      int          `json:"ready" doc:"Number of replicas that get connections."`
	Nodes      []NodeName   `json:"nodes" doc:"Live nodes at which the port is open."`
	Problems   []NodeReason `json:"problems,omitempty" doc:"Live nodes that should listen and do not."`
}

// Endpoint is the address of a running command that has a port.
type Endpoint struct {
	Supervisor Name              `json:"supervisor"`
	Child      ChildID           `json:"child"`
	ReplicaOf  ChildID           `json:"replica_of,omitempty"`
	Node       NodeName          `json:"node"`
	Host       string            `json:"host" output:"none" doc:"Host of the node's advertised address."`
	Port       int               `json:"port"`
	Ready      bool              `json:"ready"`
	Labels     map[string]string `json:"labels,omitempty" output:"none"`
}
