// Package classify answers the questions about a value in a Compose file that do not depend on its conversion.
package classify

import (
	"cmp"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	sup "github.com/supnode/supnode/supervisor"
)

// sameOnEveryNode lists the paths that hold no data, which files often mount without :ro.
var sameOnEveryNode = []string{"/etc/localtime", "/etc/timezone", "/dev/null", "/dev/urandom", "/dev/random"}

var (
	// systemPath matches the paths that a service may as well read on any node.
	systemPath   = regexp.MustCompile(`^/(usr|lib|lib64|bin|sbin|proc|sys|dev|etc/(ssl/certs|passwd|group))(/|$)`)
	engineSocket = regexp.MustCompile(`/(docker|podman)\.sock$`)
)

// IsHostData reports whether a mount is a host path whose content differs between nodes.
func IsHostData(v types.ServiceVolumeConfig) bool {
	source := path.Clean(v.Source)
	return v.Type == types.VolumeTypeBind && path.IsAbs(source) && !engineSocket.MatchString(source) &&
		!slices.Contains(sameOnEveryNode, source) && !(v.ReadOnly && systemPath.MatchString(source))
}

// IsEngineSocket reports whether a host path is the socket of Docker or Podman.
func IsEngineSocket(source string) bool { return engineSocket.MatchString(source) }

// OnlyNamesGateway reports whether extra_hosts asks only for a name that every private container has.
func OnlyNamesGateway(config types.ServiceConfig) bool {
	return config.NetworkMode != "host" && slices.Equal(config.ExtraHosts.AsList(":"), []string{"host.docker.internal:host-gateway"})
}

// IsHTTP3 reports whether a port is the UDP counterpart of a published HTTPS port.
func IsHTTP3(p types.ServicePortConfig, all []types.ServicePortConfig) bool {
	return p.Protocol == "udp" && p.Target == 443 && slices.ContainsFunc(all, func(other types.ServicePortConfig) bool {
		return other.Protocol == "tcp" && other.Target == p.Target && other.Published == p.Published
	})
}

// Healthcheck returns the health check of a service, which is empty if the service has none.
func Healthcheck(config types.ServiceConfig) (h types.HealthCheckConfig, disabled bool) {
	h = *cmp.Or(config.HealthCheck, &h)
	return h, h.Disable || len(h.Test) > 0 && h.Test[0] == "NONE"
}

// Serves reports whether a service has ports, a route or a health check. extra has its fields in x-supnode. The
// check of its image does not count, because a task often has the image of a web server.
func Serves(config types.ServiceConfig, extra map[string]any) bool {
	h, disabled := Healthcheck(config)
	ready, _ := extra["ready"].(map[string]any)
	hasCheck := len(h.Test) > 0 && !disabled || extra["liveness"] != nil || len(ready) > 0 && ready["exit"] == nil
	listens := slices.ContainsFunc([]string{"route", "publish", "port", "container_port"}, func(key string) bool { return extra[key] != nil })
	return hasCheck || listens || len(config.Ports)+len(config.Expose) > 0
}

// IsDefault reports whether a value is false or empty, as in privileged: false.
func IsDefault(value any) bool {
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Map, reflect.Slice, reflect.String:
		return v.Len() == 0
	}
	return value == nil || value == false
}

// Strings returns the strings in a value of x-supnode that should be a list of them. Validation explains any other.
func Strings(value any) (texts []string) {
	list, _ := value.([]any)
	for _, item := range list {
		if text, ok := item.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

// OnlyPort returns the port of a container that lists exactly one in ports and expose, or else 0.
func OnlyPort(service types.ServiceConfig) int {
	var ports []int
	for _, p := range service.Ports {
		ports = append(ports, int(p.Target))
	}
	for _, text := range service.Expose {
		port, _ := strconv.Atoi(strings.TrimSuffix(text, "/tcp"))
		ports = append(ports, port)
	}
	if slices.Sort(ports); len(slices.Compact(ports)) != 1 {
		return 0
	}
	return ports[0]
}

// DeclaresVolumes reports whether an image has a VOLUME.
func DeclaresVolumes(image sup.ResolvedImage) bool { return len(image.Config.Volumes) > 0 }

// PortOrPlaceholder returns OnlyPort for a message.
func PortOrPlaceholder(service types.ServiceConfig) string {
	if port := OnlyPort(service); port != 0 {
		return strconv.Itoa(port)
	}
	return "PORT"
}

// OnlyAddsNice reports whether cap_add asks only for the capability with which MySQL avoids a message in its log.
func OnlyAddsNice(service types.ServiceConfig) bool {
	return len(service.CapAdd) == 1 && strings.TrimPrefix(strings.ToUpper(service.CapAdd[0]), "CAP_") == "SYS_NICE"
}
