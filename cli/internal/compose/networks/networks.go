// Package networks answers which services of a Compose project can reach each other, and under which names.
package networks

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// Of returns the networks of a service, sorted. Keys that declare the same network are replaced by the first of them.
func Of(project *types.Project, service types.ServiceConfig) (keys []string) {
	declared := project.NetworkNames()
	slices.Sort(declared)
	for key := range service.Networks {
		name := project.Networks[key].Name
		if i := slices.IndexFunc(declared, func(other string) bool { return project.Networks[other].Name == name }); name != "" {
			key = declared[i]
		}
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Separate reports whether two of the services share no network. Those with a network_mode do not count.
func Separate(project *types.Project, services []types.ServiceConfig) bool {
	var seen [][]string
	for _, s := range services {
		if s.NetworkMode != "" {
			continue
		}
		own := Of(project, s)
		for _, other := range seen {
			if !slices.ContainsFunc(own, func(key string) bool { return slices.Contains(other, key) }) {
				return true
			}
		}
		seen = append(seen, own)
	}
	return false
}

// IsInternal reports whether all networks of a service are internal.
func IsInternal(project *types.Project, service types.ServiceConfig) bool {
	isOpen := func(key string) bool { return !project.Networks[key].Internal }
	return len(service.Networks) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(service.Networks)), isOpen)
}

// External returns the external networks of a service.
func External(project *types.Project, service types.ServiceConfig) []string {
	return slices.DeleteFunc(Of(project, service), func(key string) bool { return !bool(project.Networks[key].External) })
}

// Aliases returns the other names under which Docker's resolver would know one of the services.
func Aliases(service types.ServiceConfig, services []types.ServiceConfig) []string {
	names := []string{service.ContainerName}
	for _, n := range service.Networks {
		if n != nil {
			names = append(names, n.Aliases...)
		}
	}
	hostname := service.Hostname
	for _, other := range services {
		for _, link := range other.Links {
			if target, alias, _ := strings.Cut(link, ":"); target == service.Name {
				names = append(names, alias)
			}
		}
		// Host names need not be unique, unlike aliases.
		isTaken := other.Name != service.Name && slices.Contains([]string{other.Name, other.Hostname, other.ContainerName}, hostname)
		if isTaken || hostname == "localhost" {
			hostname = ""
		}
	}
	isNeedless := func(name string) bool { return name == "" || strings.EqualFold(name, service.Name) }
	names = slices.DeleteFunc(append(names, hostname), isNeedless)
	slices.Sort(names)
	return slices.Compact(names)
}

// dockerResolver is the name server that a container has anyway.
const dockerResolver = "127.0.0.11"

// NameServers returns the field dns of a service. ok is false if that names a container, whose address would differ.
func NameServers(project *types.Project, service types.ServiceConfig) (servers []string, ok bool) {
	servers = slices.DeleteFunc(slices.Clone(service.DNS), func(text string) bool { return text == "" || text == dockerResolver })
	for _, text := range servers {
		if addr, err := netip.ParseAddr(text); err != nil || addr.IsLoopback() || hasAddress(project, text) {
			return nil, false
		}
	}
	return servers, true
}

func hasAddress(project *types.Project, addr string) bool {
	for _, s := range project.AllServices() {
		for _, n := range s.Networks {
			if n != nil && (n.Ipv4Address == addr || n.Ipv6Address == addr) {
				return true
			}
		}
	}
	return false
}
