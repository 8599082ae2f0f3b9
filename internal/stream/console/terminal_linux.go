package console

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// OpenTerminal creates a pseudo-terminal.
func OpenTerminal() (primary, replica *os.File, err error) {
	primary, err = os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	var n uint32
	if err == nil {
		withFD(primary, func(fd int) {
			if err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err == nil {
				n, err = unix.IoctlGetUint32(fd, unix.TIOCGPTN)
			}
		})
	}
	if err == nil {
		replica, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		primary.Close()
		return nil, nil, fmt.Errorf("cannot create a terminal: %w", err)
	}
	return primary, replica, nil
}
