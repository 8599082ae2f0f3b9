package bundle

import (
	"debug/elf"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// machines lists the ELF machines that a node can run, by GOARCH.
var machines = map[string][]elf.Machine{
	"amd64": {elf.EM_X86_64, elf.EM_386},
	"arm64": {elf.EM_AARCH64, elf.EM_ARM},
}

var machineNames = map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_386: "386", elf.EM_AARCH64: "arm64", elf.EM_ARM: "arm"}

// CheckPlatform returns an error if a program is certain not to run on Linux with the given GOARCH.
func CheckPlatform(program, arch string) error {
	var head [20]byte // of an ELF header, up to e_machine
	if withFile(program, func(f *os.File) error { _, err := io.ReadFull(f, head[:]); return err }) != nil {
		return nil // the kernel decides
	}
	var built string
	switch magic := string(head[:4]); {
	case magic == "\xcf\xfa\xed\xfe" || magic == "\xca\xfe\xba\xbe":
		built = "macOS"
	case strings.HasPrefix(magic, "MZ\x90"):
		built = "Windows"
	case magic != elf.ELFMAG || machines[arch] == nil:
		return nil
	default:
		machine := elf.Machine(binary.LittleEndian.Uint16(head[18:]))
		if slices.Contains(machines[arch], machine) {
			return nil
		}
		if built = "linux/" + machineNames[machine]; machineNames[machine] == "" {
			built = "another processor"
		}
	}
	return fmt.Errorf("it was built for %s, but this node runs linux/%s; rebuild it, for example with GOOS=linux GOARCH=%[2]s", built, arch)
}
