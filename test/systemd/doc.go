// Package systemd tests the Debian package in an emulated machine with systemd and cgroup v2.
// TestInGuest and TestInSmallGuest boot a machine and run the other tests in it; see ../README.md.
package systemd
