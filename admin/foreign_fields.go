package admin

import (
	"fmt"
	"slices"
	"strings"
)

// A translation answers fields of Compose, Kubernetes, Nomad, pm2, supervisord and systemd.
type translation struct {
	names string // separated by spaces; case, - and _ do not matter
	write string // a field of the same object, alone or with an example value
	note  string // prose, in place of write or after it
}

const probeURL = `"http://127.0.0.1:8080/healthz"`

var probeTranslations = []translation{
	{names: "test exec script cmd", write: "command: [/usr/bin/pg_isready, -q]", note: "it runs without a shell"},
	{names: "httpGet url path", write: "http: " + probeURL},
	{names: "tcpSocket port address", write: `tcp: "127.0.0.1:8080"`},
	{names: "type grpc", note: "the probe's kind is its field: command, tcp or http"},
	{names: "periodSeconds period", write: "interval: 10s"},
	{names: "timeoutSeconds", write: "timeout: 1s"},
	{names: "retries failureThreshold limit check_restart", write: "failures"},
	{names: "disable successThreshold start_interval", note: "it has no equivalent; leave it out"},
}

// translations lists the translations by holder. docs/start/coming-from.md has the same facts as a table.
var translations = map[string][]translation{
	ofSupervisor: {
		{names: "services apps containers tasks task groups group programs processes jobs",
			write: "children: [{id: web, command: /opt/web/server}]"},
		{names: "id job", write: "name"},
		{names: "metadata", write: "name: shop"},
		{
			names: "version apiVersion kind type namespace region priority spec",
			note:  "it has no equivalent; a manifest has name and children at its top level",
		},
		{names: "volumes", note: `there are no named volumes; give a child with an image volumes: ["/srv/data:/data"]`},
		{names: "networks", note: "a network needs no declaration; list its name in the networks of each container"},
		{names: "secrets", note: "store a secret with `supnode secrets put NAME`, and give it to a child with secrets: {VARIABLE: NAME}"},
		{names: "configs", note: "give a child its files with files: {app.conf: {from: ./app.conf}}"},
		{names: "include extends", note: "use YAML anchors under a key that begins with x-, or pass several files to apply"},
		{names: "datacenters constraint constraints", note: "set require: {zone: a} on a child"},
		{names: "intensity max_restarts", write: "restart_intensity: {max_restarts: 5, within: 10s}"},
		{names: "topologySpreadConstraints", write: "spread: zone"},
	},
	ofChild: {
		{names: "name container_name", write: "id"},
		{names: "replicas instances scale numprocs", write: "count"},
		{names: "depends_on dependencies depends needs requires wants links", write: "after"},
		{names: "environment environments variables", write: "env"},
		{names: "envFrom EnvironmentFile dotenv", write: "env_file: /etc/app.env"},
		{names: "cwd working_dir work_dir directory WorkingDirectory", write: "dir"},
		{names: "script cmd exec run entrypoint program ExecStart", write: "command"},
		{names: "config driver", write: "command: /opt/web/server", note: "args and image are fields of the child too"},
		{names: "volume mounts volumeMounts volume_mount", write: `volumes: ["/srv/data:/data"]`, note: "it needs an image"},
		{names: "imagePullSecrets auth", write: "pull_secret"},
		{
			names: "pull_policy imagePullPolicy force_pull",
			note:  "apply pins a tag to its current digest; apply again to update it, or with --keep-images not to",
		},
		{names: "arguments argv", write: "args"},
		{
			names: "build artifact artifacts source", write: "bundle: ./dist",
			note: "apply uploads that directory; for a Dockerfile, build it and write image: ./app.tar from docker save",
		},
		{names: "healthcheck check checks livenessProbe", write: "liveness: {http: " + probeURL + "}"},
		{names: "readiness readinessProbe startupProbe wait_ready", write: "ready: {http: " + probeURL + "}"},
		{names: "startsecs min_uptime", write: "ready: {after: 5s}"},
		{names: "cron", write: `schedule: {cron: "*/5 * * * *"}`},
		{names: "periodic every timer", write: "schedule: {every: 5m}"},
		{
			names: "ports expose service", write: `publish: {listen: 80, port: 8080}`,
			note: "an image that listens on a fixed port also needs port and container_port",
		},
		{names: "memory mem mem_limit memory_limit memory_max max_memory_restart", write: "limits: {memory: 512MiB}"},
		{names: "cpus cpu cpu_limit cpu_quota cpu_count", write: "limits: {cpus: 0.5}"},
		{names: "pids_limit TasksMax", write: "limits: {pids: 100}"},
		{names: "ulimits LimitNOFILE", write: "limits: {open_files: 65536}"},
		{names: "resources", write: "limits: {memory: 512MiB, cpus: 0.5}", note: "requests correspond to reserve"},
		{names: "mem_reservation requests reservations", write: "reserve: {memory: 512MiB}"},
		{names: "restartPolicy autorestart", write: "restart: permanent", note: "transient restarts only after a failure"},
		{names: "restart_delay RestartSec exp_backoff_restart_delay reschedule", write: "backoff: {initial: 5s}"},
		{names: "max_restarts startretries backoffLimit", note: "set restart_intensity: {max_restarts: 5, within: 10s} on the supervisor"},
		{
			names: "stop_grace_period terminationGracePeriodSeconds kill_timeout stop_timeout stopwaitsecs TimeoutStopSec",
			write: "shutdown_timeout: 30s",
		},
		{names: "start_timeout TimeoutStartSec listen_timeout", write: "init_timeout: 60s"},
		{names: "kill_signal", write: "stop_signal"},
		{names: "exitcodes SuccessExitStatus", write: "normal_exit"},
		{names: "update_config rollingUpdate", write: "update: {max_parallel: 1}"},
		{
			names: "constraint constraints placement nodeSelector affinity tags",
			write: "require: {zone: a}", note: "it matches the tags of nodes",
		},
		{names: "node nodeName host", write: "selector: {node: n1}"},
		{names: "distinct_hosts max_replicas_per_node", write: "max_per_node: 1"},
		{names: "mode global", write: "per_node: true", note: "for replicas, set count"},
		{names: "deploy", write: "count: 3", note: "limits, update, require and per_node are fields of the child too"},
		{names: "configs template templates configMap", write: "files: {app.conf: {from: ./app.conf}}"},
		{names: "secret vault", write: "secrets: {DB_PASSWORD: shop-db}"},
		{names: "securityContext runAsUser uid", write: "user: app"},
		{names: "stdin", write: "stdin_open"},
		{names: "meta annotations", write: "labels"},
		{
			names: "initContainers lifecycle ExecStartPre",
			note:  "make it a child with restart: transient and ready: {exit: true}, and name that in after",
		},
		{
			names: "network_mode",
			note:  "a container has a private network and reaches its siblings by name, unless it has network: host",
		},
		{
			names: "extra_hosts",
			note:  "it has no equivalent; a container reaches its siblings by their IDs and aliases",
		},
		{
			names: "logging logs stdout_logfile stderr_logfile out_file error_file",
			note:  "output is always kept; read it with `supnode logs`, and limit it with exec.logs in the node's config",
		},
		{names: "extends", note: "use a YAML anchor, as in <<: *common"},
		{names: "privileged cap_add cap_drop devices sysctls profiles platform autostart watch", note: "it has no equivalent"},
	},
	"liveness": append([]translation{{names: "start_period initialDelaySeconds grace", write: "initial_delay: 30s"}}, probeTranslations...),
	"ready": append([]translation{
		{
			names: "start_period initialDelaySeconds initial_delay",
			note:  "the probe is repeated until the child's init_timeout",
		},
	}, probeTranslations...),
	"limits": {
		{names: "cpu cores", write: "cpus: 0.5"},
		{names: "mem memory_mb memory_max", write: "memory: 512MiB"},
		{names: "nofile", write: "open_files"},
		{names: "nproc", write: "pids"},
	},
	"reserve": {{names: "cpu cpus cores", note: "only memory can be reserved; limits has cpus"}},
	"update": {
		{names: "parallelism maxUnavailable", write: "max_parallel"},
		{names: "delay stagger minReadySeconds", write: "min_healthy_time: 10s"},
		{names: "healthy_deadline progress_deadline", note: "set init_timeout on the child"},
		{names: "order maxSurge canary auto_promote", note: "a replica always stops before its replacement starts"},
		{
			names: "auto_revert failure_action",
			note:  "a failed replica reverts and the rollout stops; `supnode rollback` reverts the others",
		},
	},
	"schedule": {
		{names: "crons spec expression", write: `cron: "*/5 * * * *"`},
		{names: "interval", write: "every"},
		{names: "tz", write: "time_zone"},
		{names: "concurrencyPolicy prohibit_overlap", write: "overlap: skip", note: "runs never overlap"},
		{names: "startingDeadlineSeconds", write: "start_deadline: 5m"},
		{names: "activeDeadlineSeconds", write: "timeout: 1h"},
		{names: "backoffLimit attempts", write: "retries"},
	},
	"backoff": {{names: "delay min", write: "initial"}, {names: "max_delay", write: "max"}, {names: "multiplier", write: "factor"}},
	"restart_intensity": {
		{names: "attempts max_attempts intensity", write: "max_restarts"},
		{names: "interval window period", write: "within"},
		{names: "mode", write: "exceeded: wait"},
	},
}

// foreignField is like fieldHint for the field names of other tools.
func foreignField(holder, name string) (hint, meant string) {
	folded := foldName(name)
	for _, t := range translations[holder] {
		if !slices.Contains(strings.Fields(foldName(t.names)), folded) {
			continue
		}
		meant, _, hasValue := strings.Cut(t.write, ":")
		if hasValue {
			hint = "; write " + t.write
		} else if meant != "" {
			hint = fmt.Sprintf("; did you mean %q?", meant)
		}
		if t.note != "" {
			hint += "; " + t.note
		}
		return hint, meant
	}
	return "", ""
}
