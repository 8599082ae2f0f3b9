package peers

import (
	"maps"
	"slices"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// Book holds the addresses of the servers. It starts from the config file and follows the view,
// because servers added later are not in that file.
type Book struct {
	file []Server // in the order of the config file

	mu         sync.Mutex                 // guards what follows
	advertised map[sup.NodeName]string    // all servers as last reported by the cluster; nil until then
	reachable  map[sup.NodeName]string    // the last address that worked
	hints      map[sup.NodeName]string    // addresses reported by third parties
	failed     map[sup.NodeName]time.Time // of the servers whose last call failed
}

// NewBook returns a Book with the configured servers and the addresses saved earlier.
func NewBook(file []Server, saved map[sup.NodeName]string) *Book {
	b := &Book{file: file, reachable: map[sup.NodeName]string{}, hints: map[sup.NodeName]string{}}
	b.failed = map[sup.NodeName]time.Time{}
	if len(saved) > 0 {
		b.advertised = saved
	}
	return b
}

// Update replaces the set of servers and their advertised addresses.
func (b *Book) Update(servers []Server) {
	now := map[sup.NodeName]string{}
	for _, s := range servers {
		now[s.Name] = s.Addr
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, addr := range now {
		if addr == "" { // currently unknown
			now[name] = b.advertised[name]
		}
	}
	for name, addr := range now {
		if addr != b.advertised[name] {
			delete(b.reachable, name)
		}
	}
	if len(now) > 0 {
		b.advertised = now
	}
}

// MarkReachable records that a server answered at addr.
func (b *Book) MarkReachable(name sup.NodeName, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reachable[name] = addr
	delete(b.failed, name)
}

// MarkFailed records that a call to a server failed.
func (b *Book) MarkFailed(name sup.NodeName) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failed[name] = time.Now()
}

// HasFailed reports whether a server has not answered since MarkFailed.
func (b *Book) HasFailed(name sup.NodeName) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.failed[name].IsZero()
}

// AddHint records an address reported by a third party. It may not be routable from here.
func (b *Book) AddHint(name sup.NodeName, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hints[name] = addr
}

// Addrs returns the known addresses of a server, most likely first.
func (b *Book) Addrs(name sup.NodeName) (addrs []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	configured := ""
	for _, s := range b.file {
		if s.Name == name {
			configured = s.Addr
		}
	}
	for _, a := range []string{b.reachable[name], configured, b.advertised[name], b.hints[name]} {
		if a != "" && !slices.Contains(addrs, a) {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

// Addr returns the most likely address of a server, or "".
func (b *Book) Addr(name sup.NodeName) string {
	if all := b.Addrs(name); len(all) > 0 {
		return all[0]
	}
	return ""
}

// Advertised returns the address that a server advertises, or "". Redirects use it because the
// local route to the server may not work for other nodes.
func (b *Book) Advertised(name sup.NodeName) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.advertised[name]
}

// Names returns the sorted server names as last reported by the cluster, or else as configured.
func (b *Book) Names() (names []sup.NodeName) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.advertised != nil {
		return slices.Sorted(maps.Keys(b.advertised))
	}
	return Names(b.file)
}

// All returns every current or previous server, configured ones first.
func (b *Book) All() (all []Server) {
	for _, s := range b.file {
		all = append(all, Server{Name: s.Name, Addr: b.Addr(s.Name)})
	}
	b.mu.Lock()
	others := slices.Concat(slices.Sorted(maps.Keys(b.reachable)), slices.Sorted(maps.Keys(b.hints)))
	b.mu.Unlock()
	for _, name := range append(b.Names(), others...) {
		if !slices.ContainsFunc(all, func(s Server) bool { return s.Name == name }) {
			all = append(all, Server{Name: name, Addr: b.Addr(name)})
		}
	}
	return all
}

// ByHealth is like All, but the servers that failed most recently come last. A caller that needs any one server
// uses this order, so that a lost server delays only its first call.
func (b *Book) ByHealth() []Server {
	all := b.All()
	b.mu.Lock()
	defer b.mu.Unlock()
	slices.SortStableFunc(all, func(x, y Server) int { return b.failed[x.Name].Compare(b.failed[y.Name]) })
	return all
}
