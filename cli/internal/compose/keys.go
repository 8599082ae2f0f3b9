package compose

import (
	"reflect"
	"slices"
	"strings"
)

// extension is the key whose fields are copied to the manifest.
const extension = "x-supnode"

type kind uint8

const (
	refused   kind = iota // it would change the behavior
	converted             // some values may still be refused
	cosmetic              // it is ignored with a warning
)

type rule struct {
	kind   kind
	reason string
}

// rules has the keys of the specification by their paths. A * stands for a name, and lists have no level of
// their own. The rule of a key that is refused or cosmetic covers the keys below it. Jobs use the rules of services.
var rules = func() map[string]rule {
	all := map[string]rule{}
	add := func(kind kind, prefix, keys, reason string) {
		for _, key := range strings.Fields(keys) {
			all[prefix+key] = rule{kind, reason}
		}
	}
	const s = "services.*."

	add(converted, "", "name include services services.* jobs networks networks.* volumes volumes.* secrets secrets.* configs configs.*", "")
	add(converted, "include.", "path env_file project_directory", "")
	add(cosmetic, "", "version", "it is obsolete")
	add(refused, "", "models", "there is no model runner")

	add(converted, s, `image build command entrypoint environment env_file working_dir user umask init hostname tty stdin_open
		stop_signal stop_grace_period shm_size tmpfs volumes secrets configs ports expose networks network_mode links
		container_name depends_on healthcheck restart deploy scale profiles extends cpus mem_limit mem_reservation
		pids_limit ulimits pull_policy platform triggers read_only security_opt`, "")
	add(converted, s, `env_file.path env_file.format env_file.required extends.service extends.file
		depends_on.* depends_on.*.condition depends_on.*.required ulimits.nofile ulimits.nofile.soft ulimits.nofile.hard`, "")
	add(converted, s+"healthcheck.", "test disable interval retries timeout start_period start_interval", "")
	add(converted, s+"triggers.", "manual schedule schedule.cron schedule.timezone schedule.concurrency schedule.missed_fires", "")
	add(cosmetic, s, "depends_on.*.restart", "a service is not restarted when its dependency is")
	add(cosmetic, s, "labels label_file annotations", "nothing reads the labels of containers; for HTTP routing, use x-supnode.route")
	add(cosmetic, s, "logging", "the nodes keep the output for supnode logs")
	add(cosmetic, s, "attach develop", "it applies only to docker compose")
	add(cosmetic, s, "pull_refresh_after", "apply --pull updates images")
	add(cosmetic, s, "cpu_shares mem_swappiness memswap_limit oom_score_adj", "the node's defaults apply")
	add(refused, s, "privileged cap_add cap_drop group_add userns_mode credential_spec isolation runtime",
		"all containers run with the same privileges")
	add(refused, s, "devices device_cgroup_rules gpus", "containers get no devices")
	add(refused, s, "use_api_socket", noSocket)
	add(refused, s, "pid ipc uts cgroup cgroup_parent", "containers cannot share or choose namespaces and cgroups")
	add(refused, s, "sysctls", "kernel parameters cannot be set for a container")
	add(refused, s, "ulimits.*", "only nofile can be set; set other limits in the nodes' containers.conf")
	add(refused, s, "cpu_count cpu_percent cpu_quota cpu_period cpu_rt_period cpu_rt_runtime cpuset blkio_config oom_kill_disable storage_opt",
		"the only limits are cpus, mem_limit and pids_limit")
	add(refused, s, "dns dns_opt dns_search domainname extra_hosts", "containers use the node's resolver and the names of their siblings")
	add(refused, s, "external_links", "projects are isolated from each other; publish a port instead")
	add(refused, s, "mac_address", noAddress)
	add(refused, s, "volumes_from", "mount the same named volumes in both services instead")
	add(refused, s, "pre_start post_start pre_stop", "there are no hooks; use a service that completes, or the entrypoint")
	add(refused, s, "provider models", "only containers can be run")

	add(converted, s+"ports.", "target published host_ip protocol mode", "")
	add(cosmetic, s+"ports.", "name app_protocol", "it is only a description")
	add(converted, s+"networks.", "* *.aliases", "")
	add(cosmetic, s+"networks.*.", "priority gw_priority", oneNetwork)
	add(refused, s+"networks.*.", "ipv4_address ipv6_address link_local_ips mac_address interface_name driver_opts", noAddress)
	add(cosmetic, s+"networks.*.", "use_service_name_alias", "a service is always reached by its name")
	add(converted, "networks.*.", "name driver external external.name internal", "")
	add(cosmetic, "networks.*.", "driver_opts ipam enable_ipv4 enable_ipv6 attachable labels", oneNetwork)

	add(converted, s+"volumes.", "type source target read_only bind bind.create_host_path volume tmpfs tmpfs.size tmpfs.mode", "")
	add(cosmetic, s+"volumes.", "consistency bind.selinux volume.labels", "it has no effect on the nodes")
	add(refused, s+"volumes.", "bind.propagation bind.recursive volume.nocopy volume.subpath image", "mounts have no options other than read_only")
	add(converted, "volumes.*.", "name driver external external.name", "")
	add(refused, "volumes.*.", "driver_opts", "a volume is a directory on one node; mount shared storage on the nodes and use its absolute path")
	add(cosmetic, "", "volumes.*.labels secrets.*.labels configs.*.labels", "nothing reads labels")

	for _, files := range []string{"secrets.", "configs."} {
		add(converted, s+files, "source target mode", "")
		add(cosmetic, s+files, "uid gid", "the file belongs to the container's user")
		add(converted, files+"*.", "name file environment content external external.name", "")
		add(refused, files+"*.", "driver driver_opts template_driver", "there are no drivers; give the value in a file or a variable")
	}

	add(converted, s+"build.", `context dockerfile dockerfile_inline args target labels no_cache pull network extra_hosts
		additional_contexts ssh shm_size secrets secrets.source secrets.target`, "")
	add(cosmetic, s+"build.", "cache_from cache_to tags platforms provenance sbom secrets.uid secrets.gid secrets.mode",
		"the image is built for the nodes' platform and uploaded to them")
	add(refused, s+"build.", "entitlements privileged isolation ulimits no_cache_filter", "build the image yourself, and name it in image")

	add(converted, s+"deploy.", `mode replicas resources resources.limits resources.limits.cpus resources.limits.memory
		resources.limits.pids resources.reservations resources.reservations.memory restart_policy restart_policy.condition
		restart_policy.delay restart_policy.max_attempts placement placement.constraints update_config
		update_config.parallelism update_config.delay update_config.monitor`, "")
	add(cosmetic, s+"deploy.", "labels", "nothing reads labels")
	add(cosmetic, s+"deploy.", "endpoint_mode", "connections are balanced over the replicas")
	add(cosmetic, s+"deploy.", "resources.reservations.cpus", "only memory is reserved")
	add(cosmetic, s+"deploy.", "restart_policy.window", "a service that has run for a minute gets all its retries again")
	add(cosmetic, s+"deploy.", "rollback_config update_config.failure_action update_config.max_failure_ratio update_config.order",
		"a replica stops before its replacement starts, and the first failure is reverted and ends the rollout")
	add(cosmetic, s+"deploy.", "placement.preferences", "replicas are spread over the nodes; x-supnode.spread names a tag")
	add(refused, s+"deploy.", "placement.max_replicas_per_node", "replicas are spread over the nodes, but share one if they must")
	add(refused, s+"deploy.", "resources.reservations.devices resources.reservations.generic_resources", "containers get no devices")
	return all
}()

const (
	noSocket   = "containers cannot control Docker or Podman; for HTTP routing, use x-supnode.route"
	noAddress  = "a service moves between nodes, so it has a name but no fixed address"
	oneNetwork = "a project has one private network"
)

// ruleOf returns the pattern of a key below the pattern parent, and its rule if there is one.
func ruleOf(parent, key string) (pattern string, r rule, known bool) {
	for _, name := range []string{key, "*"} {
		pattern = strings.TrimPrefix(parent+"."+name, ".")
		if r, known = rules[pattern]; known {
			break
		}
	}
	return pattern, r, known
}

// hasRules reports whether the keys below a pattern belong to the specification, rather than to the user.
func hasRules(pattern string) bool {
	for other := range rules {
		if strings.HasPrefix(other, pattern+".") {
			return true
		}
	}
	return false
}

// checkKeys applies the rules to the keys below a value of the model.
func (s *service) checkKeys(value any, pattern string, path []string) {
	if list, ok := value.([]any); ok {
		for _, item := range list {
			s.checkKeys(item, pattern, path)
		}
	}
	fields, _ := value.(map[string]any)
	for _, key := range sortedKeys(fields) {
		below, r, known := ruleOf(pattern, key)
		path := append(slices.Clip(path), key)
		name := strings.Join(path[2:], ".")
		switch {
		case !known && strings.HasPrefix(key, "x-"), r.kind != converted && isDefault(fields[key]):
		case !known:
			s.refuse(s.at(path...), "%s is not supported", name)
		case name == "extra_hosts" && s.onlyNamesGateway():
		case r.kind == refused:
			s.unsupported(s.at(path...), name, r.reason)
		case r.kind == cosmetic && len(s.find(path...)) > 0: // otherwise compose-go has added it
			s.warn(s.at(path...), "%s is ignored: %s", name, r.reason)
		case r.kind == converted && hasRules(below):
			s.checkKeys(fields[key], below, path)
		}
	}
}

// unsupported refuses a feature that the service will lack, unless x-supnode accepts that.
func (s *service) unsupported(at entry, feature, reason string) {
	if !s.accepts(feature) {
		s.refuse(at, "%s is not supported: %s (to run without it, add %[1]s to x-supnode.accept)", feature, reason)
	}
}

// isDefault reports whether a value is false or empty, as in privileged: false.
func isDefault(value any) bool {
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Map, reflect.Slice, reflect.String:
		return v.Len() == 0
	}
	return value == nil || value == false
}
