//go:build integration

package systemd

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const (
	// envImage names the directory that mkimage wrote, and envRuntimesImage the one that it wrote with --runtimes.
	envImage, envRuntimesImage = "SUPNODE_TEST_IMAGE", "SUPNODE_TEST_RUNTIMES_IMAGE"
	// envTrixieImage names one that it wrote for Debian 13.
	envTrixieImage = "SUPNODE_TEST_TRIXIE_IMAGE"
	// envGuest is set in the guest, whose tests change the machine. Its value is the guest's name.
	envGuest = "SUPNODE_TEST_IN_GUEST"
)

var (
	guestRun     = flag.String("guest.run", "", "run only the guest's tests that match this regular expression")
	guestCount   = flag.Int("guest.count", 1, "run each of the guest's tests this often")
	guestPackage = flag.String("guest.package", "", "install this .deb, such as an earlier release, instead of building one")
	// Inside some virtual machines, KVM starts the guest and then pauses it for good, so it is not the default.
	accelerator = flag.String("guest.accel", "tcg", "QEMU's accelerator; kvm is faster where it works")
)

// A guestKind describes an emulated machine.
type guestKind struct {
	name       string
	imageVar   string // the environment variable that names its image
	memory     int    // in MiB
	processors int
	iops       int // 0 for a disk without a limit
}

var (
	usual    = guestKind{name: "usual", imageVar: envImage, memory: 1024, processors: 1}
	small    = guestKind{name: "small", imageVar: envImage, memory: 512, processors: 1, iops: 1000}
	trixie   = guestKind{name: "trixie", imageVar: envTrixieImage, memory: 1024, processors: 1}
	runtimes = guestKind{name: "runtimes", imageVar: envRuntimesImage, memory: 1024, processors: 2, iops: 3000}
)

func TestInGuest(t *testing.T)             { boot(t, usual) }
func TestInSmallGuest(t *testing.T)        { boot(t, small) }
func TestInTrixieGuest(t *testing.T)       { boot(t, trixie) }
func TestInGuestWithRuntimes(t *testing.T) { boot(t, runtimes) }

// diskOptions returns QEMU's options for the disk of a cheap virtual machine, or "".
func (k guestKind) diskOptions() string {
	if k.iops == 0 {
		return ""
	}
	return fmt.Sprintf(",throttling.iops-total=%d,throttling.bps-total=%d", k.iops, 125*mib)
}

// boot runs the tests of this package in a guest.
func boot(t *testing.T, kind guestKind) {
	image := os.Getenv(kind.imageVar)
	if image == "" {
		t.Skipf("needs a guest: build it with test/systemd/mkimage, and set %s to its directory", kind.imageVar)
	}
	qemu, err := exec.LookPath("qemu-system-x86_64")
	if err != nil {
		t.Skip("needs qemu-system-x86_64")
	}
	dir := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\ndpkg -i supnode.deb && cp tests %s && %s=%s ./tests -test.v -test.count %d -test.run '%s'\n",
		loadProgram, envGuest, kind.name, *guestCount, *guestRun)
	if err := os.WriteFile(filepath.Join(dir, "run"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	sh(t, `cd ../..
		[ -n "$2" ] || packaging/build 0.0.0 amd64
		cp "${2:-dist/supnode_0.0.0_amd64.deb}" "$1/supnode.deb"
		GOARCH=amd64 CGO_ENABLED=0 go test -tags integration -c -vet=off -trimpath -o "$1/tests" ./test/systemd
		cd "$1" && tar cf payload.tar run tests supnode.deb`, dir, *guestPackage)

	console := filepath.Join(dir, "console")
	guest := exec.CommandContext(t.Context(), qemu, "-accel", *accelerator,
		"-m", fmt.Sprint(kind.memory), "-smp", fmt.Sprint(kind.processors),
		"-nodefaults", "-nic", "none", "-display", "none", "-no-reboot", "-snapshot", "-device", "virtio-rng-pci",
		"-kernel", filepath.Join(image, "vmlinuz"), "-initrd", filepath.Join(image, "initrd.img"),
		"-append", "root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off norandmaps", // the last two speed up emulation
		"-drive", "if=virtio,format=raw,file="+filepath.Join(image, "disk")+kind.diskOptions(),
		"-drive", "if=virtio,format=raw,file="+filepath.Join(dir, "payload.tar"),
		"-serial", "file:"+console, "-serial", "stdio")
	guest.Stderr, guest.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	output, err := guest.StdoutPipe()
	if err == nil {
		err = guest.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	last, anyPassed := "", false
	for lines := bufio.NewScanner(output); lines.Scan(); {
		last = strings.TrimSpace(lines.Text())
		anyPassed = anyPassed || strings.HasPrefix(last, "--- PASS: ")
		fmt.Fprintln(t.Output(), "guest:", last)
	}
	if err := guest.Wait(); err != nil || last != "PASS" {
		text, _ := os.ReadFile(console)
		t.Fatalf("the guest's tests did not pass; qemu: %v; console:\n%s", err, text)
	}
	if !anyPassed {
		t.Errorf("the guest ran no test that matches %q", *guestRun)
	}
}

// sh runs a script with arguments and returns its output.
func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	out, err := try(script, args...)
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return out
}

func try(script string, args ...string) (string, error) {
	out, err := exec.Command("bash", append([]string{"-euc", script, "bash"}, args...)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, out)
	}
	return strings.TrimSpace(string(out)), err
}
