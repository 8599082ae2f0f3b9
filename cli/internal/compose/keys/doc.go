// Package keys says for each key of the Compose specification whether it is converted, refused or cosmetic.
//
// # Differences from Docker that the guide omits
//
//   - A named volume with "driver_opts: {type: tmpfs}": It is memory of the container. It must be
//     writable, have no o option and be mounted only once. For replicas and scheduled services, use
//     tmpfs.
//
// A project's new volumes go to the node that has its other ones. They go elsewhere if that node is
// down, drained or unable to run the service, or if their services have selectors of their own.
// Existing volumes stay where they are until you run "supnode volumes move".
//
// Services that mount absolute paths share an empty volume named host-paths, which keeps them on the
// node where they first started. Backups and "volumes move" do not copy these paths. Reading a system
// path, such as /etc/localtime or /usr, ties a service to no node. If the paths are shared storage,
// add host-paths to accept.
//
//   - Failed deploys: A service that cannot start returns to its previous version, or is not added.
//     After a change to or from "mode: global", use "supnode rollback". apply also fails if a service
//     exits just after its start, although its restart policy still applies.
//   - healthcheck: Ports and routes reach a service only after its check has passed once. Until then
//     the check runs every second. apply fails once start_period, retries intervals and one timeout
//     have passed, but the start fails only after an hour. An image's own check counts only if the
//     service has replicas, is awaited, or has a healthcheck section.
//   - "command: []": The image's command still applies.
//   - ports: They are published on every node, as far as publish.allow permits. A port without a fixed
//     number on the host is not published. Neither is 443/udp beside the same TCP port, so browsers do
//     not use HTTP/3.
//   - "network_mode: host": The service listens only on the node that runs it.
//   - Variables: Those of a service become one secret of up to 64 KiB, named PROJECT.NUMBER. A
//     rollback restores the old values. The secret is deleted once it is an hour old and no revision
//     names it.
//   - secrets, configs: They have mode 0444 unless they set mode. An external one is a secret that you
//     have stored yourself.
//   - read_only: /run, /tmp and /var/tmp stay writable, in memory.
//   - tmpfs: It starts with the image's files at that path, and programs in it can run unless it has
//     noexec.
//   - Capabilities: Containers have Podman's defaults without MKNOD. Depending on its version, they
//     may also lack NET_RAW.
//   - container_name, links: They only give the service more names, within its project.
//   - ulimits.nofile: The soft limit is raised to the hard one.
//   - labels, develop, cpu_shares, swap settings: These and other keys without an effect get a
//     warning.
package keys
