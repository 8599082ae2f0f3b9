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
	// envImage names the directory that mkimage wrote.
	envImage = "SUPNODE_TEST_IMAGE"
	// envGuest is set in the guest, whose tests change the machine. Its value is the guest's size.
	envGuest = "SUPNODE_TEST_IN_GUEST"
)

var (
	guestRun     = flag.String("guest.run", "", "run only the guest's tests that match this regular expression")
	guestCount   = flag.Int("guest.count", 1, "run each of the guest's tests this often")
	guestPackage = flag.String("guest.package", "", "install this .deb, such as an earlier release, instead of building one")
	// Inside some virtual machines, KVM starts the guest and then pauses it for good, so it is not the default.
	accelerator = flag.String("guest.accel", "tcg", "QEMU's accelerator; kvm is faster where it works")
)

// A size is the memory of a guest, in MiB.
type size string

const (
	usual size = "1024"
	// small also has the disk of a cheap virtual machine.
	small size = "512"
)

func TestInGuest(t *testing.T) { boot(t, usual, "") }

func TestInSmallGuest(t *testing.T) {
	boot(t, small, ",throttling.iops-total=1000,throttling.bps-total=131072000")
}

// boot runs the tests of this package in a guest, whose disk gets further options.
func boot(t *testing.T, memory size, diskOptions string) {
	image := os.Getenv(envImage)
	if image == "" {
		t.Skipf("needs a guest: run test/systemd/mkimage DIR and set %s=DIR", envImage)
	}
	qemu, err := exec.LookPath("qemu-system-x86_64")
	if err != nil {
		t.Skip("needs qemu-system-x86_64")
	}
	dir := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\ndpkg -i supnode.deb && cp tests %s && %s=%s ./tests -test.v -test.count %d -test.run '%s'\n",
		loadProgram, envGuest, memory, *guestCount, *guestRun)
	if err := os.WriteFile(filepath.Join(dir, "run"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	sh(t, `cd ../..
		[ -n "$2" ] || packaging/build 0.0.0 amd64
		cp "${2:-dist/supnode_0.0.0_amd64.deb}" "$1/supnode.deb"
		GOARCH=amd64 CGO_ENABLED=0 go test -tags integration -c -vet=off -trimpath -o "$1/tests" ./test/systemd
		cd "$1" && tar cf payload.tar run tests supnode.deb`, dir, *guestPackage)

	console := filepath.Join(dir, "console")
	guest := exec.CommandContext(t.Context(), qemu, "-accel", *accelerator, "-m", string(memory),
		"-nodefaults", "-nic", "none", "-display", "none", "-no-reboot", "-snapshot", "-device", "virtio-rng-pci",
		"-kernel", filepath.Join(image, "vmlinuz"), "-initrd", filepath.Join(image, "initrd.img"),
		"-append", "root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off norandmaps", // the last two speed up emulation
		"-drive", "if=virtio,format=raw,file="+filepath.Join(image, "disk")+diskOptions,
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
