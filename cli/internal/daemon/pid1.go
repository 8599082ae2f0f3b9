package daemon

import (
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

func init() {
	// Linux reparents orphans to the main thread. Reserving it for the main goroutine separates
	// them from processes that other goroutines start and wait for.
	if os.Getpid() == 1 {
		runtime.LockOSThread()
	}
}

// reapOrphans does init's job if this process is PID 1 of a container, until stop is called. After a
// restart in place the guardian is a child of the main thread too, but its runner reaps it.
func reapOrphans(guardian int) (stop func()) {
	if os.Getpid() != 1 {
		return func() {}
	}
	exits := make(chan os.Signal, 1)
	exits <- syscall.SIGCHLD // for zombies left by an entrypoint script
	signal.Notify(exits, syscall.SIGCHLD)
	var reaper sync.WaitGroup
	reaper.Go(func() {
		for range exits {
			orphans, _ := os.ReadFile("/proc/self/task/1/children")
			fields := strings.Fields(string(orphans))
			if _, err := os.Stat("/proc/" + strconv.Itoa(guardian)); err != nil {
				guardian = 0 // its PID may be reused
			}
			for _, field := range fields {
				if pid, err := strconv.Atoi(field); err == nil && pid != guardian {
					_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
				}
			}
		}
	})
	return func() {
		signal.Stop(exits)
		close(exits)
		reaper.Wait()
	}
}
