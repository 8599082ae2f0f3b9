package keys

// OfField lists the keys that a field of a child can come from, if it has another name.
var OfField = map[string][]string{
	"args": {"command", "entrypoint"}, "command": {"entrypoint"}, "dir": {"working_dir"}, "group": {"user"},
	"publish": {"ports"}, "ready": {"healthcheck"}, "after": {"depends_on"}, "schedule": {"triggers"},
	"aliases": {"container_name", "networks"}, "count": {"scale", "deploy"}, "shutdown_timeout": {"stop_grace_period"},
	"limits": {"deploy", "mem_limit", "cpus", "pids_limit", "ulimits"}, "files": {"volumes", "secrets", "configs"},
	"image": {"build"}, "env": {"environment", "env_file"}, "env_secret": {"environment", "env_file"}, "bundle": {"volumes"},
	"reserve": {"deploy", "mem_reservation"}, "update": {"deploy"}, "selector": {"deploy"}, "require": {"deploy"},
	"per_node": {"deploy"}, "max_retries": {"restart", "deploy"}, "backoff": {"deploy"}, "init_timeout": {"healthcheck"},
	"no_new_privileges": {"security_opt"}, "tmpfs": {"tmpfs", "volumes"}, "network": {"network_mode", "networks"},
	"log": {"logging"}, "route": {"labels", "environment"},
}
