// Package systemd is an implementation detail that tests the Debian package in an emulated machine with
// systemd and cgroup v2. The tests whose names begin with TestIn boot a machine and run the other tests
// in it; see ../README.md.
package systemd
