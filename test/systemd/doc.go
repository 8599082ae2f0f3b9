// Package systemd is an implementation detail that tests the Debian package in an emulated machine with
// systemd and cgroup v2. The tests whose names begin with TestIn boot a machine and run the other tests
// in it.
//
// The first installs the .deb in a Debian guest with systemd and cgroup v2. It covers the packaged
// unit, resource limits, processes that leave the unit's cgroup, the journal, and keys after a power
// failure. A second guest, with 512 MiB and a slow disk, runs greedy commands beside two neighbors,
// and logs their longest stall under supnode and under plain systemd. -guest.package takes the .deb of
// another release to compare with. That guest uses the default lease, so it needs an idle machine. It
// is skipped unless an image is given. The guest has no network, and needs neither root nor KVM.
// "-guest.accel kvm" makes it faster.
//
//	sudo apt install debootstrap e2fsprogs qemu-system-x86
//	sudo test/systemd/mkimage /var/tmp/guest   # once; a second argument selects the Debian release
//	SUPNODE_TEST_IMAGE=/var/tmp/guest go test -tags integration -v -timeout 30m ./test/systemd   # -guest.run selects tests
//
// A third guest runs a first installation under the later systemd of Debian 13, and containers under its AppArmor.
//
//	sudo test/systemd/mkimage /var/tmp/trixie trixie
//	SUPNODE_TEST_TRIXIE_IMAGE=/var/tmp/trixie go test -tags integration -v ./test/systemd
//
// Trials with Node.js, Python, Java, PostgreSQL and Redis need a larger image, and run only on request
// because they take about an hour. They check that a leak ends soon, and that programs which merely
// use much memory survive. They also log the commands' cache and stalls.
//
//	sudo test/systemd/mkimage --runtimes /var/tmp/runtimes trixie
//	SUPNODE_TEST_RUNTIMES_IMAGE=/var/tmp/runtimes go test -tags integration -v -timeout 2h ./test/systemd -run WithRuntimes
package systemd
