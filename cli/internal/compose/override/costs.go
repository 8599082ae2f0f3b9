package override

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/cause"
)

// costs says what a service loses with the words of x-supnode.accept. Each text takes the service's name.
var costs = []struct{ words, text string }{
	{"cap_drop", "Isolation is weaker: %s keeps the default capabilities that it drops under Docker."},
	{"security_opt", "Isolation may be weaker: %s runs with the default profiles instead of its own."},
	{"userns_mode runtime isolation", "Isolation may be weaker: %s runs as an ordinary container, whose root is the host's."},
	{"privileged cap_add group_add", "%s gets only the default privileges, so whatever needs more fails."},
	{"docker.sock podman.sock use_api_socket", "%s cannot see or control containers. A proxy that reads labels finds no services."},
	{"devices device_cgroup_rules gpus deploy.resources.reservations.devices", "%s gets no devices or GPUs."},
	{"udp sctp", "Only the TCP ports of %s are published."},
	{"dns dns_opt dns_search domainname extra_hosts", "%s uses the node's resolver, so names may resolve differently or not at all."},
	{"sysctls", "%s runs with the default kernel parameters."},
	{"pid ipc uts cgroup", "%s shares no namespace, so it cannot see the processes or memory of the host or of other containers."},
	{"ipv4_address ipv6_address mac_address", "%s has no fixed address, so its clients must use its name."},
	{"external_links", "%s cannot reach the containers of other projects, except at their published ports."},
	{"pre_start post_start pre_stop", "This hook of %s does not run."},
	{
		"cpu_count cpu_percent cpu_quota cpu_period cpuset blkio_config storage_opt",
		"%s runs without this limit, and can slow down other services.",
	},
	{"ulimits", "%s gets the node's default for this limit."},
	{"volumes_from", "%s does not see the other container's data, and what it writes at those paths can be lost at each start."},
	{"nocopy", "A new volume of %s begins with the image's files at its path, instead of empty."},
	{"subpath", "Isolation is weaker: %s gets the whole volume, so its data appears in a subdirectory and it may start as if it had none."},
	{"propagation recursive", "%s may not see the file systems that are mounted below its host path."},
	{"proxy-labels", "%s is served without the labels that its refusals name, and without any such label that you add later."},
	{cause.ExternalWord, "No proxy reaches %s, and it cannot reach other projects. To serve it, pass --route SERVICE=HOST:PORT instead."},
	{"PWD", "In %s, $PWD is \".\", which in a mount means the project's directory."},
}

// costOf returns the text for a word, or for the first or last part of a path such as ulimits.memlock.
func costOf(word string) string {
	parts := strings.Split(word, ".")
	names := func(w string) bool { return w == word || w == parts[0] || w == parts[len(parts)-1] }
	for _, cost := range costs {
		if slices.ContainsFunc(strings.Fields(cost.words), names) {
			return cost.text
		}
	}
	return "%s runs as if this key were not set, without whatever it provides or restricts."
}

func (p *proposal) acceptKey(s cause.Service, word string) {
	n := accept(p.service(s), word)
	for _, v := range s.Volumes {
		if word == "driver_opts" && len(p.project.Config().Volumes[v.Source].DriverOpts) > 0 {
			p.explainLocalVolume(n, v.Source)
		}
	}
	if len(n.comments) == 0 {
		n.say(costOf(word), s.Name)
	}
	restricts := func(option string) bool {
		return strings.HasPrefix(option, "no-new-privileges") && !strings.HasSuffix(option, "false")
	}
	if word == "security_opt" && slices.ContainsFunc(s.SecurityOpt, restricts) {
		p.service(s).at("x-supnode", "no_new_privileges").set("true").say("This part of security_opt is kept.")
	}
}
