// Package systemd tests the Debian package in an emulated machine with systemd and cgroup v2.
// TestInGuest boots the machine and runs the other tests in it; see ../README.md.
package systemd
