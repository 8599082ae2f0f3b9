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
	// envGuest is set in the guest, whose tests change the machine.
	envGuest = "SUPNODE_TEST_IN_GUEST"
)

var (
	guestRun = flag.String("guest.run", "", "run only the guest's tests that match this regular expression")
	// Inside some virtual machines, KVM starts the guest and then pauses it for good, so it is not the default.
	accelerator = flag.String("guest.accel", "tcg", "QEMU's accelerator; kvm is faster where it works")
)

func TestInGuest(t *testing.T) {
	image := os.Getenv(envImage)
	if image == "" {
		t.Skipf("needs a guest: run test/systemd/mkimage DIR and set %s=DIR", envImage)
	}
	qemu, err := exec.LookPath("qemu-system-x86_64")
	if err != nil {
		t.Skip("needs qemu-system-x86_64")
	}
	dir := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\ndpkg -i supnode.deb && %s=1 ./tests -test.v -test.run '%s'\n", envGuest, *guestRun)
	if err := os.WriteFile(filepath.Join(dir, "run"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	sh(t, `cd ../..
		packaging/build 0.0.0 amd64
		cp dist/supnode_0.0.0_amd64.deb "$1/supnode.deb"
		GOARCH=amd64 CGO_ENABLED=0 go test -tags integration -c -vet=off -trimpath -o "$1/tests" ./test/systemd
		cd "$1" && tar cf payload.tar run tests supnode.deb`, dir)

	console := filepath.Join(dir, "console")
	guest := exec.CommandContext(t.Context(), qemu, "-accel", *accelerator, "-m", "1024",
		"-nodefaults", "-nic", "none", "-display", "none", "-no-reboot", "-snapshot", "-device", "virtio-rng-pci",
		"-kernel", filepath.Join(image, "vmlinuz"), "-initrd", filepath.Join(image, "initrd.img"),
		"-append", "root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off norandmaps", // the last two speed up emulation
		"-drive", "if=virtio,format=raw,file="+filepath.Join(image, "disk"),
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
