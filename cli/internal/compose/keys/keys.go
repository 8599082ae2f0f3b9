package keys

import (
	"strings"
)

// Kind is the treatment of a key.
type Kind uint8

// The values of Kind.
const (
	Refused   Kind = iota // it would change the behavior
	Converted             // some values may still be refused
	Cosmetic              // it is ignored with a warning
)

// Rule is the treatment of a key, with the reason unless it is converted.
type Rule struct {
	Kind   Kind
	Reason string
}

// Rules has the keys of the specification by their paths. A * stands for a name, and lists have no level of
// their own. The rule of a key that is refused or cosmetic covers the keys below it. Jobs use the rules of services.
var Rules = func() map[string]Rule {
	all := map[string]Rule{}
	add := func(kind Kind, prefix, keys, reason string) {
		for _, key := range strings.Fields(keys) {
			all[prefix+key] = Rule{kind, reason}
		}
	}
	const s = "services.*."

	add(Converted, "",
		"name include services services.* jobs networks networks.* volumes volumes.* secrets secrets.* configs configs.*", "")
	add(Converted, "include.", "path env_file project_directory", "")
	add(Cosmetic, "", "version", "it is obsolete")
	add(Refused, "", "models", "there is no model runner")

	add(Converted, s, `image build command entrypoint environment env_file working_dir user umask init hostname tty stdin_open
		stop_signal stop_grace_period shm_size tmpfs volumes secrets configs ports expose networks network_mode links
		container_name depends_on healthcheck restart deploy scale profiles extends cpus mem_limit mem_reservation
		pids_limit ulimits pull_policy platform triggers read_only security_opt dns`, "")
	add(Converted, s, `env_file.path env_file.format env_file.required extends.service extends.file
		depends_on.* depends_on.*.condition depends_on.*.required ulimits.nofile ulimits.nofile.soft ulimits.nofile.hard`, "")
	add(Converted, s+"healthcheck.", "test disable interval retries timeout start_period start_interval", "")
	add(Converted, s+"triggers.", "manual schedule schedule.cron schedule.timezone schedule.concurrency schedule.missed_fires", "")
	add(Cosmetic, s, "depends_on.*.restart", "a service is not restarted when its dependency is")
	add(Cosmetic, s, "labels label_file annotations", "nothing reads the labels of containers; for HTTP routing, use x-supnode.route")
	add(Converted, s, "logging logging.driver logging.options logging.options.*", "")
	add(Cosmetic, s, "attach develop", "it applies only to docker compose")
	add(Cosmetic, s, "pull_refresh_after", "apply --pull updates images")
	add(Cosmetic, s, "cpu_shares mem_swappiness memswap_limit oom_score_adj", "the node's defaults apply")
	add(Refused, s, "privileged cap_add cap_drop group_add userns_mode credential_spec isolation runtime",
		"all containers run with the same privileges")
	add(Refused, s, "devices device_cgroup_rules gpus", "containers get no devices")
	add(Refused, s, "use_api_socket", NoSocket)
	add(Refused, s, "pid ipc uts cgroup cgroup_parent", "containers cannot share or choose namespaces and cgroups")
	add(Refused, s, "sysctls", "kernel parameters cannot be set for a container")
	add(Refused, s, "ulimits.*", "only nofile can be set; set other limits in the nodes' containers.conf")
	add(Refused, s,
		"cpu_count cpu_percent cpu_quota cpu_period cpu_rt_period cpu_rt_runtime cpuset blkio_config oom_kill_disable storage_opt",
		"the only limits are cpus, mem_limit and pids_limit")
	add(Refused, s, "dns_opt dns_search domainname extra_hosts",
		"containers know the names of their siblings, and those of their name servers")
	add(Refused, s, "external_links", "projects are isolated from each other; publish a port instead")
	add(Refused, s, "mac_address", NoAddress)
	add(Refused, s, "volumes_from", "mount the same named volumes in both services instead")
	add(Refused, s, "pre_start post_start pre_stop", "there are no hooks; use a service that completes, or the entrypoint")
	add(Refused, s, "provider models", "only containers can be run")

	add(Converted, s+"ports.", "target published host_ip protocol mode", "")
	add(Cosmetic, s+"ports.", "name app_protocol", "it is only a description")
	add(Converted, s+"networks.", "* *.aliases", "")
	add(Cosmetic, s+"networks.*.", "priority gw_priority", "a container has one interface, whatever its networks")
	add(Refused, s+"networks.*.", "ipv4_address ipv6_address link_local_ips mac_address interface_name driver_opts", NoAddress)
	add(Cosmetic, s+"networks.*.", "use_service_name_alias", "a service is always reached by its name")
	add(Converted, "networks.*.", "name driver external external.name internal", "")
	add(Cosmetic, "networks.*.", "driver_opts ipam enable_ipv4 enable_ipv6 attachable labels",
		"a network only decides which services reach each other")

	add(Converted, s+"volumes.", "type source target read_only bind bind.create_host_path volume tmpfs tmpfs.size tmpfs.mode", "")
	add(Cosmetic, s+"volumes.", "consistency bind.selinux volume.labels", "it has no effect on the nodes")
	add(Refused, s+"volumes.", "bind.propagation bind.recursive volume.nocopy volume.subpath image",
		"mounts have no options other than read_only")
	add(Converted, "volumes.*.", "name driver external external.name", "")
	add(Refused, "volumes.*.", "driver_opts",
		"a volume is a directory on one node; mount shared storage on the nodes and use its absolute path")
	add(Cosmetic, "", "volumes.*.labels secrets.*.labels configs.*.labels", "nothing reads labels")

	for _, files := range []string{"secrets.", "configs."} {
		add(Converted, s+files, "source target mode", "")
		add(Cosmetic, s+files, "uid gid", "the file belongs to the container's user")
		add(Converted, files+"*.", "name file environment content external external.name", "")
		add(Refused, files+"*.", "driver driver_opts template_driver", "there are no drivers; give the value in a file or a variable")
	}

	add(Converted, s+"build.", `context dockerfile dockerfile_inline args target labels no_cache pull network extra_hosts
		additional_contexts ssh shm_size secrets secrets.source secrets.target`, "")
	add(Cosmetic, s+"build.", "cache_from cache_to tags platforms provenance sbom secrets.uid secrets.gid secrets.mode",
		"the image is built for the nodes' platform and uploaded to them")
	add(Refused, s+"build.", "entitlements privileged isolation ulimits no_cache_filter", "build the image yourself, and name it in image")

	add(Converted, s+"deploy.", `mode replicas resources resources.limits resources.limits.cpus resources.limits.memory
		resources.limits.pids resources.reservations resources.reservations.memory restart_policy restart_policy.condition
		restart_policy.delay restart_policy.max_attempts placement placement.constraints update_config
		update_config.parallelism update_config.delay update_config.monitor`, "")
	add(Cosmetic, s+"deploy.", "labels", "nothing reads labels")
	add(Cosmetic, s+"deploy.", "endpoint_mode", "connections are balanced over the replicas")
	add(Cosmetic, s+"deploy.", "resources.reservations.cpus", "only memory is reserved")
	add(Cosmetic, s+"deploy.", "restart_policy.window", "a service that has run for a minute gets all its retries again")
	add(Cosmetic, s+"deploy.", "rollback_config update_config.failure_action update_config.max_failure_ratio update_config.order",
		"a replica stops before its replacement starts, and the first failure is reverted and ends the rollout")
	add(Cosmetic, s+"deploy.", "placement.preferences", "replicas are spread over the nodes; x-supnode.spread names a tag")
	add(Refused, s+"deploy.", "placement.max_replicas_per_node", "replicas are spread over the nodes, but share one if they must")
	add(Refused, s+"deploy.", "resources.reservations.devices resources.reservations.generic_resources", "containers get no devices")
	return all
}()

// Reasons that several rules and refusals share.
const (
	NoSocket  = "containers cannot control Docker or Podman; for HTTP routing, use x-supnode.route"
	NoAddress = "a service moves between nodes, so it has a name but no fixed address"
)

// RuleOf returns the pattern of a key below the pattern parent, and its rule if there is one.
func RuleOf(parent, key string) (pattern string, r Rule, known bool) {
	for _, name := range []string{key, "*"} {
		pattern = strings.TrimPrefix(parent+"."+name, ".")
		if r, known = Rules[pattern]; known {
			break
		}
	}
	return pattern, r, known
}

// HasRules reports whether the keys below a pattern belong to the specification, rather than to the user.
func HasRules(pattern string) bool {
	for other := range Rules {
		if strings.HasPrefix(other, pattern+".") {
			return true
		}
	}
	return false
}
