// Package podman drives the podman command: it pulls and collects images, builds the command lines of
// containers, and removes what dead containers leave behind (docs/guides/containers.md).
//
// It never starts or stops a container. The guardian runs the command line like any other command,
// so the container stays in that command's process tree and is fenced by the kernel.
//
// # Processes
//
// Without user, every user of the container can read the files that have no mode, because many
// entrypoints drop root. A file made from a secret stays at 0600; give it mode: "0444" for such an
// image.
//
// The program runs below an init process, which blocks SIGTSTP, SIGTTIN and SIGTTOU. The node unblocks
// them with ptrace; if the host forbids that, set "init: false". init_timeout and shutdown_timeout
// measure only the program, and Podman gets five minutes to create or remove a container.
//
// The limits of a container also cover Podman at the start and the exit, so they must leave room for
// its memory and threads. Podman's own configuration applies, such as mirrors and signature policies.
//
// Containers are named supnode-…, and a node removes only its own. While a node is dead or paused,
// "podman ps" still lists its containers as running, although the guardian has killed them. "podman
// restart" and "podman start" fail on them with an error about a .permit file, because the new process
// would not be fenced; use "supnode restart". An interrupted start may leave a network namespace and
// an address behind until the host reboots.
//
// Containers get Podman's default capabilities without CAP_MKNOD, and its seccomp and AppArmor
// profiles. They have no user namespace, SELinux label or device cgroup, and on the host's network
// they can reach the node's loopback ports. Allow only images that you would trust with root on the
// node. The same goes for writable volumes.
//
// # Host names
//
// MariaDB and RabbitMQ name their files after the host, so a container keeps its host name across
// restarts and deploys. Unless you set hostname, a container with its own network is named after its
// child, as in db-ad9c1afe, and a container on the host's network has the host's name.
//
// A named volume stores the name under which a child first used it, in the extended attribute
// trusted.supnode.hostname.CHILD of its directory. The child then keeps that name when the volume is
// moved, or exported and imported. Set hostname if you rename the child, or if the file system has no
// extended attributes.
//
// A container on the host's network therefore keeps the name of its first host after a move. Inside
// the container, that name resolves to 127.0.0.1, so use an IP address to reach the former host, or
// set hostname.
package podman
